// @ts-check
// A program for `exonode chaos test`. It records events in all three ways, and follows them from each node.

import assert from "node:assert/strict";
import { Client, PostgresOutbox } from "exonode";
import pg from "pg";
import { range } from "./fake.js";

const ledger = new Client({ workspace: "shop", timeoutMs: 120_000 });
const pool = new pg.Pool({ connectionString: process.env.TEST_DATABASE_URL, allowExitOnIdle: true });
const outbox = new PostgresOutbox(pool, { table: "lab" });
await outbox.create();

// The scenario starts with the first event, and lasts 34 seconds.
const signal = AbortSignal.timeout(36_000);
let orders = 0;

/** @param {() => Promise<unknown>} record */
async function repeat(record) {
	while (!signal.aborted) await record();
}

/** @param {import("exonode").Watch} watch */
async function follow(watch) {
	const seen = [];
	for await (const entry of watch) {
		if (entry.kind === "shop.close") break;
		seen.push(entry.data);
	}
	return seen;
}

const watches = await Promise.all(
	String(process.env.EXONODE_ADDR)
		.split(",")
		.map((first) => {
			return new Client({ workspace: "shop", addr: `${first},${process.env.EXONODE_ADDR}` }).watch();
		}),
);
const followed = watches.map(follow);
await Promise.all([
	repeat(() => ledger.submit("order.place", orders++)),
	repeat(() => ledger.submitMany(range(5).map(() => ({ kind: "order.place", data: orders++ })))),
	repeat(async () => {
		await outbox.add(pool, ledger.prepare("order.place", orders++), { autocommit: true });
		await ledger.drain(outbox);
	}),
	ledger.keepDraining(outbox, { signal }),
]);
await ledger.submit("shop.close", {});

const listed = (await ledger.list({ kind: "order.place" }).toArray()).map((entry) => Number(entry.data));
assert.deepEqual(
	[...listed].sort((a, b) => a - b),
	range(orders),
);
for (const seen of await Promise.all(followed)) assert.deepEqual(seen, listed);
console.log(`each of ${watches.length} watches got all ${orders} orders once, in order`);
