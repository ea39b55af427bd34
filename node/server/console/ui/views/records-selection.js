// Asks for the selection of a hold or an erasure, and shows it.

import { askFirst, field, textInput } from "../dialog.js";
import { h, visible } from "../dom.js";
import { suggestions } from "../suggest.js";
import { described, pasteLines, personExample, personValue } from "./events-filter.js";

/** @param {Filter} selection */
export function selectionFacts(selection) {
	const rows = described(selection).map(([label, value]) => [h("dt", null, label), h("dd", null, value)]);
	return rows.length > 0 ? h("dl", { class: "facts selection" }, rows) : h("p", { class: "selection" }, "All events, in every workspace");
}

/**
 * Returns a button for each near miss, which adds it to the selection, and to the dialog's field.
 * @param {Dialog} dialog @param {Filter} selection @param {string[] | undefined} spellings
 * @param {(selection: Filter) => void} preview
 */
export function nearMisses(dialog, selection, spellings, preview) {
	/** @param {string} spelling */
	function add(spelling) {
		const person = `${selection.person}\n${spelling}`;
		const input = dialog.body.closest("dialog")?.querySelector(".question input");
		if (input instanceof HTMLInputElement) input.value = person.replaceAll("\n", "; ");
		preview({ ...selection, person });
	}
	const buttons = spellings?.map((s) => h("button", { type: "button", onclick: () => add(s) }, visible(`Add “${s}”`)));
	return buttons?.length ? h("div", { class: "buttons spellings" }, buttons) : null;
}

/**
 * Narrows a selection to the first entry. Its preview checks a reason without the cost of a search.
 * @param {Filter} selection
 */
export const withoutSearch = (selection) => ({ ...selection, from: "0", to: "1" });

/**
 * Asks for the most common filters.
 * @param {Dialog} dialog @param {string} button  The button that does the same in Events.
 * @param {(part: Dialog, selection: Filter) => void} preview
 */
export function askForSelection(dialog, button, preview) {
	const person = textInput({ placeholder: personExample, onpaste: pasteLines });
	const workspace = textInput({ placeholder: "all" });
	const kind = textInput({ placeholder: "all" });
	const fields = [
		field("Person", person),
		field("Workspace", workspace, suggestions(workspace, "workspace")),
		field("Kind", kind, suggestions(kind, "kind")),
	];
	const help = [
		"Separate a person's IDs and names with semicolons. For other filters, search in ",
		h("a", { href: "#events" }, "Events"),
		", and click ",
		h("i", null, button),
	];
	askFirst(dialog, fields, help, (part) => {
		const values = { person: personValue(person.value), workspace: workspace.value.trim(), kind: kind.value.trim() };
		preview(part, Object.fromEntries(Object.entries(values).filter(([, value]) => value)));
	});
}
