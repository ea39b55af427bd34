// @ts-check
// An application for the trials of test/kit/takeover: sender.js ADDRESSES KIND. It records an event for each number in its input.

import { createInterface } from "node:readline";
import pg from "pg";

/** @type {typeof import("exonode")} */
const { Client, PostgresOutbox } = await import(new URL("../../js/src/index.js", import.meta.url).href);

const [addr, kind] = process.argv.slice(2);
const ledger = new Client({ addr });
const pool = new pg.Pool();
const outbox = new PostgresOutbox(pool);
await outbox.create();
void ledger.keepDraining(outbox);

for await (const line of createInterface({ input: process.stdin })) {
	await outbox.add(pool, ledger.prepare(String(kind), { n: Number(line) }), { autocommit: true });
	console.log(line);
}
