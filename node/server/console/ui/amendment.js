// Shows what a proposed policy would change: its values, and past verdicts.

import { ApiError, upload } from "./api.js";
import { deletionSection, previewDeletion } from "./deletion.js";
import { h, patch, visible } from "./dom.js";
import { readers } from "./entries.js";
import { entryLink, number, plural, time } from "./format.js";
import { hasRole } from "./session.js";
import { failure, loading, notAllowed } from "./states.js";

/**
 * Returns an element that fills itself with the changes that a policy would make to the one in force.
 * @param {string} canonicalPolicyBase64 @param {AbortSignal} signal @param {number} request  The request that proposes it.
 */
export function amendment(canonicalPolicyBase64, signal, request) {
	const root = h("div", { class: "amendment" }, loading("Comparing the policies"));
	const compare = async () => {
		const checked = await check(canonicalPolicyBase64, undefined, signal);
		root.replaceChildren(...consequences(checked, changesPeriods(checked) && previewDeletion({ request }, signal), signal));
	};
	compare().catch((error) => patch(root, failure(error, "The policies couldn't be compared")));
	return root;
}

/**
 * Is like amendment, for a request that has ended. It compares with the policy that was in force when the request was made.
 * @param {string} canonicalPolicyBase64 @param {AbortSignal} signal @param {number} request
 */
export function endedAmendment(canonicalPolicyBase64, signal, request) {
	const root = h("div", { class: "amendment" }, loading("Comparing the policies"));
	check(canonicalPolicyBase64, request, signal).then(
		(checked) => patch(root, differenceSection("The proposed change", checked)),
		(error) => patch(root, failure(error, "The policies couldn't be compared")),
	);
	return root;
}

/** @param {string} canonicalBase64 @param {number | undefined} at @param {AbortSignal} signal @returns {Promise<CheckedPolicy>} */
function check(canonicalBase64, at, signal) {
	const policy = new Blob([Uint8Array.from(atob(canonicalBase64), (c) => c.charCodeAt(0))]);
	return upload("/v1/policy/check", { canonical: true, at }, policy, signal, (r) => r.json());
}

/** @param {string} title @param {CheckedPolicy} checked */
function differenceSection(title, { from_revision, differences = [] }) {
	const line = (/** @type {"del" | "ins"} */ tag, /** @type {string} */ path, /** @type {string | undefined} */ value) =>
		value !== undefined && h(tag, null, tag === "del" ? "− " : "+ ", visible(path), ": ", h("b", null, visible(value)));
	return h(
		"section",
		null,
		h("h3", null, `${title} `, h("small", null, `from policy ${from_revision}`)),
		h(
			"pre",
			{ class: "diff" },
			differences.map((d) => [line("del", d.path, d.from_words ?? d.from), line("ins", d.path, d.to_words ?? d.to)]),
		),
	);
}

/** @param {{path: string}} difference */
const ofPeriod = ({ path }) => path.startsWith("retain");

/** @param {CheckedPolicy} checked */
export const changesPeriods = ({ differences = [] }) => differences.some(ofPeriod);

/**
 * Returns a valid policy's differences, the payloads that it would delete, and the verdicts that it would have changed.
 * @param {CheckedPolicy} checked @param {Promise<Preview> | false} deletion @param {AbortSignal} signal
 */
export function consequences(checked, deletion, signal) {
	const { canonical, from_revision, differences } = checked;
	if (!differences)
		return [
			h(
				"section",
				null,
				h("h3", null, "Nothing would change"),
				h("p", null, `This is the same as policy ${from_revision}, which is in force.`),
			),
		];
	const sections = [differenceSection("What would change", checked)];
	if (deletion) sections.push(deletionSection(deletion));
	if (differences.every(ofPeriod)) return sections; // periods change no verdict
	return [
		...sections,
		h(
			"section",
			null,
			h("h3", null, "What it would have changed"),
			hasRole(...readers) ? trial(canonical, 0, signal) : notAllowed("compare past verdicts", ["reader", "auditor"]),
		),
	];
}

/**
 * Lists the verdicts that a policy would change, among the entries before end.
 * @param {string} canonical @param {number} end  0 is the end of the chain. @param {AbortSignal} signal
 */
function trial(canonical, end, signal) {
	const words = "Evaluating past verdicts again";
	const root = h("div", { class: "trial" }, loading(words));
	/** @param {Response} response */
	const read = async (response) => {
		const reader = /** @type {ReadableStream} */ (response.body).pipeThrough(new TextDecoderStream()).getReader();
		for (let rest = "", chunk; !(chunk = await reader.read()).done; ) {
			const lines = (rest + chunk.value).split("\n");
			rest = lines.pop() ?? "";
			if (!lines.length) continue;
			/** @type {TrialProgress} */
			const last = JSON.parse(lines[lines.length - 1]);
			if (last.error) throw new ApiError("internal", last.error);
			if (last.result) return { ...last, result: last.result };
			patch(root, loading(words, last.next - last.from, last.to - last.from));
		}
		throw new ApiError("internal", "The node's answer is incomplete");
	};
	upload("/v1/policy/try", { canonical: true, to: end, consistency: "stale" }, new Blob([canonical]), signal, read).then(
		({ from, next, to, result }) => {
			const { verdicts, differ, changes, since } = result;
			const listed = changes.reduce((sum, c) => sum + c.count, 0);
			const older = (/** @type {Event} */ event) =>
				/** @type {Element} */ (event.currentTarget).replaceWith(trial(canonical, from, signal));
			root.replaceChildren();
			patch(
				root,
				h(
					"p",
					null,
					verdicts ? `Of ${plural(verdicts, "verdict")}` : "There are no verdicts",
					since && [" since ", time(since)],
					end || from || next < to ? ` (entries ${number(from)} to ${number(Math.max(from, next - 1))})` : "",
					verdicts ? `, ${differ ? number(differ) : "none"} would have been different.` : " to compare.",
				),
				differ > 0 && h("table", null, h("tbody", null, changes.map(change))),
				listed < differ && h("p", null, `${number(differ - listed)} of them are in smaller groups, which aren't listed.`),
				next < to && h("p", { class: "alarm" }, `The node stopped before it reached the last ${plural(to - next, "entry")}.`),
				result.restricted && h("small", null, "This covers only the entries that you may read. An auditor can compare all of them."),
				from > 0 && h("button", { type: "button", onclick: older }, "Compare older entries"),
			);
		},
		(error) => patch(root, failure(error, "Past verdicts couldn't be compared")),
	);
	return root;
}

/** @type {Record<string, string>} */
const outcomes = {
	none: "permitted",
	permit: "permitted",
	warn: "warned",
	escalate: "waiting for approval",
	deny: "denied",
	emergency: "permitted as an emergency",
	refuse: "refused",
};

/** @param {VerdictChange} c */
function change(c) {
	const would = c.needs ? `waiting for ${c.needs}` : outcomes[c.would];
	const was = c.needs && c.needed ? c.needed : outcomes[c.was];
	return h(
		"tr",
		null,
		h("td", { class: "num" }, number(c.count)),
		h("td", null, h("code", null, c.kind), ` ${would}, instead of ${was}`, c.why && h("small", null, `Reason: ${c.why}`)),
		h(
			"td",
			null,
			c.count > c.examples.length ? "such as " : c.count > 1 ? "entries " : "entry ",
			c.examples.map((n, i) => [i > 0 && ", ", entryLink(n)]),
		),
	);
}
