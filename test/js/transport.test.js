// @ts-check
// Tests failures between the client and a real node, and the settings.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import dns from "node:dns";
import { once } from "node:events";
import fs, { readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:https";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import { after, test } from "node:test";
import { inspect } from "node:util";
import { startLedger } from "exonode/testing";
import { json, proxy, range, relay, serve, take, temporary } from "./fake.js";

const node = await startLedger({ kinds: ["doc.*"] });
after(() => node.stop());
const token = readFileSync(String(node.env.EXONODE_TOKEN_FILE), "utf8").trim();
const pass = proxy(node.addr);
const delayed = { "content-type": "application/vnd.exonode.delayed" };

/** @type {Record<string, import("./fake.js").Handler>} What the client gets after the node has recorded its event. */
const losses = {
	reset: (response) => response.destroy(),
	silence: () => {},
	gateway: (response) => json(response, 502, { code: "BadGateway", message: "no upstream" }),
	half: (response) => response.writeHead(200, { "content-type": "application/json" }).end('{"results":['),
	signs: (response) => response.writeHead(200, delayed).end("\n\n"),
	unknown: (response) => json(response, 503, { results: [{ error: { code: "unknown_outcome", message: "" } }] }),
	website: (response) => response.end("<html>"),
	empty: (response) => json(response, 200, { results: [{}] }),
};
for (const [workspace, lose] of Object.entries(losses)) {
	test(`an event whose answer is lost is recorded once: ${workspace}`, async (t) => {
		const lossy = await serve(t, async (response, request, body) => {
			await relay(node.addr, request, body);
			lose(response, request, body);
		});
		const log = node.client({ addr: [lossy, node.addr], workspace });
		assert.equal((await log.submit("doc.edit", 1)).duplicate, true);
		assert.equal(await log.count(), 1);
	});
}

test("a call ends at its time limit, or when it is aborted", async (t) => {
	const silent = node.client({ addr: await serve(t, () => {}) });
	await assert.rejects(silent.submit("doc.edit", 1, { timeoutMs: 20 }), { name: "Unavailable", id: /^[\da-f-]{36}$/ });
	await assert.rejects(node.client({ token: () => new Promise(() => {}), timeoutMs: 20 }).count(), { name: "Unavailable" });
	const stop = new AbortController();
	const log = node.client({ addr: await serve(t, () => stop.abort(new Error("enough"))) });
	const { signal } = stop;
	const calls = [log.watch({ signal }), log.extract({ signal }), ...range(100).map(() => log.submit("doc.edit", 1, { signal }))];
	await Promise.all(calls.map((call) => assert.rejects(call, /enough/)));
});

test("a burst of events shares connections", async (t) => {
	const sockets = new Set();
	const addr = await serve(t, (response, request, body) => pass(response, request, body) && sockets.add(request.socket));
	const log = node.client({ addr, workspace: "burst" });
	await Promise.all(range(500).map((n) => log.submit("doc.edit", n)));
	assert.equal(await log.count(), 500);
	assert.ok(sockets.size <= 128, `${sockets.size} connections`);
});

test("a relay without a cluster queues events", async (t) => {
	t.after(() => agent.kill("SIGKILL") && once(agent, "exit"));
	const directory = temporary(t);
	const addr = `unix:${directory}/socket`;
	const down = await serve(t, (response) => response.destroy());
	const agent = spawn(
		String(process.env.EXONODE_BINARY),
		["relay", "--addr", down, "--data-dir", `${directory}/queue`, "--listen", addr, "--wait=10ms"],
		{ stdio: "ignore" },
	);
	const log = node.client({ addr });
	await assert.rejects(log.submit("doc.edit", 1), { name: "Queued" });
	const rows = [{ key: 1, event: log.prepare("doc.edit", 2) }];
	const outbox = { due: async () => [...rows], remove: async () => rows.pop(), postpone: async () => assert.fail() };
	assert.equal((await log.drain(outbox)).delivered, 1);
});

test("a redirect is not followed", async (t) => {
	const addr = await serve(t, (response, request) => response.writeHead(307, { location: `http://${node.addr}${request.url}` }).end());
	await assert.rejects(node.client({ addr }).count(), /no address leads to a node.*redirects/);
});

test("batches shrink to a proxy's limit", async (t) => {
	const addr = await serve(t, (response, request, body) =>
		body.length > 1000 ? response.writeHead(413).end() : pass(response, request, body),
	);
	assert.equal((await node.client({ addr }).submitMany(range(30).map(() => ({ kind: "doc.edit" })))).length, 30);
});

test("an answer after signs of life has its own status", async (t) => {
	const addr = await serve(t, async (response, request, body) => {
		const answer = await relay(node.addr, request, body);
		const head = { status: answer.status, header: { "Content-Type": [answer.headers["content-type"]] } };
		response.writeHead(200, delayed).end(`\n\n${JSON.stringify(head)}\n${answer.body}`);
	});
	await assert.rejects(node.client({ addr }).get(1e9), { name: "NotFound" });
	assert.match(await node.client({ addr, workspace: "none" }).extract(), /^{"format"/);
});

test("an extract that is cut off is fetched again, or ends its stream with an error", async (t) => {
	const cutting = await serve(t, async (response, request, body) => {
		const answer = await relay(node.addr, request, body);
		response.writeHead(200, answer.headers).end(answer.body.slice(0, -10));
	});
	const options = { addr: [cutting, node.addr], workspace: "none" };
	assert.match(await node.client(options).extract(), /^{"format".*\n({"(sequence|genesis|step)".*\n)*{"size".*}\n$/);
	await assert.rejects(take(node.client(options).streamExtract()), /before the end/);
});

test("a long search continues after empty pages and partial counts", async (t) => {
	const { sequence } = await node.client().submit("doc.edit", 1);
	const { raw } = await node.client().get(sequence);
	const answers = new Map(
		Object.entries({
			"/v1/entries?limit=1": { entries: [], next_page_token: "a", undecided: 1 },
			"/v1/entries?limit=1&page_token=a": { entries: [raw], undecided: 2 },
			"/v1/histogram?": { buckets: [{ count: 2 }], from: 9, complete: false },
			"/v1/histogram?to=9": { buckets: [{ count: 3 }], from: 0, complete: true },
		}),
	);
	const log = node.client({ addr: await serve(t, (response, request) => json(response, 200, answers.get(String(request.url)))) });
	const page = await log.page({ limit: 1 });
	assert.deepEqual([page.entries.length, page.undecided, await log.count()], [1, 3, 5]);
});

test("a watch polls behind a proxy that holds answers", async (t) => {
	const log = node.client({ addr: await serve(t, pass), workspace: "polled" });
	const watch = await log.watch();
	await log.submit("doc.edit", 0);
	let next = 0;
	for await (const entry of watch) {
		assert.equal(entry.data, next++);
		if (next === 2) break;
		await log.submit("doc.edit", next);
	}
});

test("a change of history is reported once", async (t) => {
	const epochs = [1, 1, 2, 2];
	const addr = await serve(t, (response) =>
		json(response, 200, { results: [{ sequence: 1 }] }, { "exonode-history": `c/${epochs.shift()}` }),
	);
	const onHistoryChange = t.mock.fn();
	const log = node.client({ addr, onHistoryChange });
	for (const n of range(4)) await log.submit("doc.edit", n);
	assert.deepEqual(
		onHistoryChange.mock.calls.flatMap((call) => call.arguments),
		[{ previous: "c/1", current: "c/2", address: addr }],
	);
});

test("a replaced token file is read, however it was saved", async (t) => {
	const tokenFile = join(temporary(t), "token");
	for (const content of [`export EXONODE_TOKEN="${token}"\r\n`, JSON.stringify({ token }), Buffer.from(`\ufeff${token}`, "utf16le")]) {
		writeFileSync(tokenFile, "exo_old");
		const log = node.client({ tokenFile });
		await assert.rejects(log.trust(), { name: "Unauthorized", reason: "credential_unknown" });
		writeFileSync(tokenFile, content);
		await log.count();
		assert.ok(!inspect(log, { showHidden: true, depth: 9 }).includes(token));
	}
});

test("an event whose token expires on the way to the leader is sent again", async (t) => {
	const tokenFile = join(temporary(t), "token");
	writeFileSync(tokenFile, "exo_old");
	const expired = { results: [{ error: { code: "unauthorized", reason: "credential_expired", message: "" } }] };
	const answers = [expired, { results: [{ sequence: 7 }] }, expired];
	const addr = await serve(t, (response) => {
		writeFileSync(tokenFile, token);
		json(response, 200, answers.shift());
	});
	const log = node.client({ addr, tokenFile });
	assert.equal((await log.submit("doc.edit", 1)).sequence, 7);
	await assert.rejects(log.submit("doc.edit", 2, { id: "late" }), { name: "Unauthorized", reason: "credential_expired", id: "late" });
});

test("a missing or empty token file keeps the token, and a refusal repeats a failed read", async (t) => {
	const tokenFile = join(temporary(t), "token");
	writeFileSync(tokenFile, token);
	const log = node.client({ tokenFile });
	rmSync(tokenFile);
	await log.count();
	writeFileSync(tokenFile, "");
	await log.count();

	writeFileSync(tokenFile, "exo_old");
	await assert.rejects(log.count(), { reason: "credential_unknown" });
	writeFileSync(tokenFile, token);
	const read = t.mock.method(fs, "readFileSync");
	read.mock.mockImplementationOnce(() => assert.fail("too many open files"));
	syncBuiltinESMExports();
	await log.count().finally(() => {
		read.mock.restore();
		syncBuiltinESMExports();
	});
	assert.equal(read.mock.callCount(), 2);
});

test("TLS trusts only the given authority, and presents the client's certificate", async (t) => {
	const directory = temporary(t);
	const [key, cert] = [join(directory, "key"), join(directory, "cert")];
	const request = "req -x509 -newkey ed25519 -nodes -subj /CN=test -addext subjectAltName=IP:127.0.0.1".split(" ");
	const issue = () => execFileSync("openssl", [...request, "-keyout", key, "-out", cert], { stdio: "ignore" });
	issue();
	const pem = readFileSync(cert);
	const addr = await serve(t, pass, createServer({ key: readFileSync(key), cert: pem, ca: pem, requestCert: true }));
	const own = { addr, clientCert: pem, clientKey: readFileSync(key) };
	for (const tlsCa of [pem, String(pem).replaceAll("\n", "\\n")]) await node.client({ ...own, tlsCa }).count();
	await assert.rejects(node.client(own).count(), /not trusted/);
	const following = node.client({ ...own, tlsCa: cert });
	await following.count();
	issue();
	await assert.rejects(following.count(), /not trusted/);
});

test("a wrong setting is named, without its secret", () => {
	const addresses = ["", "node1", "http://node1/v1", "ftp://node1:1", "node1:99999", `http://ci:${token}@node1`].map((addr) => ({ addr }));
	const others = [
		{ tokenFile: token },
		{ token: `${token} x` },
		{ tlsCa: "-----BEGIN" },
		{ clientCert: "a" },
		{ env: { EXONODE_TIMEOUT: "30" } },
	];
	for (const options of [...addresses, ...others]) {
		assert.throws(
			() => node.client(options),
			(error) => Object(error).name === "SettingsError" && !inspect(error).includes(token),
		);
	}
});

test("an error says that nothing was written only if no attempt can have written", async (t) => {
	const refusal = { code: "no_leader", message: "no leader; the event was not written", retry_after_millis: 60_000 };
	const leaderless = await serve(t, (response) => json(response, 503, refusal));
	const lossy = await serve(t, (response) => response.destroy());
	const submit = (/** @type {string[]} */ addr) => node.client({ addr }).submit("doc.edit", 1, { timeoutMs: 3000 });
	await Promise.all([
		assert.rejects(submit([leaderless]), { code: "no_leader", message: /not written/ }),
		assert.rejects(submit([lossy, leaderless]), { code: "unknown_outcome", message: /^(?!.*not written).*may have recorded/ }),
	]);
});

test("a proxy's Retry-After holds for all calls, and only for its address", async (t) => {
	for (const header of ["60", new Date(Date.now() + 3600_000).toUTCString()]) {
		let requests = 0;
		const busy = await serve(t, (response) => json(response, 429, { requests: ++requests }, { "retry-after": header }));
		const log = node.client({ addr: busy });
		await assert.rejects(log.submit("doc.edit", 1, { timeoutMs: 1500 }), /429/);
		await assert.rejects(log.count({ timeoutMs: 200 }), /429/);
		assert.equal(requests, 1);
		assert.equal((await node.client({ addr: [busy, node.addr] }).submit("doc.edit", 1)).duplicate, false);
	}
});

test("a client starts without its token file, and requests wait for it", async (t) => {
	const tokenFile = join(temporary(t), "token");
	const warned = once(process, "warning");
	const log = node.client({ tokenFile });
	assert.match(String(await warned), /token file .* is missing/);
	assert.match(log.prepare("doc.edit", 1), /doc\.edit/);
	await assert.rejects(log.submit("doc.edit", 1, { timeoutMs: 200 }), { name: "Unavailable", message: /is missing or empty$/ });
	const submitting = log.submit("doc.edit", 1);
	writeFileSync(tokenFile, token);
	assert.equal((await submitting).duplicate, false);
});

/**
 * Gives the name ledger.test one loopback address per handler, and returns it with their common port.
 * @param {import("./fake.js").Test} t @param {import("./fake.js").Handler[]} handlers
 */
async function serveName(t, ...handlers) {
	const found = handlers.map((_, i) => ({ address: `127.0.0.${11 + i}`, family: 4 }));
	let port = 0;
	for (const [i, handler] of handlers.entries()) {
		const addr = await serve(t, handler, undefined, { host: `127.0.0.${11 + i}`, port });
		port = Number(addr.split(":")[1]);
	}
	const lookup = dns.lookup;
	/** @param {string} name @param {dns.LookupAllOptions} options @param {(error: Error | null, found: dns.LookupAddress[]) => void} done */
	const resolve = (name, options, done) => (name === "ledger.test" ? setImmediate(done, null, found) : lookup(name, options, done));
	t.mock.method(dns, "lookup", resolve);
	return `ledger.test:${port}`;
}

/** @type {Record<string, import("./fake.js").Handler>} */
const faults = {
	hangs: () => {},
	"has no leader": (response) => json(response, 503, { code: "no_leader", message: "no leader" }),
	"is no node": (response) => response.end("<html>"),
};
for (const [fault, handler] of Object.entries(faults)) {
	test(`a client leaves the first address of a name for good if it ${fault}`, async (t) => {
		const faulty = t.mock.fn(handler);
		const log = node.client({ addr: await serveName(t, faulty, pass) });
		await log.submit("doc.edit", 0);
		await Promise.all(range(5).map((n) => log.submit("doc.edit", n)));
		assert.equal(faulty.mock.callCount(), 1);
	});
}

test("an error says that a name has several addresses, and the client returns to one that has failed", async (t) => {
	let down = true;
	/** @type {import("./fake.js").Handler} */
	const reset = (response) => response.destroy();
	const log = node.client({ addr: await serveName(t, (...request) => (down ? reset : pass)(...request), reset, reset) });
	await assert.rejects(log.count({ timeoutMs: 1000 }), /ledger\.test:\d+ \(3 addresses\)/);
	down = false;
	assert.equal((await log.submit("doc.edit", 1)).duplicate, false);
});
