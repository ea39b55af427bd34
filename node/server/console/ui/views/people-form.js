// The form that confirms a change to a principal, and reports its outcome.

import { ApiError } from "../api.js";
import { copyButton, download, h, patch, prose } from "../dom.js";
import { entryLink, sentence } from "../format.js";
import { permanentNote } from "../permanent.js";
import { failure } from "../states.js";
import { refresh } from "./inbox-docket.js";

/** @param {Act} act @param {() => Promise<void>} reload @param {() => void} close */
export function actForm(act, reload, close) {
	const result = h("div");
	const controls = h(
		"fieldset",
		{ class: "act-fields" },
		!act.unavailable && [act.fields?.(), h("button", { class: "main", "data-writes": true }, act.button ?? act.verb.split(" ")[0])],
		h("button", { type: "button", onclick: close }, "Cancel"),
	);
	const texts = controls.querySelectorAll("input");
	if (texts.length > 0) controls.append(permanentNote(texts));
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
		if (!form.querySelector(".secret")) close();
	}

	/** @param {SubmitEvent} event */
	async function onsubmit(event) {
		event.preventDefault();
		const values = Object.fromEntries([...new FormData(form)].map(([name, value]) => [name, String(value).trim()]));
		let [token, file] = ["", ""];
		/** @param {string} title @param {Child} text @param {Child} [more] */
		const finish = (title, text, more) => {
			form.replaceChildren();
			patch(
				form,
				h("div", { role: "status" }, h("h3", null, title), text && h("p", null, text), more),
				token && [
					h("p", null, h("strong", null, "Save the token now. It is shown only once.")),
					h("pre", { class: "code whole secret" }, token),
				],
				h(
					"div",
					{ class: "buttons" },
					token && [copyButton(token), h("button", { type: "button", onclick: () => download(file, `${token}\n`) }, "Download")],
					h("button", { type: "button", onclick: close }, "Close"),
				),
			);
			Promise.all([reload(), refresh()]).catch(() => {}); // the next poll reports errors
		};
		controls.disabled = true;
		try {
			const { sequence, title, report, warning } = await act.run(values, (...secret) => void ([token, file] = secret));
			const more = [report, warning && h("p", { class: "alarm" }, prose(sentence(warning)))];
			finish(title ?? act.done, sequence && ["Entry ", entryLink(sequence), " records it."], more);
		} catch (error) {
			const { code = "", sequence = 0 } = error instanceof ApiError ? error : {};
			if (code === "escalated")
				finish("This needs approval", [
					"It takes effect once ",
					h("a", { href: `#inbox/${sequence}` }, `request ${sequence}`),
					" is approved.",
				]);
			else if (token && ["unknown_outcome", "deadline_exceeded"].includes(code))
				finish("The token may have been issued", "The node stopped answering. Check whether the token appears in the list.");
			else patch(result, failure(error));
		}
		controls.disabled = false;
		form.focus();
	}
	return form;
}
