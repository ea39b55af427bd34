// @ts-check
// Tests that events leave a node that is silent or has no leader, and stay at one that is slow.

/** @import { Test } from "./fake.js" */

import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { test } from "node:test";
import { Client } from "exonode";
import { json, range, serve } from "./fake.js";

/** @type {typeof import("../../js/src/leaving.js")} The package doesn't export this module. */
const { destination, NodeState, probeEvery } = await import(new URL("leaving.js", import.meta.resolve("exonode")).href);

class FakeNode extends EventEmitter {
	frozen = false;
	/** @type {string | undefined} */
	leader = "true";
	/** It answers events only after this many further probes. */
	holds = 0;
	events = 0;
	/** @type {import("node:http").IncomingHttpHeaders[]} */
	probes = [];

	/** @type {import("./fake.js").Handler} */
	handler = async (response, { url, headers }, body) => {
		if (url === "/livez") {
			this.probes.push(headers);
			if (this.frozen) return;
			response.writeHead(200, this.leader ? { "exonode-has-leader": this.leader } : {}).end("ok\n");
			this.holds--;
			this.emit("probe");
			return;
		}
		this.events++;
		this.emit("event");
		if (this.frozen) return;
		while (this.holds > 0) await once(this, "probe");
		json(response, 200, { results: JSON.parse(body).map(() => ({ sequence: 7, hash: "ab", time: "2026-01-02T03:04:05Z" })) });
	};
}

/** Returns a client that has written to the first of three nodes. @param {Test} t */
async function cluster(t) {
	const [first, second, third] = [new FakeNode(), new FakeNode(), new FakeNode()];
	const nodes = [first, second, third];
	const addr = await Promise.all(nodes.map((node) => serve(t, node.handler, undefined, { probes: true })));
	const log = new Client({ addr, token: "exo_secret", timeoutMs: 120_000 });
	await log.submit("a.b", 0);
	return { log, nodes, first, second, third, events: () => nodes.map((node) => node.events) };
}

test("events leave frozen nodes", async (t) => {
	const { log, first, second, third, events } = await cluster(t);
	first.frozen = true;
	second.frozen = true;
	await log.submit("a.b", 1);
	await log.submit("a.b", 2);
	assert.deepEqual(events(), [2, 0, 2]);
	assert.equal(third.probes[0]?.authorization, undefined);
});

test("events leave a node without a leader", async (t) => {
	const { log, first, second, events } = await cluster(t);
	Object.assign(first, { leader: "false", holds: Infinity });
	second.leader = undefined;
	await log.submit("a.b", 1);
	assert.deepEqual(events(), [2, 0, 1]);
});

test("without the rule, they wait", async (t) => {
	const { log, first, events } = await cluster(t);
	t.mock.method(NodeState.prototype, "answer", () => undefined);
	Object.assign(first, { leader: "false", holds: 8 });
	await log.submit("a.b", 1);
	assert.deepEqual(events(), [2, 0, 0]);
});

test("events stay at a slow node, and share the probes", async (t) => {
	for (const leader of ["true", undefined]) {
		const { log, first, second, events } = await cluster(t);
		Object.assign(first, { leader, holds: 8 });
		await Promise.all(range(8).map((data) => log.submit("a.b", data)));
		assert.deepEqual(events(), [9, 0, 0]);
		assert.ok(second.probes.length < 16);
	}
});

test("events leave each node only once", async (t) => {
	const { log, nodes, first, events } = await cluster(t);
	for (const node of nodes) {
		node.on("event", () => {
			for (const other of nodes) other.leader = String(other !== node);
			node.holds = node !== first && first.events > 2 ? 0 : Infinity;
		});
	}
	const ack = log.submit("a.b", 1);
	while (first.events < 3) await once(first, "event");
	await log.submit("a.b", 2); // this one leaves, so the other has had time for that too
	first.holds = 0;
	first.emit("probe");
	await ack;
	assert.deepEqual(events(), [4, 2, 1]);
});

test("a client that was blocked blames no node", async (t) => {
	const { log, first, second, events } = await cluster(t);
	first.frozen = true;
	const ack = log.submit("a.b", 1);
	await once(second, "probe");
	const now = performance.now.bind(performance);
	t.mock.method(performance, "now", () => now() + 60_000);
	const advance = t.mock.method(NodeState.prototype, "advance");
	await ack;
	assert.ok(advance.mock.callCount() > 4);
	assert.equal(events()[0], 2);
});

/** Returns where requests go if their node has ignored its probe for some time, and another has answered. @param {number} waited */
function after(waited, { trip = 1, size = 100, rate = 0, other = 1, asked = 1200 }) {
	const [own, near] = [new NodeState(), new NodeState()];
	own.restart(0);
	own.noteBytes(rate, 1000);
	if (trip) own.noteTrip(trip);
	own.restart(1000);
	own.unanswered = 1200;
	own.advance(waited, size);
	near.last = { asked, took: other, leader: 1 };
	return destination([own, near], own)?.to;
}

test("how long a probe may take", () => {
	const cases = [
		{ name: "on a LAN", limit: 154 },
		{ name: "80 ms away", limit: 470, trip: 80 },
		{ name: "300 ms away", limit: 1350, trip: 300 },
		{ name: "at an unknown distance", limit: 1350, trip: 0 },
		{ name: "if the other is slow too", limit: 1050, other: 300 },
		{ name: "behind an upload", limit: 3000, size: 200_000 },
		{ name: "behind an upload on a fast link", limit: 200, size: 200_000, rate: 1_000_000 },
	];
	for (const { name, limit, ...known } of cases)
		assert.deepEqual([after(limit - 10, known), after(limit + 10, known)], [undefined, 1], name);
	assert.equal(after(5000, { asked: 1100 }), undefined, "an earlier answer proves nothing");
});

test("a lone node that names a leader attracts no events during an election", () => {
	const [own, ...others] = [new NodeState(), new NodeState(), new NodeState()];
	const nodes = [own, ...others];
	for (const [i, node] of nodes.entries()) node.last = { asked: 200, took: 1, leader: i === 1 ? 1 : -1 };
	own.advance(500, 100);
	assert.equal(destination(nodes, own), undefined);
	own.advance(500, 100);
	assert.equal(destination(nodes, own)?.to, 1);
});

test("probes become rare", () => {
	assert.deepEqual([0, 1000, 5000, 60_000].map(probeEvery), [100, 100, 500, 1000]);
});
