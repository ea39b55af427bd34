// @ts-check
// Tests the outbox with databases as people have them: with tenants, roles, other encodings, and adapters that never answer.

import assert from "node:assert/strict";
import { syncBuiltinESMExports } from "node:module";
import { after, test } from "node:test";
import { PostgresOutbox } from "exonode";
import { startLedger } from "exonode/testing";
import pg from "pg";
import { take } from "./fake.js";

assert.ok(process.env.TEST_DATABASE_URL, "run .ci/nightly js");
const host = String(new URL(process.env.TEST_DATABASE_URL).searchParams.get("host"));
/** @param {pg.PoolConfig} settings */
const connect = (settings = {}) => new pg.Pool({ host, user: "postgres", database: "postgres", allowExitOnIdle: true, ...settings });
const pool = connect();
const node = await startLedger({ kinds: ["doc.*"] });
after(() => node.stop());
const autocommit = { autocommit: true };

/** @param {string} table @param {import("exonode").Queryable} db @param {import("exonode").PostgresOutboxOptions} options */
async function setUp(table, db = pool, options = {}) {
	const outbox = new PostgresOutbox(db, { table, ...options });
	await outbox.create();
	const log = node.client({ workspace: table });
	return { outbox, log, recorded: async () => (await take(log.list())).map((entry) => entry.data) };
}

/**
 * Returns the first error that keepDraining reports.
 * @param {import("exonode").Client} log @param {import("exonode").Outbox} outbox
 */
async function firstError(log, outbox) {
	const stop = new AbortController();
	await log.keepDraining(outbox, { signal: stop.signal, onError: (error) => stop.abort(error) });
	return String(stop.signal.reason);
}

test("add refuses a connection that would commit at once, with any driver", async (t) => {
	const { outbox, log, recorded } = await setUp("unguarded");
	const db = await pool.connect();
	t.after(() => db.release());
	/** @type {import("exonode").Queryable} */
	const adapter = { query: (text, values) => db.query(text, values) };
	for (const connection of [pool, db, adapter]) {
		await assert.rejects(outbox.add(connection, log.prepare("doc.edit", "refused")), { name: "TypeError", message: /autocommit/ });
	}
	for (const end of ["ROLLBACK", "COMMIT"]) {
		await db.query("BEGIN");
		for (const connection of [db, adapter]) await outbox.add(connection, log.prepare("doc.edit", end));
		await assert.rejects(outbox.add(pool, log.prepare("doc.edit", "refused")), /no open transaction/);
		await db.query(end);
	}
	await outbox.add(pool, log.prepare("doc.edit", "asked"), autocommit);
	await log.drain(outbox);
	assert.deepEqual(await recorded(), ["COMMIT", "COMMIT", "asked"]);
});

test("add needs only the right to insert an event", async (t) => {
	const { outbox, log, recorded } = await setUp("inserts");
	await pool.query("CREATE ROLE inserter LOGIN; GRANT INSERT (event) ON inserts TO inserter");
	const db = await connect({ user: "inserter" }).connect();
	t.after(() => db.release());
	await db.query("BEGIN");
	await outbox.add({ query: (text, values) => db.query(text, values) }, log.prepare("doc.edit", "é"));
	await db.query("COMMIT");
	await log.drain(outbox);
	assert.deepEqual(await recorded(), ["é"]);
});

test("row-level security that may hide events is reported, until the drainer sees all", async () => {
	const { outbox: owned, log, recorded } = await setUp("tenants");
	await pool.query(`CREATE ROLE drainers; CREATE ROLE shop LOGIN IN ROLE drainers; GRANT ALL ON tenants, tenants_kept TO shop;
		ALTER TABLE tenants ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON tenants USING (event LIKE '%visible%')`);
	for (const data of ["visible", "hidden"]) await owned.add(pool, log.prepare("doc.edit", data), autocommit);
	const shop = connect({ user: "shop" });
	const open = (options = {}) => new PostgresOutbox(shop, { table: "tenants", ...options });

	await assert.rejects(open().backlog(), { name: "SettingsError", message: /row-level security.*role shop/ });
	await assert.rejects(log.drain(open()), /row-level security/);
	assert.deepEqual(await recorded(), ["visible"]);
	assert.equal((await open({ allowHidden: true }).backlog()).waiting, 0);
	assert.equal((await owned.backlog()).waiting, 1);

	await pool.query("CREATE POLICY drain ON tenants TO drainers USING (true)");
	assert.equal((await open().backlog()).waiting, 1);
	await pool.query("CREATE POLICY narrow ON tenants AS RESTRICTIVE USING (id < 0)");
	await assert.rejects(open().backlog(), /row-level security/);
});

test("a tenant's table of the same name is reported, unless the name has a schema", async () => {
	const { outbox, log, recorded } = await setUp("schemas");
	await pool.query("CREATE SCHEMA acme");
	const tenant = connect({ options: "-c search_path=acme" });
	await tenant.query(outbox.schema);
	await outbox.add(tenant, log.prepare("doc.edit", "stray"), autocommit);
	await assert.rejects(outbox.backlog(), { name: "SettingsError", message: /schema acme/ });
	assert.match(await firstError(log, outbox), /schema acme/);

	const shared = new PostgresOutbox(pool, { table: "public.schemas" });
	await shared.add(tenant, log.prepare("doc.edit", "shared"), autocommit);
	assert.equal((await shared.backlog()).waiting, 1);
	await log.drain(shared);
	await log.drain(new PostgresOutbox(pool, { table: "acme.schemas" }));
	assert.deepEqual(await recorded(), ["shared", "stray"]);
});

for (const encoding of ["latin1", "sql_ascii", "euc_jp"]) {
	test(`a database in ${encoding} holds any event, and any refusal`, async () => {
		await pool.query(`CREATE DATABASE ${encoding} ENCODING '${encoding}' TEMPLATE template0`);
		const db = connect({ database: encoding });
		const { outbox, log, recorded } = await setUp(encoding, db);
		const text = "é€😀\\é";
		for (const data of [text, "other"]) await outbox.add(db, log.prepare("doc.edit", data, { id: text }), autocommit);
		const { delivered, postponed } = await log.drain(outbox);
		assert.deepEqual([delivered, postponed.map((error) => error.code)], [1, ["conflict"]]);
		assert.deepEqual(await recorded(), [text]);
		assert.equal((await outbox.backlog()).refused, 1);
	});
}

test("an adapter or a user's own outbox that never answers fails the call", async (t) => {
	const never = () => new Promise(() => {});
	await assert.rejects(new PostgresOutbox({ query: never }, { timeoutMs: 1 }).backlog(), { name: "Unavailable" });

	t.mock.timers.enable({ apis: ["setTimeout"] });
	syncBuiltinESMExports();
	t.after(() => {
		t.mock.timers.reset();
		syncBuiltinESMExports();
	});
	const due = () => {
		t.mock.timers.tick(30_000);
		return never();
	};
	await assert.rejects(node.client().drain({ due, remove: never, postpone: never }), /due has not answered/);
});
