// @ts-check
// Tests the outbox with a real node, and the PostgreSQL that run.sh starts.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { PostgresOutbox } from "exonode";
import { startLedger } from "exonode/testing";
import pg from "pg";
import { range, take } from "./fake.js";

assert.ok(process.env.TEST_DATABASE_URL, "run .ci/nightly js");
const pool = new pg.Pool({ connectionString: process.env.TEST_DATABASE_URL, allowExitOnIdle: true });
const node = await startLedger({ kinds: ["doc.*"] });
after(() => node.stop());

/** @param {string} name */
async function setUp(name, events = 0) {
	const outbox = new PostgresOutbox(pool, { table: `public.${name}` });
	await Promise.all(range(5).map(() => outbox.create()));
	const log = node.client({ workspace: name });
	for (const n of range(events)) await outbox.add(pool, log.prepare("doc.edit", n), { autocommit: true });
	return { outbox, log, recorded: async () => (await take(log.list())).map((entry) => entry.data) };
}

test("only committed events are delivered, however late they commit", async () => {
	const { outbox, log, recorded } = await setUp("commits");
	const db = await pool.connect();
	for (const end of ["ROLLBACK", "COMMIT"]) {
		await db.query("BEGIN");
		await outbox.add(db, log.prepare("doc.edit", end));
		await outbox.add(pool, log.prepare("doc.edit", "other\0"), { autocommit: true });
		await log.drain(outbox);
		await db.query(end);
	}
	db.release();
	await log.drain(outbox);
	assert.deepEqual(await recorded(), ["other\0", "other\0", "COMMIT"]);
});

test("several drains record each event once", async () => {
	const { outbox, recorded } = await setUp("several", 1100);
	await Promise.all(range(3).map(() => node.client().drain(outbox)));
	assert.deepEqual(await recorded(), range(1100));
	assert.deepEqual(await outbox.backlog(), { waiting: 0, refused: 0, oldestMs: 0 });
});

test("refused events stay, hold up no others, and are delivered later", async () => {
	const { outbox, log } = await setUp("refused");
	for (const n of range(600)) await outbox.add(pool, log.prepare("late.kind", n), { autocommit: true });
	await outbox.add(pool, "{broken", { autocommit: true });
	await outbox.add(pool, log.prepare("doc.edit", 1), { autocommit: true });
	const { delivered, postponed } = await log.drain(outbox);
	assert.deepEqual([delivered, postponed.length, postponed[0]?.code], [1, 601, "unknown_kind"]);
	await node.run("catalog", "register", "late.kind");
	await pool.query("UPDATE refused SET retry_at = retry_at - interval '1 minute'");
	assert.equal((await log.drain(outbox)).delivered, 600);
	assert.equal((await outbox.backlog()).refused, 1);
});

test("a retry offers each refused row once, and finds it a free ID", async () => {
	const { outbox, log } = await setUp("retries");
	await log.submitMany(["taken", "taken.again-1"].map((id) => ({ kind: "doc.open", data: 0, id })));
	const events = range(600).map((n) => log.prepare("never.known", n, { id: String(n) })); // more than one read
	await pool.query("INSERT INTO retries (event) SELECT unnest($1::text[])", [events]);
	await outbox.add(pool, log.prepare("doc.edit", 1, { id: "taken" }), { autocommit: true });
	assert.equal((await log.drain(outbox)).postponed.length, 601);
	await outbox.add(pool, log.prepare("doc.edit", 2, { id: "new" }), { autocommit: true });
	const { delivered, postponed } = await log.drain(outbox, { retryRefused: true });
	const ids = (/** @type {{id?: string | undefined}[]} */ list) => list.map(({ id }) => id);
	assert.deepEqual(ids(postponed), range(600).map(String));
	assert.deepEqual([delivered, ids(await take(log.list({ kind: "doc.edit" })))], [2, ["taken.again-2", "new"]]);
});

test("refused events that are always due starve neither new events nor each other", async () => {
	const { outbox } = await setUp("starved", 6);
	await pool.query("UPDATE starved SET retry_at = now() - id * interval '1 second' WHERE id <= 4");
	const due = async (/** @type {number} */ limit) => (await outbox.due(limit)).map((row) => JSON.parse(row.event).data);
	assert.deepEqual(await due(2), [4, 5]);
	assert.deepEqual(await due(4), [2, 3, 4, 5]);
});

test("a refused token postpones nothing", async () => {
	const { outbox, log } = await setUp("tokens", 2);
	await assert.rejects(node.client({ token: "exo_old" }).drain(outbox), { name: "Unauthorized" });
	assert.equal((await log.drain(outbox)).delivered, 2);
});

test("an event that was erased before its row was removed counts as delivered", async (t) => {
	const { outbox, log, recorded } = await setUp("erased", 1);
	t.mock.method(outbox, "remove", async () => {}, { times: 1 });
	await assert.rejects(log.drain(outbox), /just removed/);
	await node.run("redact", "--workspace=erased", "--reason=test", "--yes");
	assert.deepEqual(await log.drain(outbox), { delivered: 1, postponed: [] });
	assert.deepEqual(await recorded(), [undefined]);
});

test("keepDraining outlasts failures of the database", async (t) => {
	const { outbox, log, recorded } = await setUp("failing", 3);
	const stop = new AbortController();
	const fail = () => Promise.reject(new Error("the database is down"));
	t.mock.method(outbox, "due", fail, { times: 2 });
	t.mock.method(outbox, "remove", async () => stop.abort()).mock.mockImplementationOnce(fail);
	const onError = t.mock.fn();
	await log.keepDraining(outbox, { signal: stop.signal, intervalMs: 1, onError });
	assert.equal(onError.mock.callCount(), 3);
	assert.deepEqual(await recorded(), range(3));
});
