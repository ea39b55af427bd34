// The parts of a dialog that changes records: its frame, its first question, and the confirmation below a preview.

import { ApiError } from "./api.js";
import { h, icon, patch } from "./dom.js";
import { permanentNote } from "./permanent.js";
import { failure, loading, remarks, state } from "./states.js";
import { refresh } from "./views/inbox-docket.js";
import { followRequest } from "./views/inbox-ended.js";

/**
 * Opens a dialog. It closes when the address changes.
 * @param {string} title @returns {Dialog}
 */
export function openDialog(title) {
	const end = new AbortController();
	const close = () => end.abort();
	const body = h("div", { class: "report" });
	const dialog = h(
		"dialog",
		{ "aria-label": title, onclose: close },
		h(
			"header",
			null,
			h("h2", null, title),
			h("button", { type: "button", class: "plain", "aria-label": "Close", onclick: close }, icon("cross")),
		),
		body,
	);
	document.querySelector("main > .view")?.appendChild(dialog).showModal();
	addEventListener("hashchange", close, { signal: end.signal });
	end.signal.addEventListener("abort", () => {
		dialog.close();
		dialog.remove();
	});
	return { body, signal: end.signal, close };
}

/**
 * Replaces the content of a dialog. Unlike patch, it keeps the given elements. If that removes the focused control, the new content
 * gets the focus.
 * @param {Dialog} dialog @param {Child[]} content
 */
export function fill({ body }, ...content) {
	const focused = body.contains(document.activeElement);
	body.replaceChildren();
	patch(body, ...content);
	if (!focused) return;
	body.tabIndex = -1;
	body.focus({ preventScroll: true });
}

/** @param {Attributes} attributes */
export const textInput = (attributes) => h("input", { autocomplete: "off", autocapitalize: "off", spellcheck: "false", ...attributes });

/** @param {string} label @param {Child[]} control */
export const field = (label, ...control) => h("label", { class: "field" }, h("span", null, label), ...control);

/**
 * Shows fields with a button Preview, and passes the part below them to preview. Editing a field discards that part, so
 * the reader can't confirm the preview of other values.
 * @param {Dialog} dialog @param {Child} fields @param {Child} help @param {(part: Dialog) => void} preview
 */
export function askFirst(dialog, fields, help, preview) {
	const below = h("div", { class: "previewed" });
	let end = new AbortController();
	dialog.signal.addEventListener("abort", () => end.abort());
	function discard() {
		end.abort();
		below.replaceChildren();
	}
	/** @param {Event} event */
	function onsubmit(event) {
		event.preventDefault();
		discard();
		end = new AbortController();
		preview({ body: below.appendChild(h("div", { class: "report" })), signal: end.signal, close: dialog.close });
	}
	const form = h(
		"form",
		{ class: "question", onsubmit, oninput: discard },
		fields,
		h("small", null, help),
		h("div", { class: "buttons" }, h("button", null, "Preview")),
	);
	fill(dialog, form, below);
	/** @type {HTMLElement | null} */ (form.querySelector("input:not([readonly])"))?.focus();
}

/**
 * Returns a statement that the reader must tick.
 * @param {string} statement
 */
export const tick = (statement) => h("label", { class: "stay" }, h("input", { type: "checkbox", required: true }), statement);

/**
 * Returns the controls that confirm a change. There is no form element, so Enter in a field changes nothing.
 * @param {Dialog} dialog @param {Change} change
 */
export function confirmation(dialog, change) {
	const reason = h("input", { autocomplete: "off", required: true, value: change.reason, placeholder: "Such as a ticket's number" });
	const result = h("div");
	const warned = h("div", { class: "report", role: "alert", hidden: true });
	const controls = h(
		"fieldset",
		{ class: "confirm", oninput: forgetWarning },
		change.fields,
		field("Reason", reason),
		warned,
		change.deletes && tick("I understand that this can't be undone"),
		result,
		h(
			"div",
			{ class: "buttons" },
			h("button", { type: "button", class: change.deletes ? "danger" : "main", "data-writes": true, onclick: confirm }, change.verb),
			h("button", { type: "button", onclick: dialog.close }, "Cancel"),
		),
	);

	const note = permanentNote(controls.querySelectorAll("input:not([type=checkbox])"));
	warned.before(note);
	reason.onfocus = () => note.scrollIntoView({ block: "nearest" });

	/** @param {Event} event */
	function forgetWarning({ target }) {
		if (/** @type {HTMLInputElement} */ (target).type === "checkbox") return;
		warned.hidden = true;
		warned.replaceChildren();
	}

	async function confirm() {
		reason.value = reason.value.trim();
		if (![...controls.querySelectorAll("input")].every((input) => input.reportValidity())) return;
		const frame = controls.closest("dialog");
		const question = frame?.querySelector(".question");
		controls.disabled = true;
		question?.toggleAttribute("inert", true); // an edit would discard the result
		patch(result, loading("Waiting for the cluster"));
		try {
			const warning = warned.hidden && (await change.check?.(reason.value));
			if (warning) {
				warned.hidden = false;
				patch(warned, remarks([warning], "warning"), tick("Record it anyway"));
				patch(result);
				warned.scrollIntoView({ block: "center" });
				return;
			}
			fill(dialog, await change.run(reason.value).catch((error) => awaitsApproval(error, change.later)));
			question?.remove();
			frame?.querySelector("button")?.focus();
		} catch (error) {
			patch(result, failure(error));
		} finally {
			controls.disabled = false;
			question?.removeAttribute("inert");
		}
	}
	return controls;
}

/** @param {string} title @param {Child[]} text */
export const outcome = (title, ...text) => h("div", { role: "status" }, state(title, h("p", null, ...text)));

/**
 * Says which request a change has opened. It throws any other error.
 * @param {unknown} error @param {string} later
 */
function awaitsApproval(error, later) {
	if (!(error instanceof ApiError && error.code === "escalated")) throw error;
	refresh();
	const text = h(
		"p",
		null,
		`${later} once `,
		h("a", { href: `#inbox/${error.sequence}` }, `request ${error.sequence}`),
		" is approved. That page says who can approve it, and whether a delay follows.",
	);
	return h("div", { role: "status" }, followRequest(error.sequence, state("This needs approval", text)));
}
