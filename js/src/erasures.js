// @ts-check
// Strips the kept copies of entries that the ledger has erased, so that no restore can bring their payloads back.

/** @import * as api from "../types/index.js" */
/** @import { KeptTable } from "./kept.js" */
/** @import { Transport } from "./transport.js" */

import { warn } from "./failures.js";
import { askErased } from "./history.js";
import { decodeObject } from "./json.js";
import { stripped } from "./marks.js";

const rowsPerRead = 500;
/** How long the lowest kept sequence is used. It only rises, and an old value only makes the answers longer. */
const lowestEveryMs = 60_000;

export class ErasureFollower {
	#kept;
	/** @type {{history: string, since: number, lowest: number, lowestUntil: number} | undefined} */
	#cursor;
	#warned = false;

	/** @param {KeptTable} kept */
	constructor(kept) {
		this.#kept = kept;
	}

	/** Starts again at the lowest kept sequence, since the history has taken over another one's events. */
	rewind() {
		this.#cursor = undefined;
	}

	/**
	 * Strips the events that were erased since the last call. A failure must not stop delivery, so it leaves them to the next call.
	 * @param {string} history  The ledger's. @param {Transport} transport @param {api.CallOptions} options
	 */
	async follow(history, transport, options) {
		try {
			await this.#follow(history, transport, options);
			this.#warned = false;
		} catch (error) {
			if (!this.#warned) warn(`erased payloads may stay among the kept events until those expire: ${error}`);
			this.#warned = true;
		}
	}

	/** @param {string} history @param {Transport} transport @param {api.CallOptions} options */
	async #follow(history, transport, options) {
		const cursor = await this.#cursorIn(history);
		while (cursor) {
			const answer = await askErased(transport, cursor.since, cursor.lowest, options);
			if (answer?.history !== history || answer.until <= cursor.since) return;
			for (let i = 0; i < answer.erased.length; i += rowsPerRead) await this.#strip(history, answer.erased.slice(i, i + rowsPerRead));
			cursor.since = answer.until;
			if (answer.until >= answer.size) return;
		}
	}

	/**
	 * Returns undefined if no event of the history is kept.
	 * @param {string} history
	 */
	async #cursorIn(history) {
		const previous = this.#cursor?.history === history ? this.#cursor : undefined;
		if (previous && performance.now() < previous.lowestUntil) return previous;
		const lowest = await this.#kept.lowest(history);
		if (lowest === undefined) return undefined;
		const since = Math.max(previous?.since ?? 0, lowest); // a redaction comes after its entry
		this.#cursor = { history, since, lowest, lowestUntil: performance.now() + lowestEveryMs };
		return this.#cursor;
	}

	/** @param {string} history @param {number[]} sequences */
	async #strip(history, sequences) {
		const rows = await this.#kept.at(history, sequences);
		// A damaged text has no members to strip, so nothing of it stays.
		const copies = rows.map((row) => ({ ...row, event: stripped("id" in decodeObject(row.event) ? row.event : "{}") }));
		await this.#kept.replace(history, copies);
	}
}
