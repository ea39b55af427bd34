// Uses a release's JavaScript client as an application would. It runs in a directory with trust.txt and that release's js/.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { pathToFileURL } from "node:url";

const { Client } = await import(pathToFileURL("js/src/index.js"));
const { verifyExtract, verifyReceipt } = await import(pathToFileURL("js/src/verify.js"));

const ledger = new Client({ source: "shop" });
const acme = ledger.forWorkspace("acme");
const ack = await acme.submit("order.place", { cents: 1250 }, { id: "javascript-1", actor: "user/7" });
assert.deepEqual((await acme.get(ack.sequence)).data, { cents: 1250 });

let next = 0;
for await (const entry of ledger.list()) {
	assert.equal(entry.sequence, next++);
	if (entry.sequence === ack.sequence) break;
}
assert.equal(next, ack.sequence + 1);

const trust = readFileSync("trust.txt", "utf8");
assert.equal((await verifyReceipt(await acme.receipt(ack.sequence), trust)).id, "javascript-1");
await verifyExtract(await acme.extract({ complete: true }), trust, { expect: { workspace: "acme", complete: true } });
