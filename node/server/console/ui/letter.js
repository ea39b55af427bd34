// The title and the reference of a page for the person who asked. They may name the person, so they never leave the browser.

import { field, textInput } from "./dialog.js";
import { h } from "./dom.js";

/** As erasurereport.MaxHeading. */
const maxLength = 200;

/**
 * Returns the two fields, and two functions that read them. Unlike typed, read returns nothing if a field is invalid, and says why.
 * @param {Heading} initial
 */
export function headingFields(initial = { title: "", reference: "" }) {
	const title = textInput({ name: "title", value: initial.title, placeholder: "optional" });
	const reference = textInput({ name: "reference", value: initial.reference, placeholder: "optional" });
	const element = h(
		"div",
		{ class: "heading", oninput: (event) => event.target.setCustomValidity("") },
		field("Title", title),
		field("Reference", reference),
		h("small", null, "These go only on the page. The chain doesn't store them."),
	);
	const typed = () => ({ title: title.value.trim(), reference: reference.value.trim() });
	/** @returns {Heading | undefined} */
	function read() {
		for (const input of [title, reference]) {
			input.setCustomValidity([...input.value].length > maxLength ? `Use at most ${maxLength} characters.` : "");
			if (!input.reportValidity()) return undefined;
		}
		return typed();
	}
	return { element, typed, read };
}

/**
 * Returns the HTML of a page with a heading before its header, like Heading.AddTo in package erasurereport.
 * @param {string} page @param {Heading} heading
 */
export function withHeading(page, { title, reference }) {
	if (!title && !reference) return page;
	const lines = h(
		"hgroup",
		null,
		title && h("h1", { dir: "auto" }, title),
		reference && h("p", null, "Reference: ", h("bdi", null, reference)),
	);
	// A function's result is taken literally, whereas "$&" in a string would be a pattern.
	const titled = title ? page.replace(/<title>[^<]*<\/title>/, () => h("title", null, title).outerHTML) : page;
	return titled.replace("<header>", () => `${lines.outerHTML}<header>`);
}
