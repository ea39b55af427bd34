// @ts-check
// The table in which PostgresOutbox keeps delivered events. Any number of processes may use it, and repeat each step.

/** @import { Database } from "./database.js" */
/** @import { Row } from "./keys.js" */

import { deferredUntil, isDeferred } from "./deferred.js";
import { warn } from "./failures.js";
import { hasNumber, isListed, listed, listedEvents, numberOf, rowColumns } from "./keys.js";

/** @typedef {{key: string, sequence: number}} Place  Where a history has recorded a row's event. */
/** @typedef {Place & {event: string}} Copy  The text to keep instead of the row's own. */

/** When a row that returns to the outbox is due. */
export const retryTimes = { later: "now() + interval '1 minute'", deferred: deferredUntil, never: "'infinity'" };

/** How long events stay if the ledger that answers can't confirm them. The right one may return. */
const unconfirmedMs = 7 * 24 * 3600_000;
/** The pause between two trims, and between two looks for the table. */
const upkeepMs = 60_000;
/** The most rows that one statement adopts, so that it stays within the time limit. */
const rowsPerUpdate = 20_000;

/** Returns the parameter for `listed`. @param {Place[]} list */
const placesOf = (list) => list.map(({ key, sequence }) => `${key}:${sequence}`).join(",");

/**
 * Runs statements that create tables. Without the lock, IF NOT EXISTS fails if another process is creating them.
 * @param {Database} database @param {string} schema
 */
export async function createTables(database, schema) {
	await database.rows(`DO $$ BEGIN PERFORM pg_advisory_xact_lock(hashtext('exonode outbox')); ${schema}; END $$`);
}

/**
 * Returns statements for createTables that create a missing table. They fail, and so roll back, if it could halt
 * logical replication or expose payloads. Python and Go's sqlbox have the same ones.
 * @param {string} table @param {string} outbox @param {string} schema
 */
function createIfSafe(table, outbox, schema) {
	return `IF to_regclass('${table}') IS NOT NULL THEN RETURN; END IF;
	${schema};
	IF (SELECT relrowsecurity FROM pg_class WHERE oid = '${outbox}'::regclass) THEN
		RAISE 'the outbox has row-level security, which the new table would lack';
	END IF;
	IF EXISTS (SELECT FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
		JOIN pg_publication_tables p ON p.schemaname = n.nspname AND p.tablename = c.relname WHERE c.oid = '${table}'::regclass) THEN
		RAISE 'the new table would be in a publication, so subscribers need it first';
	END IF;
	IF EXISTS (SELECT FROM pg_class c, aclexplode(c.relacl) a WHERE c.oid = '${table}'::regclass AND a.grantee <> c.relowner
		AND NOT has_table_privilege(a.grantee, '${outbox}'::regclass,
			a.privilege_type || CASE WHEN a.is_grantable THEN ' WITH GRANT OPTION' ELSE '' END)) THEN
		RAISE 'default privileges would grant more on the new table than on the outbox';
	END IF`;
}

/**
 * Reports whether an error's SQLSTATE is that of a broken access rule or constraint.
 * @param {unknown} error
 */
function isPermanent(error) {
	const { code, cause } = Object(error);
	return [code, cause?.code].some((state) => /^(42|23)\w{3}$/.test(state));
}

/** @param {string} advice */
function warnNotKept(advice) {
	warn(`delivered events are not kept, so a takeover or restore can lose them: ${advice}`);
}

export class KeptTable {
	#database;
	#outbox;
	#table;
	#keepMs;
	#keepBytes;
	#usable = false;
	#warned = false;
	#nextLookAt = 0;
	#nextTrimAt = 0;

	/** @param {Database} database @param {string} outbox  Its table's name. @param {number} keepMs @param {number} keepBytes */
	constructor(database, outbox, keepMs, keepBytes) {
		this.#database = database;
		this.#outbox = outbox.replace(/\w+/g, '"$&"');
		this.#table = `${outbox}_kept`.replace(/\w+/g, '"$&"');
		this.#keepMs = keepMs;
		this.#keepBytes = keepBytes;
		// PostgreSQL cuts names off after 63 bytes.
		this.nameFits = /\b\w{1,56}$/.test(outbox);
		this.schema = `CREATE TABLE IF NOT EXISTS ${this.#table} (
	id bigint PRIMARY KEY,
	event text NOT NULL,
	history text NOT NULL,
	sequence bigint NOT NULL,
	delivered_at timestamptz NOT NULL DEFAULT now()
);
CREATE INDEX IF NOT EXISTS "${outbox.split(".").at(-1)}_kept_history" ON ${this.#table} (history, delivered_at)`;
	}

	/** Reports whether events are kept. */
	async ready() {
		return performance.now() < this.#nextLookAt ? this.#usable : this.look();
	}

	/** Like ready, but always asks the database. It creates a missing table, or empties the table if keeping is turned off. */
	async look() {
		const obstacle = await this.#prepare();
		this.#nextLookAt = performance.now() + upkeepMs;
		this.#usable = this.#keepMs > 0 && !obstacle;
		if (obstacle && !this.#warned) warnNotKept(obstacle);
		this.#warned = Boolean(obstacle);
		return this.#usable;
	}

	/** Returns why the table can't be used as the options ask, or "". */
	async #prepare() {
		const granted = ["SELECT", "INSERT", "UPDATE", "DELETE"].map((right) => `has_table_privilege(to_regclass($1), '${right}')`);
		const query = `SELECT (${granted.join(" AND ")})::int AS granted`;
		const [table] = this.nameFits ? await this.#database.rows(query, this.#table) : [{ granted: 0 }];
		if (this.#keepMs === 0) {
			if (table.granted) await this.#database.rows(`DELETE FROM ${this.#table}`);
			return "";
		}
		if (!this.nameFits) return "the outbox's table needs a name of at most 56 characters";
		if (table.granted !== null) return table.granted ? "" : `grant SELECT, INSERT, UPDATE and DELETE on ${this.#table}`;
		return createTables(this.#database, createIfSafe(this.#table, this.#outbox, this.schema)).then(
			() => "",
			(error) => `create ${this.#table} with keptSchema, and protect it like the outbox (${error})`,
		);
	}

	/**
	 * Copies rows of the outbox, before they are removed there. If the database refuses that for good, keeping pauses.
	 * @param {string} history @param {Place[]} list
	 */
	add(history, list) {
		return this.#insert(history, list, listed, placesOf(list), "event");
	}

	/**
	 * Is like add, but keeps other texts.
	 * @param {string} history @param {Copy[]} copies
	 */
	addCopies(history, copies) {
		return this.#insert(history, copies, listedEvents, JSON.stringify(copies), "listed_event");
	}

	/**
	 * @param {string} history @param {Place[]} list @param {string} source
	 * @param {string} parameter  For the source. @param {string} column  The text to keep.
	 */
	async #insert(history, list, source, parameter, column) {
		const query = `INSERT INTO ${this.#table} (id, event, history, sequence)
			SELECT id, ${column}, $2, listed_sequence FROM ${this.#outbox} JOIN ${source} ON ${isListed} AND ${hasNumber("$3")} ORDER BY id
			ON CONFLICT (id) DO UPDATE SET event = excluded.event, history = $2, sequence = excluded.sequence, delivered_at = now()`;
		try {
			await this.#database.rows(query, parameter, history, list.map(({ key }) => numberOf(key)).join(","));
		} catch (error) {
			if (!isPermanent(error)) throw error;
			this.#usable = false;
			this.#nextLookAt = performance.now() + upkeepMs;
			warnNotKept(`allow inserts into ${this.#table} (${error})`);
		}
	}

	/** Returns the histories of the kept events. It steps through the index, and so doesn't read every row. @returns {Promise<string[]>} */
	async histories() {
		const query = `WITH RECURSIVE step AS (SELECT min(history) AS name FROM ${this.#table}
			UNION ALL SELECT (SELECT min(history) FROM ${this.#table} WHERE history > name) FROM step WHERE name IS NOT NULL)
			SELECT name FROM step WHERE name IS NOT NULL`;
		return (await this.#database.rows(query)).map((row) => row.name);
	}

	/**
	 * Returns the oldest events that a history has recorded from a sequence on, with their delivery times in Unix milliseconds.
	 * @param {string} history @param {number} sequence @param {number} limit @returns {Promise<(Row & {millis: string})[]>}
	 */
	from(history, sequence, limit) {
		const query = `SELECT ${rowColumns}, floor(extract(epoch FROM delivered_at) * 1000)::bigint::text AS millis
			FROM ${this.#table} WHERE history = $1 AND sequence >= $2::text::bigint ORDER BY id LIMIT $3`;
		return this.#database.rows(query, history, String(sequence), limit);
	}

	/**
	 * Returns the events that a history has recorded at some sequences.
	 * @param {string} history @param {number[]} sequences @returns {Promise<Copy[]>}
	 */
	async at(history, sequences) {
		const query = `SELECT ${rowColumns}, sequence::text FROM ${this.#table}
			WHERE history = $1 AND sequence = ANY (string_to_array($2, ',')::bigint[])`;
		const rows = await this.#database.rows(query, history, sequences.join(","));
		return rows.map(({ key, event, sequence }) => ({ key, event, sequence: Number(sequence) }));
	}

	/**
	 * Returns the lowest sequence among a history's events, or undefined if none is kept.
	 * @param {string} history
	 */
	async lowest(history) {
		const [{ lowest }] = await this.#database.rows(`SELECT min(sequence)::text AS lowest FROM ${this.#table} WHERE history = $1`, history);
		return lowest === null ? undefined : Number(lowest);
	}

	/**
	 * Replaces the texts of kept events, and notes where they are recorded. An event that stays in its history keeps its age.
	 * @param {string} history @param {Copy[]} copies
	 */
	async replace(history, copies) {
		if (copies.length === 0) return;
		const query = `UPDATE ${this.#table} SET event = listed_event, history = $2, sequence = listed_sequence,
			delivered_at = CASE WHEN history = $2 THEN delivered_at ELSE now() END FROM ${listedEvents} WHERE ${isListed}`;
		await this.#database.rows(query, JSON.stringify(copies), history);
	}

	/**
	 * Notes where kept events have been recorded again.
	 * @param {string} history @param {Place[]} list
	 */
	async move(history, list) {
		const query = `UPDATE ${this.#table} SET history = $2, sequence = listed_sequence, delivered_at = now()
			FROM ${listed} WHERE ${isListed}`;
		await this.#database.rows(query, placesOf(list), history);
	}

	/**
	 * Notes that the current history has an earlier one's first entries too.
	 * @param {string} earlier @param {number} shared @param {string} current
	 */
	async adopt(earlier, shared, current) {
		const survives = "history = $1 AND sequence < $2::text::bigint";
		const some = `SELECT id FROM ${this.#table} WHERE ${survives} LIMIT ${rowsPerUpdate}`;
		const query = `WITH adopted AS (UPDATE ${this.#table} SET history = $3 WHERE id = ANY (ARRAY (${some})) AND ${survives} RETURNING 1)
			SELECT count(*)::int AS count FROM adopted`;
		for (;;) {
			const [{ count }] = await this.#database.rows(query, earlier, String(shared), current);
			if (count === 0) return;
		}
	}

	/** @param {string} key */
	async forget(key) {
		await this.#database.rows(`DELETE FROM ${this.#table} USING ${listed} WHERE ${isListed}`, key);
	}

	/**
	 * Returns an event to the outbox, as a refused one.
	 * @param {Row} row  Its key, and the text for the outbox. @param {unknown} error @param {keyof typeof retryTimes} retry
	 */
	async setAside({ key, event }, error, retry) {
		const query = `WITH gone AS (DELETE FROM ${this.#table} USING ${listed} WHERE ${isListed} RETURNING 1)
			INSERT INTO ${this.#outbox} (event, retry_at, error) SELECT $3, ${retryTimes[retry]}, $2 FROM gone`;
		await this.#database.rows(query, key, await this.#database.errorText(error), event);
	}

	/**
	 * Returns the outbox's next rows that may have causes, and that a drainer would send.
	 * @param {string} after  A key, or "". @param {number} limit @param {boolean} onlyRefused @returns {Promise<Row[]>}
	 */
	waitingWithCauses(after, limit, onlyRefused) {
		const wanted = `(retry_at IS DISTINCT FROM 'infinity' OR ${isDeferred}) ${onlyRefused ? "AND error IS NOT NULL" : ""}`;
		const query = `SELECT ${rowColumns} FROM ${this.#outbox}
			WHERE id > $1::text::bigint AND event LIKE '%"causes"%' AND ${wanted} ORDER BY id LIMIT $2`;
		return this.#database.rows(query, after ? numberOf(after) : "0", limit);
	}

	/**
	 * Stops every drainer from sending a row of the outbox.
	 * @param {string} key @param {unknown} error
	 */
	async hold(key, error) {
		const query = `UPDATE ${this.#outbox} SET retry_at = 'infinity', error = $2 FROM ${listed} WHERE ${isListed}`;
		await this.#database.rows(query, key, await this.#database.errorText(error));
	}

	/**
	 * Deletes events beyond the bounds, at most once per minute.
	 * @param {string} confirmed  The history that the ledger has just shown, or "".
	 */
	async trim(confirmed) {
		if (performance.now() < this.#nextTrimAt) return;
		try {
			await this.#deleteBeyondBounds(confirmed);
		} catch (error) {
			// A large table may exceed the pool's time limit, which must not stop delivery.
			warn(`delivered events may stay too long in ${this.#table}: ${error}`);
		}
		this.#nextTrimAt = performance.now() + upkeepMs;
	}

	/** @param {string} confirmed */
	async #deleteBeyondBounds(confirmed) {
		const older = "delivered_at < now() - $1::text::float8 * interval '1 millisecond'";
		await this.#database.rows(`DELETE FROM ${this.#table} WHERE ${older} AND history = $2`, String(this.#keepMs), confirmed);
		await this.#database.rows(`DELETE FROM ${this.#table} WHERE ${older}`, String(Math.max(this.#keepMs, unconfirmedMs)));
		const totals = `SELECT id, sum(octet_length(event)) OVER (ORDER BY id DESC) AS total FROM ${this.#table}`;
		const newestBeyond = `SELECT id FROM (${totals}) totals WHERE total > $1::text::bigint ORDER BY id DESC LIMIT 1`;
		await this.#database.rows(`DELETE FROM ${this.#table} WHERE id <= (${newestBeyond})`, String(this.#keepBytes));
	}
}
