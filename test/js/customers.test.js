// @ts-check
// Tests that a busy workspace holds up no other, with a real node that has a rate, and the PostgreSQL that run.sh starts.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { PostgresOutbox } from "exonode";
import { startLedger } from "exonode/testing";
import pg from "pg";
import { range, take, temporary } from "./fake.js";

assert.ok(process.env.TEST_DATABASE_URL, "run .ci/nightly js");
const pool = new pg.Pool({ connectionString: process.env.TEST_DATABASE_URL, allowExitOnIdle: true });

/** @param {import("./fake.js").Test} t @param {number} rate */
async function startWithRate(t, rate) {
	const binary = join(temporary(t), "exonode");
	writeFileSync(binary, `#!/bin/sh\nEXONODE_WORKSPACE_RATE=${rate} exec "${process.env.EXONODE_BINARY}" "$@"\n`, { mode: 0o700 });
	const node = await startLedger({ binary });
	t.after(() => node.stop());
	return node.client();
}

/** @param {import("exonode").Client} log @param {string} table @param {Record<string, number>} counts */
async function fill(log, table, counts, padding = "") {
	const outbox = new PostgresOutbox(pool, { table });
	await outbox.create();
	for (const [workspace, count] of Object.entries(counts)) {
		// The payload has a member of the same name.
		const events = range(count).map((n) => log.prepare("doc.edit", { n, workspace: `w${n}`, padding }, { workspace }));
		await pool.query(`INSERT INTO ${table} (event) SELECT unnest($1::text[])`, [events]);
	}
	return outbox;
}

/** @param {import("exonode").Client} log @param {string} workspace */
async function numbers(log, workspace) {
	return (await take(log.list({ workspace }))).map((entry) => Object(entry.data).n);
}

test("workspaces take turns in an outbox, and keep their order", async (t) => {
	const log = await startWithRate(t, 0);
	await log.drain(await fill(log, "turns", { a: 700, b: 700, quiet: 2 }));
	const first = await take(log.list({ kind: "doc.edit" }), 500);
	assert.equal(first.filter((entry) => entry.workspace === "quiet").length, 2);
	assert.deepEqual(await numbers(log, "a"), range(700));
	assert.deepEqual(await numbers(log, "b"), range(700));
});

test("an outbox drains although taking turns exceeds the database's time limit", async (t) => {
	const log = await startWithRate(t, 0);
	await fill(log, "slow", { a: 3 });
	/** @type {import("exonode").Queryable["query"]} */
	const query = (text, values) => (text.includes("row_number") ? Promise.reject(new Error("timeout")) : pool.query(text, values));
	assert.equal((await log.drain(new PostgresOutbox({ query }, { table: "slow" }))).delivered, 3);
});

for (const fair of [true, false]) {
	const count = fair ? 700 : 400; // with 700, the quiet row is beyond the first read of the oldest rows
	test(`above its rate, a workspace's rows wait in order, in an outbox that ${fair ? "leaves them out" : "returns them"}`, async (t) => {
		const log = await startWithRate(t, 100);
		const outbox = await fill(log, `rate_${fair}`, { busy: count, quiet: 1 }, "x".repeat(5000)); // too much for one request
		const due = outbox.due.bind(outbox);
		if (!fair) outbox.due = (limit) => due(limit);
		assert.deepEqual(await log.drain(outbox), { delivered: count + 1, postponed: [] });
		assert.deepEqual(await numbers(log, "busy"), range(count));
		assert.equal((await take(log.list({ kind: "doc.edit" }))).at(-1)?.workspace, "busy");
	});
}

test("calls above the rate hold up no other workspace's call", async (t) => {
	const log = await startWithRate(t, 1);
	const stop = new AbortController();
	let ended = 0;
	const calls = range(200).map((n) => log.submit("doc.edit", n, { workspace: "busy", signal: stop.signal }).finally(() => ended++));
	const all = Promise.allSettled(calls);
	for (const n of range(5)) await log.submit("doc.edit", n, { workspace: `quiet${n}` });
	assert.ok(ended < 100, `${ended} calls have ended`);
	stop.abort();
	await all;
});
