// @ts-check
// The outbox's rows whose events a restore has lost, and that the ledger can't take back yet. No limit deletes them.

/** @import { Database } from "./database.js" */

import { warn } from "./failures.js";
import { isListed, listed } from "./keys.js";

/** Begins the column error of such a row. The other languages' drainers look for it too. */
const prefix = "waiting: ";
export const isDeferred = `error LIKE '${prefix}%'`;

/** The retry_at of such a row. `wake` comes first, unless only drainers of an earlier release run. */
export const deferredUntil = "now() + interval '1 hour'";

const wakeEveryMs = 5000;
const wakeMsPerRow = 5;

export class DeferredRows {
	#database;
	#table;
	#nextWakeAt = 0;
	#pauseMs = wakeEveryMs;
	#warned = false;

	/** @param {Database} database @param {string} table  The outbox's, with quotes. */
	constructor(database, table) {
		this.#database = database;
		this.#table = table;
	}

	/**
	 * Returns the column error for a row that is about to wait. It warns only once, until no row waits any more.
	 * @param {unknown} refusal
	 */
	note(refusal) {
		if (!this.#warned) warn(`events that a takeover or restore has lost wait in the outbox, and are retried: ${refusal}`);
		this.#warned = true;
		this.#nextWakeAt = performance.now() + this.#pauseMs; // or a slow drain would never run out of due rows
		return `${prefix}${refusal}`;
	}

	/**
	 * Lets a row of the outbox wait.
	 * @param {string} key @param {unknown} refusal
	 */
	async defer(key, refusal) {
		const query = `UPDATE ${this.#table} SET retry_at = ${deferredUntil}, error = $2 FROM ${listed} WHERE ${isListed}`;
		await this.#database.rows(query, key, await this.#database.errorText(this.note(refusal)));
	}

	/** @returns {Promise<number>} */
	async count() {
		const [{ count }] = await this.#database.rows(`SELECT count(*)::int AS count FROM ${this.#table} WHERE ${isDeferred}`);
		return count;
	}

	/** Makes the rows due, if their pause is over. */
	async wake() {
		if (performance.now() < this.#nextWakeAt) return;
		const count = await this.count();
		this.#pauseMs = Math.max(wakeEveryMs, wakeMsPerRow * count);
		this.#nextWakeAt = performance.now() + this.#pauseMs;
		if (count === 0) {
			this.#warned = false;
			return;
		}
		// A row that another drainer is changing can wait for the next time. Waiting for its lock could end in a deadlock.
		const asleep = `SELECT id FROM ${this.#table} WHERE ${isDeferred} AND retry_at > now() FOR UPDATE SKIP LOCKED`;
		await this.#database.rows(`UPDATE ${this.#table} SET retry_at = now() WHERE id = ANY (ARRAY (${asleep}))`);
	}
}
