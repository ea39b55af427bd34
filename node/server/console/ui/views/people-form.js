// The form that confirms a change to a principal, and reports its outcome.

import { ApiError } from "../api.js";
import { copyButton, download, h, patch, prose } from "../dom.js";
import { entryLink, sentence } from "../format.js";
import { permanentNote } from "../permanent.js";
import { failure } from "../states.js";
import { refresh } from "./inbox-docket.js";
import { followRequest } from "./inbox-ended.js";

/**
 * Returns the form, which dispatches "close" when the reader is done. While it has a new token, its attribute data-token is "unsaved"
 * or "saved".
 * @param {Act} act @param {() => Promise<void>} reload
 */
export function actForm(act, reload) {
	function close() {
		delete form.dataset.token;
		form.dispatchEvent(new Event("close", { bubbles: true }));
	}
	const noteSaved = () => void (form.dataset.token &&= "saved");
	const result = h("div");
	const controls = h(
		"fieldset",
		{ class: "act-fields" },
		!act.unavailable && [act.fields?.(), h("button", { class: "main", "data-writes": true }, act.button ?? act.verb.split(" ")[0])],
		h("button", { type: "button", onclick: close }, "Cancel"),
	);
	const texts = controls.querySelectorAll("input");
	if (texts.length > 0) controls.append(permanentNote(texts));
	/** @type {HTMLFormElement} */
	const form = h(
		"form",
		{ class: "act", tabindex: -1, "aria-label": act.title, "data-key": Math.random(), onsubmit, onkeydown },
		h("h3", null, act.title),
		h("p", { class: act.unavailable && "alarm" }, prose(act.unavailable || act.effect)),
		controls,
		result,
	);

	/** @param {KeyboardEvent} event */
	function onkeydown(event) {
		if (event.key !== "Escape") return;
		event.preventDefault();
		if (!form.dataset.token) close();
	}

	/** @param {SubmitEvent} event */
	async function onsubmit(event) {
		event.preventDefault();
		const values = Object.fromEntries([...new FormData(form)].map(([name, value]) => [name, String(value).trim()]));
		let [token, file] = ["", ""];
		/** @param {string} title @param {Child} text @param {Child} [more] */
		const told = (title, text, more) => h("div", null, h("h3", null, title), text && h("p", null, text), more);
		/** @param {string} secret @param {string} name */
		const reveal = (secret, name) => {
			[token, file] = [secret, name];
			form.dataset.token = "unsaved";
		};
		/** @param {Child} outcome */
		const finish = (outcome) => {
			form.replaceChildren();
			patch(
				form,
				h("div", { role: "status" }, outcome),
				token && [
					h("p", null, h("strong", null, "Save the token now. It is shown only once.")),
					h("pre", { class: "code whole secret", oncopy: noteSaved }, token),
				],
				h(
					"div",
					{ class: "buttons", onclick: noteSaved },
					token && [copyButton(token), h("button", { type: "button", onclick: () => download(file, `${token}\n`) }, "Download")],
					h("button", { type: "button", onclick: close }, "Close"),
				),
			);
			Promise.all([reload(), refresh()]).catch(() => {}); // the next poll reports errors
		};
		controls.disabled = true;
		try {
			const { sequence, title, report, warning } = await act.run(values, reveal);
			const more = [report, warning && h("p", { class: "alarm" }, prose(sentence(warning)))];
			finish(told(title ?? act.done, sequence && ["Entry ", entryLink(sequence), " records it."], more));
		} catch (error) {
			const { code = "", sequence = 0 } = error instanceof ApiError ? error : {};
			if (code === "escalated") {
				const link = h("a", { href: `#inbox/${sequence}` }, `request ${sequence}`);
				finish(followRequest(sequence, told("This needs approval", ["It takes effect once ", link, " is approved."])));
			} else if (token && ["unknown_outcome", "deadline_exceeded"].includes(code)) {
				finish(told("The token may have been issued", "The node stopped answering. Check whether the token appears in the list."));
			} else {
				delete form.dataset.token;
				patch(result, failure(error));
			}
		}
		controls.disabled = false;
		form.focus();
	}
	return form;
}
