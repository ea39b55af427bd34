// @ts-check
// Offers all refused rows of an outbox again. python/exonode/_retry.py follows the same rules.

/** @import { Database } from "./database.js" */
/** @import { ExonodeError } from "./errors.js" */
/** @import { Row } from "./keys.js" */

import { isDeferred } from "./deferred.js";
import { decodeObject } from "./json.js";
import { retryTimes } from "./kept.js";
import { isListed, listedEvents, numberOf, rowColumns } from "./keys.js";
import { withMembers } from "./marks.js";

const rowsPerRead = 500;

/**
 * Follows resend.NextID in Go: 7 becomes 7.again-1, and that becomes 7.again-2.
 * @param {string} id
 */
function nextId(id) {
	const again = /^(.*)\.again-(\d{1,9})$/.exec(id);
	return again ? `${again[1]}.again-${Number(again[2]) + 1}` : `${id}.again-1`;
}

/**
 * Reports whether a refusal is only about the event's ID, which a denial, a closed request or another event has taken.
 * @param {ExonodeError} refusal
 */
function isTaken(refusal) {
	return refusal.code === "conflict" || refusal.reason === "event_refused";
}

/** One pass through the refused rows. It doesn't make them due, since another drainer would then postpone them unchanged. */
export class Retry {
	#database;
	#table;
	/** The last row of the previous page. */
	#after = "0";
	/** @type {Set<string>} This page's rows that were refused again, by number. */
	#done = new Set();
	/** @type {Set<string>} The keys of the texts that were rewritten. */
	#replaced = new Set();

	/** @param {Database} database @param {string} table  The outbox's, with quotes. */
	constructor(database, table) {
		this.#database = database;
		this.#table = table;
	}

	/** Returns the next rows to send, or none if the pass is over. @returns {Promise<Row[]>} */
	async due() {
		const query = `SELECT ${rowColumns}, (retry_at = ${retryTimes.never})::int AS held FROM ${this.#table}
			WHERE id > $1::text::bigint AND NOT ${isDeferred} ORDER BY id LIMIT $2`;
		for (;;) {
			const page = await this.#database.rows(query, this.#after, rowsPerRead);
			if (page.length === 0) return [];
			const remaining = page.filter(({ key }) => !this.#done.has(numberOf(key)) && !this.#replaced.has(key));
			// A restore has lost a cause of these, so its sequence now means another entry.
			const orphans = remaining.filter(({ event, held }) => held && "causes" in decodeObject(event));
			for (const { key, event } of orphans) await this.#rewrite(key, withMembers(event, { causes: undefined }));
			if (orphans.length > 0) continue;
			if (remaining.length > 0) return remaining;
			this.#after = numberOf(page.at(-1).key);
			this.#done.clear();
		}
	}

	/**
	 * Gives a refused row a new ID if its own is taken, and reports whether it did. `due` returns such a row again, and skips the others.
	 * @param {{key: unknown, id: string, text: string}} row @param {ExonodeError} refusal
	 */
	async rename({ key, id, text }, refusal) {
		if (!isTaken(refusal)) {
			this.#done.add(numberOf(String(key)));
			return false;
		}
		await this.#rewrite(String(key), withMembers(text, { id: nextId(id) }));
		return true;
	}

	/**
	 * Saves a new text before it is sent. After a crash, any drain sends it a minute later.
	 * @param {string} key @param {string} text
	 */
	async #rewrite(key, text) {
		const query = `UPDATE ${this.#table} SET event = listed_event, retry_at = ${retryTimes.later} FROM ${listedEvents} WHERE ${isListed}`;
		await this.#database.rows(query, JSON.stringify([{ key, event: await this.#database.storable(text) }]));
		this.#replaced.add(key);
	}
}
