// @ts-check
// An application with an outbox: sender.js ADDRESSES KIND. test/senders/doc.go describes its input and output.

import { createInterface } from "node:readline";
import pg from "pg";

/** @type {typeof import("exonode")} */
const { Client, PostgresOutbox } = await import(new URL("../../js/src/index.js", import.meta.url).href);

/** @param {string | undefined} connectionString  Without it, the variables PGHOST and so on apply. */
function connect(connectionString) {
	const pool = new pg.Pool({ connectionString, max: 1 }); // so a silent connection must give up its place
	return pool.on("error", () => {}).on("connect", (db) => db.on("error", () => {})); // the next query fails too
}

const [addr, usualKind] = process.argv.slice(2);
const ledger = new Client({ addr });
const pool = connect(process.env.TEST_DATABASE_URL);
const outbox = new PostgresOutbox(pool);
await outbox.create();
void ledger.keepDraining(new PostgresOutbox(connect(process.env.DRAIN_DATABASE_URL)));

/** @param {{numbers?: number[], kind?: string, causes?: number[], bare?: boolean, retry?: boolean}} request */
async function handle({ numbers = [], kind = String(usualKind), causes, bare, retry }) {
	const events = numbers.map((n) => ledger.prepare(kind, { n }, { causes }));
	if (retry) await ledger.drain(outbox, { retryRefused: true });
	else if (bare) await outbox.add(pool, String(events[0]));
	else await addInTransaction(events);
}

/** @param {string[]} events */
async function addInTransaction(events) {
	const db = await pool.connect();
	try {
		await db.query("BEGIN");
		for (const event of events) await outbox.add(db, event);
		await db.query("COMMIT");
	} catch (error) {
		db.release(true);
		throw error;
	}
	db.release();
}

for await (const line of createInterface({ input: process.stdin })) {
	const request = JSON.parse(line);
	try {
		await handle(typeof request === "number" ? { numbers: [request] } : request);
		console.log(line);
	} catch (error) {
		console.log(`error: ${JSON.stringify(String(error))}`);
	}
}
process.exit();
