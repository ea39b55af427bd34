// The dialog that pages through the entries of a hold or an erasure.

import { get } from "../api.js";
import { openDialog } from "../dialog.js";
import { h, patch, visible } from "../dom.js";
import { about, actorOf, happened } from "../entries.js";
import { entryLink, number, plural, time } from "../format.js";
import { failure, loading } from "../states.js";
import { table } from "../table.js";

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
