// Reads a list's rows again if their payloads may have been deleted, so that an open page doesn't keep them.

import { followDeletions } from "../acts.js";
import { getText, poll } from "../api.js";
import { deletable } from "../entries.js";

/** A page of entries that was read before a deletion can arrive this many milliseconds after the news of it. */
const lateness = 3000;

/**
 * Reads rows again if their payloads may have been deleted, so that an open page doesn't keep them.
 * Returns the functions that start and stop watching a row.
 * @param {HTMLElement} scroller @param {AbortSignal} signal @param {(tr: Element, e: Entry, json: string) => void} refill
 */
export function deletedRows(scroller, signal, refill) {
	/**
	 * A row that borrows shows another entry's payload, such as a call's arguments. One that is doubted is read once it is on screen.
	 * @type {Map<Element, {sequence: number, borrows: boolean, outdated?: boolean, doubted?: boolean}>}
	 */
	const rows = new Map();
	let latest = { at: 0, affects: (/** @type {number} */ _) => false };

	/** @param {Element} tr */
	function onScreen(tr) {
		const row = tr.getBoundingClientRect();
		const list = scroller.getBoundingClientRect();
		return row.bottom > list.top && row.top < list.bottom;
	}

	async function reread() {
		const suspects = [...rows].filter(([, row]) => row.outdated || row.doubted);
		const due = [...suspects.filter(([tr]) => onScreen(tr)), ...suspects.filter(([tr, row]) => row.outdated && !onScreen(tr))];
		for (const [tr, row] of due) {
			row.outdated = false;
			row.doubted = false;
			try {
				const json = (await getText(`/v1/entries/${row.sequence}`, { consistency: "stale" }, signal)).trim();
				const e = JSON.parse(json);
				if (rows.has(tr) && (row.borrows || !deletable(e))) refill(tr, e, json);
			} catch (error) {
				row.doubted = true;
				if (Object(error).status >= 500) continue; // other rows may not need the archive
				throw error;
			}
		}
	}

	followDeletions(signal, ({ affects, guessed }) => {
		if (!guessed) latest = { at: Date.now(), affects };
		for (const row of rows.values()) {
			row.outdated ||= !guessed && affects(row.sequence);
			row.doubted ||= guessed || row.borrows;
		}
	});
	poll(500, signal, reread, () => {}); // the remaining rows stay due
	return {
		/** @param {Element} tr @param {Entry} e */
		watch(tr, e) {
			const late = !tr.isConnected && Date.now() - latest.at < lateness && latest.affects(e.sequence);
			rows.set(tr, { sequence: e.sequence, borrows: e.workspace === "system", doubted: late });
		},
		/** @param {Element} tr */
		forget: (tr) => void rows.delete(tr),
	};
}
