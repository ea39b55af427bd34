// The payload fields that the reader has chosen as columns. The address has one column=PATH for each.

import { fill, openDialog } from "../dialog.js";
import { h, patch, visible } from "../dom.js";
import { content } from "../entries.js";
import { cut, flattened } from "../outline.js";
import { state } from "../states.js";

const maxColumns = 8;
/** The most fields that the dialog offers, and that are read of one payload. */
const maxFields = 500;

/** @param {URLSearchParams} search */
export const columnsOf = (search) => [...new Set(search.getAll("column"))].filter(Boolean).slice(0, maxColumns);

/**
 * Returns the texts of a payload's fields, by path. For a request, they are those of the event that waits.
 * @param {Entry} e @param {string} entry  Its JSON.
 */
export function payloadFields(e, entry) {
	/** @type {Map<string, string>} */
	const fields = new Map();
	const { text, form } = content(entry, e.beside ? "beside" : "payload");
	if (form !== "json") return fields;
	for (const [path, value] of flattened("", text)) {
		if (fields.size === maxFields) break;
		if (path && !fields.has(path)) fields.set(path, value);
	}
	return fields;
}

/**
 * Opens the dialog in which the reader chooses columns.
 * @param {string[]} chosen @param {Map<string, string>[]} payloads  The fields of the list's rows. @param {(paths: string[]) => void} choose
 */
export function columnsDialog(chosen, payloads, choose) {
	const dialog = openDialog("Columns");
	const examples = new Map(chosen.map((path) => [path, ""]));
	for (const [path, value] of payloads.flatMap((fields) => [...fields])) {
		if (examples.size < maxFields && !examples.get(path)) examples.set(path, value);
	}
	if (examples.size === 0)
		return fill(dialog, state("These entries have no payload fields", "Search for entries whose payloads are JSON."));
	const ticked = new Set(chosen);
	const problem = h("p", { class: "alarm", role: "alert" });
	/** @param {string[]} paths */
	function apply(paths) {
		if (paths.length > maxColumns) return patch(problem, `Choose at most ${maxColumns} fields.`);
		dialog.close();
		choose(paths);
	}
	const boxes = [...examples].map(([path, example]) =>
		h(
			"label",
			{ class: "stay" },
			h("input", { type: "checkbox", checked: ticked.has(path), onchange: () => ticked.delete(path) || ticked.add(path) }),
			h("bdi", null, visible(cut(path, 80))),
			h("small", null, visible(cut(example, 60))),
		),
	);
	fill(
		dialog,
		h(
			"p",
			{ class: "remark" },
			`Choose up to ${maxColumns} payload fields to show in place of the summary. These are in the rows loaded so far.`,
		),
		h("div", { class: "ticks" }, boxes),
		h(
			"div",
			{ class: "confirm" },
			problem,
			h(
				"div",
				{ class: "buttons" },
				h("button", { type: "button", class: "main", onclick: () => apply([...ticked]) }, "Show columns"),
				chosen.length > 0 && h("button", { type: "button", onclick: () => apply([]) }, "Show the summary"),
			),
		),
	);
}
