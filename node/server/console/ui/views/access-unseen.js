// Asks the officer about the entries that the page would have, although they weren't on screen.

import { fill, openDialog } from "../dialog.js";
import { h } from "../dom.js";
import { number, plural } from "../format.js";
import { moreRows } from "./access-review.js";

/**
 * @param {number} unseen @param {number} listed  All of the page's entries.
 * @param {{show: () => void, include: () => void, omit: () => void}} actions
 */
export function askAboutUnseen(unseen, listed, { show, include, omit }) {
	const dialog = openDialog(`${plural(unseen, "entry")} ${unseen === 1 ? "was" : "were"} not on screen`);
	const them = unseen === 1 ? "it" : "them";
	/** @param {string} label @param {() => void} action @param {Attributes} attributes */
	function button(label, action, attributes = {}) {
		function onclick() {
			dialog.close();
			action();
		}
		return h("button", { type: "button", onclick, ...attributes }, label);
	}
	const first = button(unseen > moreRows ? `Show ${moreRows} of them` : `Show ${them}`, show, { class: "main" });
	fill(
		dialog,
		h(
			"p",
			null,
			`The page has ${plural(listed, "entry")}, and your screen has shown ${number(listed - unseen)} in full. `,
			"The rest may have something about another person, such as an address in a note.",
		),
		h("div", { class: "buttons" }, first, button(`Download without ${them}`, omit), button(`Download with ${them}`, include)),
		h("small", null, "The page tells the person how many entries it leaves out."),
	);
	first.focus();
	return dialog;
}
