// @ts-check
// An outbox in PostgreSQL. Python drains the same tables.

/** @import * as api from "../types/index.js" */
/** @import { SettingsError } from "./errors.js" */

import { Database, databaseTimeoutMs } from "./database.js";
import { DeferredRows, isDeferred } from "./deferred.js";
import { ErasureFollower } from "./erasures.js";
import { Unavailable } from "./errors.js";
import { warn } from "./failures.js";
import { whyHidden } from "./hidden.js";
import { createTables, KeptTable } from "./kept.js";
import { hasNumber, isListed, listed, numberOf, rowColumns } from "./keys.js";
import { checkDuration, checkInteger, checkNames } from "./options.js";
import { Retry } from "./retry.js";

/**
 * @typedef {object} Internals  What a drain needs beyond the interface Outbox.
 * @property {KeptTable} kept
 * @property {DeferredRows} deferred
 * @property {ErasureFollower} erasures
 * @property {() => Promise<SettingsError | undefined>} whyHidden
 * @property {() => Retry} newRetry
 */

/** @type {WeakMap<object, Internals>} A user's own outbox has none. */
export const internals = new WeakMap();

/** A row's workspace. Its member is the last of that name in a text from prepare; the payload may have others. */
const workspace = `split_part(reverse(split_part(reverse(event), reverse('"workspace":"'), 1)), '"', 1) COLLATE "C"`;

/** Taking turns reads every row. Beyond cheapMs, it is followed by a pause that is restFactor times as long. */
const cheapMs = 25;
const restFactor = 4;

export class PostgresOutbox {
	#database;
	#name;
	#table;
	#keeps;
	#allowHidden;
	/** When due may next let the workspaces take turns. */
	#nextTurnsAt = 0;

	/** @param {api.Queryable} pool @param {api.PostgresOutboxOptions} options */
	constructor(pool, options = {}) {
		checkNames(options, ["table", "keepMs", "keepBytes", "timeoutMs", "allowHidden"]);
		const { table = "audit_outbox", keepMs = 15 * 60_000, keepBytes = 2 ** 30, timeoutMs = databaseTimeoutMs } = options;
		checkInteger(keepMs, "keepMs", 0);
		checkInteger(keepBytes, "keepBytes", 1);
		checkDuration(timeoutMs, "timeoutMs");
		if (!/^\w+(\.\w+)?$/.test(table)) throw new TypeError(`the table is "${table}": want NAME or SCHEMA.NAME, of letters, digits and _`);
		this.#database = new Database(pool, timeoutMs);
		this.#allowHidden = options.allowHidden === true;
		this.#name = table;
		this.#table = table.replace(/\w+/g, '"$&"');
		this.schema = `CREATE TABLE IF NOT EXISTS ${this.#table} (
	id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
	event text NOT NULL,
	added_at timestamptz NOT NULL DEFAULT now(),
	retry_at timestamptz,
	error text
)`;
		const kept = new KeptTable(this.#database, table, keepMs, keepBytes);
		const deferred = new DeferredRows(this.#database, this.#table);
		const newRetry = () => new Retry(this.#database, this.#table);
		internals.set(this, { kept, deferred, erasures: new ErasureFollower(kept), whyHidden: () => this.#whyHidden(), newRetry });
		this.keptSchema = kept.schema;
		this.#keeps = keepMs > 0 && kept.nameFits;
	}

	async create() {
		await createTables(this.#database, this.schema);
		if (this.#keeps) await internals.get(this)?.kept.look();
	}

	/** @param {api.Queryable} transaction @param {string} event @param {api.AddOptions} options */
	async add(transaction, event, options = {}) {
		checkNames(options, ["autocommit"]);
		if (typeof event !== "string") throw new TypeError("add takes your transaction's connection, and a text from prepare");
		const text = await this.#database.storable(event, transaction);
		const knownOpen = Object(transaction).getTransactionStatus?.() === "T"; // only newer versions of pg tell
		if (knownOpen || options.autocommit === true) {
			await transaction.query(`INSERT INTO ${this.#table} (event) VALUES ($1)`, [text]);
			return;
		}
		// Two statements see the same ID only within one transaction. That holds for any driver or pooler.
		const [first] = (await transaction.query("SELECT txid_current()::text AS id", [])).rows;
		const insert = `INSERT INTO ${this.#table} (event) SELECT $1::text WHERE txid_current()::text = $2::text RETURNING 1 AS added`;
		const { rows } = await transaction.query(insert, [text, Object(first).id]);
		if (rows.length > 0) return;
		const remedy = "pass the connection on which you ran BEGIN, or { autocommit: true } if the event belongs to no change";
		throw new TypeError(`add got no open transaction, so the event would outlast a rollback: ${remedy}`);
	}

	async #whyHidden() {
		return this.#allowHidden ? undefined : whyHidden(this.#database, this.#name);
	}

	async backlog() {
		const hidden = await this.#whyHidden();
		if (hidden) throw hidden;
		const age = "coalesce(extract(epoch FROM now() - min(added_at)) * 1000, 0)::float8";
		const refused = `count(*) FILTER (WHERE NOT ${isDeferred})::int`;
		const query = `SELECT count(*)::int AS waiting, ${refused} AS refused, ${age} AS "oldestMs" FROM ${this.#table}`;
		const [backlog] = await this.#database.rows(query);
		return /** @type {api.Backlog} */ (backlog);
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
		} catch (error) {
			// A large table may exceed the time limit. Any other error recurs here, unless only one connection was silent.
			if (error instanceof Unavailable) warn(`the outbox reads its rows again: ${error}`);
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
			SELECT ${rowColumns} FROM ${this.#table} WHERE id = ANY (ARRAY (TABLE fresh UNION ALL TABLE refused)) ORDER BY id`;
		const rows = await this.#database.rows(query, limit, except.join('"'));
		return /** @type {{key: string, event: string}[]} */ (rows);
	}

	/** @param {string[]} keys */
	async remove(keys) {
		const query = `DELETE FROM ${this.#table} USING ${listed} WHERE ${isListed} AND ${hasNumber("$2")}`;
		await this.#database.rows(query, keys.join(","), keys.map(numberOf).join(","));
	}

	/** @param {string} key @param {api.ExonodeError} error */
	async postpone(key, error) {
		const query = `UPDATE ${this.#table} SET retry_at = now() + interval '1 minute', error = $2 FROM ${listed} WHERE ${isListed}`;
		await this.#database.rows(query, key, await this.#database.errorText(error));
	}
}
