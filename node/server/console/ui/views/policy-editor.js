// Checks a policy while the reader edits it, and proposes it.

import { ApiError, get, pause, rpc, upload } from "../api.js";
import { changesPeriods, consequences } from "../amendment.js";
import { previewDeletion, question } from "../deletion.js";
import { tick } from "../dialog.js";
import { h, patch, prose, visible } from "../dom.js";
import { entryLink, number, plural } from "../format.js";
import { permanentNote } from "../permanent.js";
import { governsAs } from "../session.js";
import { failure, loading, notAllowed, state } from "../states.js";
import { followRequest } from "./inbox-ended.js";
import { notes } from "./policy-operations.js";

/** @param {Blob} text */
function limited(text) {
	if (text.size > 1 << 20) throw new ApiError("too_large", "A policy has at most 1 MiB");
	return text;
}

/** What the reader has typed. It is kept while they look at other views. */
let draft = { text: "", reason: "" };

/**
 * Returns the text of a file in UTF-8, or in UTF-16 with a byte order mark.
 * @param {File} file
 */
async function textOf(file) {
	const bytes = new Uint8Array(await limited(file).arrayBuffer());
	try {
		return new TextDecoder({ 0xff: "utf-16le", 0xfe: "utf-16be" }[bytes[0]] ?? "utf-8", { fatal: true }).decode(bytes);
	} catch {
		throw new ApiError("malformed", `${file.name} is not text in UTF-8 or UTF-16`);
	}
}

/**
 * Lists mistakes. Each with a line has a button that selects this line.
 * @param {string} title @param {PolicyProblem[]} problems @param {HTMLTextAreaElement} area @param {boolean} alarm
 */
function mistakes(title, problems, area, alarm) {
	const select = (/** @type {number} */ line) => {
		const lines = area.value.split(/^/m);
		const start = lines.slice(0, line - 1).join("").length;
		area.focus();
		area.setSelectionRange(start, start + (lines[line - 1]?.trimEnd().length ?? 0));
		area.scrollTop = (line - 4) * parseFloat(getComputedStyle(area).lineHeight);
	};
	return h(
		"section",
		{ role: alarm && "alert" },
		h("h3", { class: alarm && "alarm" }, title),
		h(
			"ul",
			{ class: "mistakes" },
			problems.map((p) => {
				const [, inText, text] = /^(?:line (\d+):? )?(.*)$/s.exec(p.text) ?? []; // syntax errors name their line themselves
				const line = p.line ?? Number(inText ?? 0);
				return h(
					"li",
					null,
					line > 0 && h("button", { type: "button", onclick: () => select(line) }, `Line ${line}`),
					h("p", null, p.path && [h("code", null, visible(p.path)), ": "], prose(text)),
				);
			}),
		),
	);
}

/**
 * Returns the editor, which starts with a policy's document.
 * @param {DescribedPolicy} policy @param {AbortSignal} signal
 */
export function editor(policy, signal) {
	/**
	 * The policy whose changes are on screen, with the ID for its proposal. Retries use the same ID.
	 * @type {{policy: string, fromRevision: number, id: string} | undefined}
	 */
	let candidate;
	/** The text with which the editor started, and the one that it had before it last started again. */
	let [original, replaced] = [policy.document, ""];
	let checking = new AbortController();
	signal.addEventListener("abort", () => checking.abort());

	const area = h("textarea", { id: "candidate", spellcheck: "false", autocapitalize: "off", wrap: "off", oninput: () => check(400) });
	const picker = h("input", { type: "file", hidden: true });
	const reason = h("input", { required: true, value: draft.reason });
	const result = h("div", { class: "amendment" });
	const answer = h("div", { role: "status" });
	const restart = h("button", { type: "button", onclick: startAgain }, "Start from the policy in force");
	const undo = h("button", { type: "button", hidden: true, onclick: bringBack }, "Bring back my text");
	const questions = h("div");
	const controls = h(
		"fieldset",
		{ disabled: true },
		h("label", null, h("span", null, "Reason"), reason),
		h("button", { class: "main", "data-writes": true }, "Propose"),
		permanentNote([reason, area], "The chain keeps the policy and the reason for ever, so leave out personal data."),
	);

	/** Withdraws the result on screen, which no longer belongs to the text. */
	function reset() {
		checking.abort();
		checking = new AbortController();
		[candidate, controls.disabled] = [undefined, true];
		answer.replaceChildren();
		questions.replaceChildren();
		return checking.signal;
	}

	/** @param {number} delay  In milliseconds. */
	async function check(delay) {
		const current = reset();
		draft.text = area.value === original ? "" : area.value;
		result.ariaBusy = "true";
		try {
			await pause(delay, current);
			/** @type {CheckedPolicy} */
			const c = await upload("/v1/policy/check", { consistency: "stale" }, limited(new Blob([area.value])), current, (r) => r.json());
			current.throwIfAborted();
			const deletion = c.ok && changesPeriods(c) && previewDeletion({ policy: area.value }, current);
			result.replaceChildren(
				...(c.problems ? [mistakes(`This policy has ${plural(c.problems.length, "problem")}`, c.problems, area, true)] : []),
				...(c.doubts ? [mistakes(plural(c.doubts.length, "possible mistake"), c.doubts, area, false)] : []),
				...(c.ok ? consequences(c, deletion, current) : []),
				...(c.notes ? [notes(c.notes)] : []),
			);
			const preview = await deletion;
			current.throwIfAborted();
			patch(questions, preview && [question(preview), preview.deletes && tick("I understand that erased payloads can't be brought back")]);
			if (c.differences)
				candidate = { policy: c.canonical, fromRevision: c.from_revision, id: crypto.getRandomValues(new Uint32Array(4)).join("-") };
			controls.disabled = !candidate;
		} catch (error) {
			if (current.aborted) return;
			result.replaceChildren(failure(error, "The policy couldn't be checked") ?? "");
		}
		result.ariaBusy = null;
	}

	async function startAgain() {
		try {
			/** @type {DescribedPolicy} */
			const { document } = await get("/v1/policy", {}, signal);
			if (area.value !== original) [replaced, undo.hidden] = [area.value, false];
			original = area.value = document;
			check(0);
		} catch (error) {
			patch(answer, failure(error, "The policy didn't load"));
		}
	}

	function bringBack() {
		area.value = replaced;
		undo.hidden = true;
		restart.focus();
		check(0);
	}

	/** @param {File | undefined} file */
	async function open(file) {
		try {
			if (file) area.value = await textOf(file);
			check(0);
		} catch (error) {
			reset();
			result.replaceChildren(failure(error, "The file couldn't be read") ?? "");
		}
		picker.value = "";
	}

	/** @param {Event} event */
	async function propose(event) {
		event.preventDefault();
		const sent = candidate;
		/** @param {Child[]} text */
		const proposed = (...text) => state("Proposed", h("p", null, ...text));
		/** @param {HTMLElement} outcome */
		const done = (outcome) => {
			if (sent === candidate) draft = { text: "", reason: "" };
			patch(answer, outcome);
		};
		controls.disabled = true;
		patch(answer, loading("Proposing"));
		try {
			const { sequence } = await rpc("PolicyService/Amend", { ...sent, reason: reason.value.trim() }, signal);
			const next = h("a", { href: "#policy" }, `Policy ${(sent?.fromRevision ?? 0) + 1}`);
			done(proposed(next, " is in force from entry ", entryLink(sequence), " on."));
		} catch (error) {
			if (error instanceof ApiError && error.code === "escalated") {
				const waiting = proposed(
					"It waits for approval as ",
					h("a", { href: `#inbox/${error.sequence}` }, `request ${number(error.sequence)}`),
					`: “${visible(reason.value.trim())}”`,
				);
				return done(followRequest(error.sequence, waiting));
			}
			if (error instanceof ApiError && error.code !== "unknown_outcome") await check(0); // the policy in force may have changed
			patch(answer, failure(error, "The policy wasn't proposed"));
			controls.disabled = !candidate;
		}
	}

	picker.onchange = () => open(picker.files?.[0]);
	reason.oninput = () => (draft.reason = reason.value);
	area.value = draft.text || policy.document;
	check(0);
	return h(
		"div",
		{ class: "editor" },
		h(
			"div",
			null,
			h(
				"div",
				{ class: "buttons" },
				h("label", { for: "candidate" }, "Policy, in YAML"),
				picker,
				h("button", { type: "button", onclick: () => picker.click() }, "Open a file"),
				restart,
				undo,
			),
			area,
		),
		h(
			"div",
			null,
			result,
			h(
				"form",
				{ onsubmit: propose },
				governsAs("legislator") ? [questions, controls] : notAllowed("propose a policy", ["legislator"]),
				answer,
			),
		),
	);
}
