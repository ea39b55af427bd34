// Warns about text that the chain keeps. Every field with such text needs this note, which the browser tests check on each page.

import { h } from "./dom.js";

let notes = 0;

/**
 * Returns the note for some fields, and ties it to them. Put it next to them.
 * @param {Iterable<Element>} inputs @param {string} text
 */
export function permanentNote(inputs, text = "The chain keeps this text for ever, so leave out personal data.") {
	const id = `permanent-${++notes}`;
	for (const input of inputs) input.setAttribute("aria-describedby", id);
	return h("small", { id, class: "permanent" }, text);
}
