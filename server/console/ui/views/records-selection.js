// Asks for the selection of a hold or an erasure, shows it, and pages through its entries.

import { get } from "../api.js";
import { askFirst, field, openDialog, textInput } from "../dialog.js";
import { h, patch, table, visible } from "../dom.js";
import { about, actorOf, happened } from "../entries.js";
import { entryLink, number, plural, time } from "../format.js";
import { failure, loading } from "../states.js";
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

const pageRows = 50;

/**
 * Reads a list of sequences (docs/FORMAT.md, Erasures). "40,1*2,10" is 40, 41, 42 and 52.
 * @param {string} list
 */
export function sequencesIn(list) {
	const sequences = [];
	let last = 0;
	for (const item of list ? list.split(",") : []) {
		const [step, count = 1] = item.split("*").map(Number);
		for (let i = 0; i < count; i++) {
			last += step;
			sequences.push(last);
		}
	}
	return sequences;
}

/** @param {string} title @param {(signal: AbortSignal) => number[] | Promise<number[]>} read */
export function entriesDialog(title, read) {
	const { body, signal } = openDialog(title);
	/** @type {number[] | undefined} */
	let listed;

	/** @param {number} start */
	async function show(start) {
		patch(body, loading("Reading the entries"));
		try {
			listed ??= await read(signal);
			const rows = await Promise.all(listed.slice(start, start + pageRows).map((sequence) => entryRow(sequence, signal)));
			const end = start + rows.length;
			patch(
				body,
				h(
					"p",
					{ class: "buttons" },
					`${number(Math.min(start + 1, end))} to ${number(end)} of ${plural(listed.length, "entry")}`,
					start > 0 && h("button", { type: "button", onclick: () => show(start - pageRows) }, "Previous"),
					end < listed.length && h("button", { type: "button", onclick: () => show(end) }, "Next"),
				),
				table(["Entry", "Happened", "Kind", "Subject", "Actor"], rows),
			);
		} catch (error) {
			patch(body, failure(error, "The entries didn't load"));
		}
	}
	show(0);
}

/** @param {number} sequence @param {AbortSignal} signal */
async function entryRow(sequence, signal) {
	// A listing leaves out an entry that the caller may not read. Asking for the entry would record a refusal.
	/** @type {{entries?: Entry[]}} */
	const { entries: [e] = [] } = await get("/v1/entries", { from: sequence, to: sequence + 1, consistency: "stale" }, signal);
	if (!e) return [number(sequence), "", "You may not read this entry", "", ""];
	return [entryLink(sequence), time(happened(e)), h("code", null, e.kind), visible(about(e)), visible(actorOf(e))];
}
