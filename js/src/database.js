// @ts-check
// Runs the outbox's statements. Parameters and results are only texts and small numbers, which all drivers treat alike.

/** @import * as api from "../types/index.js" */

import { within } from "./waiting.js";

/**
 * @typedef {api.Queryable & {release(destroy: boolean): void} & import("node:events").EventEmitter} Connection
 * @typedef {{connect(): Promise<Connection>}} Pool  A pool of the package pg.
 */

/** How long the database may take for a statement, by default. */
export const databaseTimeoutMs = 30_000;

export class Database {
	#pool;
	#timeoutMs;
	/** @type {string | undefined} */
	#encoding;

	/** @param {api.Queryable} pool @param {number} timeoutMs */
	constructor(pool, timeoutMs) {
		this.#pool = pool;
		this.#timeoutMs = timeoutMs;
	}

	/**
	 * Runs a statement, and rejects if the time is over. The statement may still take effect after that.
	 * @param {string} query @param {(string | number)[]} values @returns {Promise<any[]>}
	 */
	async rows(query, ...values) {
		const pool = this.#pool;
		const { rows } = await within(this.#timeoutMs, "the database", (expired) =>
			isPool(pool) ? queryOrClose(pool, query, values, expired) : pool.query(query, values),
		);
		return rows;
	}

	/**
	 * Returns a text that the database's encoding can hold. If that isn't Unicode, it gets the escapes of JSON.
	 * @param {string} text @param {api.Queryable} [transaction]  Its owner must not wait for a second connection of the pool.
	 */
	async storable(text, transaction) {
		const beyondAscii = /[\u0080-\uffff]/g;
		if (text.search(beyondAscii) < 0) return text;
		if (!this.#encoding) {
			const query = "SELECT getdatabaseencoding()::text AS name";
			const rows = transaction ? (await transaction.query(query, [])).rows : await this.rows(query);
			this.#encoding = rows[0].name;
		}
		if (this.#encoding === "UTF8" || this.#encoding === "SQL_ASCII") return text; // the latter stores any bytes
		return text.replace(beyondAscii, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);
	}

	/**
	 * Returns a text for the column error.
	 * @param {unknown} error
	 */
	errorText(error) {
		return this.storable(String(error).replaceAll("\0", "")); // PostgreSQL's text can't hold this character
	}
}

/** @param {api.Queryable} pool @returns {pool is api.Queryable & Pool} */
function isPool(pool) {
	const { connect, totalCount } = Object(pool);
	return typeof connect === "function" && typeof totalCount === "number";
}

/**
 * Is like the pool's own query, but also closes the connection when the time is over. It would otherwise hold its place in the pool for good.
 * @param {Pool} pool @param {string} query @param {(string | number)[]} values @param {Promise<never>} expired
 */
async function queryOrClose(pool, query, values, expired) {
	const connecting = pool.connect();
	const connection = await Promise.race([connecting, expired]).catch((error) => {
		connecting.then((late) => late.release(false)).catch(ignore);
		throw error;
	});
	connection.on("error", ignore); // the query gets the same error
	let failed = true;
	try {
		const result = await Promise.race([connection.query(query, values), expired]);
		failed = false;
		return result;
	} finally {
		connection.release(failed);
		connection.off("error", ignore);
	}
}

function ignore() {}
