// @ts-check
// Tests complete extracts and erasable names with a real node.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Client } from "exonode";
import { startLedger } from "exonode/testing";
import { verifyExtract } from "exonode/verify";
import { range, serve } from "./fake.js";

test("an extract meets an expectation only if it proves it", async (t) => {
	const node = await startLedger();
	t.after(() => node.stop());
	const ledger = node.client();
	const trust = await ledger.trust();
	await ledger.submitMany(range(6).map((n) => ({ kind: "doc.edit", workspace: n % 2 ? "acme" : "globex" })));
	const acme = ledger.forWorkspace("acme");
	const expect = { workspace: "acme", complete: true };
	const extract = await acme.extract({ complete: true });
	const result = await verifyExtract(extract, trust, { expect });
	assert.deepEqual([result.entries, result.proven?.workspace], [3, "acme"]);

	const unmet = { name: "InvalidExtract", code: "expected" };
	await assert.rejects(verifyExtract(await acme.extract({ complete: false }), trust, { expect }), unmet);
	await assert.rejects(verifyExtract(extract, trust, { expect: { ...expect, workspace: "globex" } }), unmet);
	await assert.rejects(verifyExtract(extract, trust, { expect: { ...expect, to: new Date("2200-01-01") } }), unmet);
	for (const mistake of [undefined, { workspace: undefined }, { complet: true }]) {
		await assert.rejects(verifyExtract(extract, trust, Object({ expect: mistake })));
	}
	await verifyExtract(await acme.extract({ complete: true, previous: extract }), trust, { expect, previous: extract });
});

test("erasable names disappear with their payload", async (t) => {
	const node = await startLedger();
	t.after(() => node.stop());
	const { sequence } = await node.client().submit("doc.edit", 1, { actor: "ann", subject: "doc/1" });
	const read = async () => {
		const { actor, subject, data } = await node.client().get(sequence);
		return [actor, subject, data];
	};
	assert.deepEqual(await read(), ["ann", "doc/1", 1]);
	await node.run("redact", "--actor=ann", "--others=include", "--reason=test", "--yes");
	assert.deepEqual(await read(), [undefined, undefined, undefined]);
});

test("a check needs no precautions, and remembers the earlier ones", async (t) => {
	const node = await startLedger();
	t.after(() => node.stop());
	const acme = node.client({ workspace: "acme" });
	const trust = await acme.trust();
	const extracts = [];
	let memory;
	for (const entries of range(3)) {
		extracts.push(await acme.extract({ timeoutMs: 50_000 })); // less than a cluster's gap between tallies
		const result = await verifyExtract(extracts[entries] ?? "", trust, { memory });
		assert.equal(result.entries, entries);
		assert.match(result.summary.join(" "), entries ? /^The log of acme is genuine .* 1 new event/ : /It has 0 events/);
		memory = result.memory;
		await acme.submit("doc.edit", entries);
	}
	await assert.rejects(verifyExtract(extracts[1] ?? "", trust, { memory }), { code: "inconclusive", message: /pass expect\.to/ });
	const selection = await acme.extract({ kind: "doc.edit" });
	await assert.rejects(verifyExtract(selection, trust), { code: "inconclusive", message: /pass allowIncomplete/ });
	await assert.rejects(verifyExtract(selection, trust, { memory: "{" }), { code: "argument" });
});

test("a download ends with its timeout", async (t) => {
	const acme = new Client({ addr: await serve(t, () => {}), workspace: "acme", timeoutMs: 1 });
	await assert.rejects(acme.extract({ complete: true }), { name: "Unavailable", message: /after 1 ms/ });
});

test("an extract continues the previous one after an erasure, whatever its filter", async (t) => {
	const node = await startLedger({ erasableNames: true });
	t.after(() => node.stop());
	const ledger = node.client();
	const trust = await ledger.trust();
	const acme = ledger.forWorkspace("acme");
	await acme.submit("doc.edit", { title: "plan" }, { actor: "ann", subject: "doc/1" });
	const filters = [{ actor: "ann" }, { subject: "doc/1" }, { person: "ann" }, { text: "plan" }, { kind: "doc.edit" }];
	const before = await Promise.all(filters.map((filter) => acme.extract(filter)));
	await node.run("redact", "--workspace=acme", "--actor=ann", "--others=include", "--reason=test", "--yes");
	for (const [i, filter] of filters.entries()) {
		const previous = before[i];
		const result = await verifyExtract(await acme.extract({ ...filter, previous }), trust, { previous, allowIncomplete: true });
		assert.equal(result.previous?.kept, 1, JSON.stringify(filter));
	}
});
