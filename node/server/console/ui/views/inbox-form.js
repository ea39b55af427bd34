// A reason with the buttons that use it. It stands below what it decides.

import { ApiError } from "../api.js";
import { h, patch } from "../dom.js";
import { permanentNote } from "../permanent.js";
import { session } from "../session.js";
import { failure } from "../states.js";
import { refresh } from "./inbox-docket.js";

/**
 * Typed reasons by item. They survive a visit to another item or view.
 * @type {Map<string, string>}
 */
const drafts = new Map();

/** @param {string} item @param {HTMLElement[]} notes  They stand below the buttons. @param {HTMLElement} [first]  A field before the reason. */
export function reasonForm(item, notes = [], first = undefined) {
	// There is no form element, so Enter in this field decides nothing.
	const input = h("input", { name: "reason", autocomplete: "off", placeholder: "Reason", value: drafts.get(item) });
	input.oninput = () => drafts.set(item, input.value);
	const buttons = h("div", { class: "buttons" });
	// The frame disables the outer fieldset while no node answers.
	const controls = h("fieldset", { class: "controls" }, first, h("label", null, h("span", null, "Reason"), input), buttons);
	controls.append(permanentNote(controls.querySelectorAll("input")));
	const result = h("div", { class: "result", role: "status", tabindex: -1 });
	const element = h("div", { class: "decide", "data-key": "decide" }, result, h("fieldset", { "data-writes": true }, controls), notes);

	/** @param {Action} action */
	async function perform({ verb, run, needsReason }) {
		const reason = input.value.trim();
		if (needsReason && !reason) {
			patch(result, failure(new ApiError("bad_field", "The chain records it with your decision"), `${verb} needs a reason`));
			return input.focus();
		}
		/** @type {HTMLElement} */
		let next = result;
		controls.disabled = true;
		try {
			patch(result, h("p", null, await run(reason)));
			drafts.delete(item);
			input.value = "";
		} catch (error) {
			patch(result, failure(error));
			if (error instanceof ApiError && error.field === "reason") next = input;
		}
		if (session.state === "connected") await refresh();
		controls.disabled = false;
		next.focus();
	}

	/**
	 * Sets the buttons.
	 * @param {(Action | false | undefined)[]} actions
	 */
	function offer(actions) {
		patch(
			buttons,
			actions.map(
				(a) =>
					a &&
					h(
						"button",
						{ type: "button", "data-key": a.verb, class: a.main && "main", disabled: a.disabled, onclick: () => perform(a) },
						a.verb,
					),
			),
		);
		controls.hidden = !actions.some(Boolean);
	}
	return { element, offer };
}
