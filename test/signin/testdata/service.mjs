// Submits an event for each ID on standard input, and fails unless one watch delivers them all, in order.

import assert from "node:assert/strict";
import { createInterface } from "node:readline";
import { Client } from "../../../js/src/index.js";

const ledger = new Client({ source: "javascript" });
const watch = await ledger.watch({ source: "javascript" });

async function watched() {
	const ids = [];
	for await (const entry of watch) {
		ids.push(entry.id);
		if (entry.id === "last") break;
	}
	return ids;
}

const seen = watched();
const sent = [];
for await (const id of createInterface({ input: process.stdin })) {
	await ledger.submit("app.tick", {}, { id });
	sent.push(id);
}
assert.deepEqual(await seen, sent);
