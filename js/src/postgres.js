// @ts-check
// An outbox in PostgreSQL. Parameters and results are only texts and small numbers, which all drivers treat alike.

/** @import * as api from "../types/index.js" */

import { createTables, KeptTable, keptTables } from "./kept.js";
import { checkInteger, checkNames } from "./options.js";

/** A row's workspace. Its member is the last of that name in a text from prepare; the payload may have others. */
const workspace = `split_part(reverse(split_part(reverse(event), reverse('"workspace":"'), 1)), '"', 1) COLLATE "C"`;

/** Taking turns reads every row. Beyond cheapMs, it is followed by a pause that is restFactor times as long. */
const cheapMs = 25;
const restFactor = 4;

export class PostgresOutbox {
	#pool;
	#table;
	#keeps;
	/** When due may next let the workspaces take turns. */
	#nextTurnsAt = 0;

	/** @param {api.Queryable} pool @param {api.PostgresOutboxOptions} options */
	constructor(pool, options = {}) {
		checkNames(options, ["table", "keepMs", "keepBytes"]);
		const { table = "audit_outbox", keepMs = 15 * 60_000, keepBytes = 2 ** 30 } = options;
		checkInteger(keepMs, "keepMs", 0);
		checkInteger(keepBytes, "keepBytes", 1);
		if (!/^\w+(\.\w+)?$/.test(table)) throw new TypeError(`the table is "${table}": want NAME or SCHEMA.NAME, of letters, digits and _`);
		this.#pool = pool;
		this.#table = table.replace(/\w+/g, '"$&"');
		this.schema = `CREATE TABLE IF NOT EXISTS ${this.#table} (
	id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
	event text NOT NULL,
	added_at timestamptz NOT NULL DEFAULT now(),
	retry_at timestamptz,
	error text
)`;
		const kept = new KeptTable(pool, table, keepMs, keepBytes);
		keptTables.set(this, kept);
		this.keptSchema = kept.schema;
		this.#keeps = keepMs > 0 && kept.nameFits;
	}

	async create() {
		await createTables(this.#pool, this.schema);
		if (this.#keeps) await keptTables.get(this)?.look();
	}

	/** @param {api.Queryable} transaction @param {string} event */
	async add(transaction, event) {
		if (typeof event !== "string") throw new TypeError("add takes your transaction's connection, and a text from prepare");
		await transaction.query(`INSERT INTO ${this.#table} (event) VALUES ($1)`, [event]);
	}

	async backlog() {
		const age = "coalesce(extract(epoch FROM now() - min(added_at)) * 1000, 0)::float8";
		const query = `SELECT count(*)::int AS waiting, count(error)::int AS refused, ${age} AS "oldestMs" FROM ${this.#table}`;
		const { rows } = await this.#pool.query(query, []);
		return /** @type {api.Backlog} */ (rows[0]);
	}

	/**
	 * Keeps no position, since a transaction with a lower ID may commit later. New rows come first: if retrying the refused
	 * ones takes over a minute, some of those are always due.
	 * @param {number} limit @param {readonly string[]} except
	 */
	async due(limit, except = []) {
		const began = performance.now();
		if (began < this.#nextTurnsAt) return this.#first("id", limit, except);
		try {
			return await this.#first(`row_number() OVER (PARTITION BY ${workspace} ORDER BY id), id`, limit, except);
		} catch {
			// A large table may exceed the pool's time limit. Any other error recurs here.
			return await this.#first("id", limit, except);
		} finally {
			const took = performance.now() - began;
			this.#nextTurnsAt = performance.now() + restFactor * (took - cheapMs);
		}
	}

	/**
	 * Returns the first due rows, oldest first.
	 * @param {string} order  Chooses among the new rows. It must keep the order within each workspace.
	 * @param {number} limit @param {readonly string[]} except
	 */
	async #first(order, limit, except) {
		const wanted = `($2::text = '' OR ${workspace} <> ALL (string_to_array($2, '"')))`;
		const query = `WITH fresh AS (SELECT id FROM ${this.#table} WHERE retry_at IS NULL AND ${wanted} ORDER BY ${order} LIMIT $1),
			refused AS (SELECT id FROM ${this.#table} WHERE retry_at <= now() AND ${wanted} ORDER BY retry_at, id LIMIT $1 - (SELECT count(*) FROM fresh))
			SELECT id::text AS key, event FROM ${this.#table} WHERE id = ANY (ARRAY (TABLE fresh UNION ALL TABLE refused)) ORDER BY id`;
		const { rows } = await this.#pool.query(query, [limit, except.join('"')]);
		return /** @type {{key: string, event: string}[]} */ (rows);
	}

	/** @param {string[]} keys */
	async remove(keys) {
		await this.#pool.query(`DELETE FROM ${this.#table} WHERE id = ANY (string_to_array($1, ',')::bigint[])`, [keys.join(",")]);
	}

	/** @param {string} key @param {api.ExonodeError} error */
	async postpone(key, error) {
		const text = String(error).replaceAll("\0", ""); // PostgreSQL's text can't hold this character
		const query = `UPDATE ${this.#table} SET retry_at = now() + interval '1 minute', error = $2 WHERE id = $1::text::bigint`;
		await this.#pool.query(query, [key, text]);
	}
}
