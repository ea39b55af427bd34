// @ts-check
// Tests each method with a real node.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect } from "node:net";
import { Readable } from "node:stream";
import { after, test } from "node:test";
import { gzipSync } from "node:zlib";
import { allWorkspaces, BatchError, Client, workspaceOf } from "exonode";
import { startLedger } from "exonode/testing";
import { verifyExtract, verifyReceipt } from "exonode/verify";
import { range, take } from "./fake.js";

const node = await startLedger({ kinds: ["doc.*", "session.create"] });
after(() => node.stop());
const ledger = node.client();
const trust = await ledger.trust();

test("an event comes back as it was sent, and is recorded once", async () => {
	const log = ledger.forWorkspace("once");
	const options = { id: 7, actor: "ann", subject: "doc/ü 1+1", time: new Date(1e12), causes: [1] };
	const title = 'a "12345678901234567890", \\ \0 \u2028 😀 \ud83d';
	const ack = await log.submit("doc.edit", { title, due: new Date(0), none: undefined, n: [1e21, 0.1 + 0.2] }, options);
	const again = await log.submit("doc.edit", { n: [1e21, 0.1 + 0.2], due: new Date(0), title }, options);
	assert.deepEqual(again, { ...ack, duplicate: true });
	const entry = await log.get(ack.sequence);
	assert.deepEqual(entry.data, { title, due: "1970-01-01T00:00:00.000Z", n: [1e21, 0.1 + 0.2] });
	assert.deepEqual([entry.id, entry.actor, entry.subject, entry.occurred, entry.causes], ["7", "ann", options.subject, options.time, [1]]);
	assert.equal(Object(entry.raw.extra).extensions.authtype, "app_user");
	await assert.rejects(log.submit("doc.edit", {}, options), { name: "Conflict", id: "7", sequence: ack.sequence });
	for (const data of [Buffer.from([255, 0]), Buffer.from("12"), "12", 0, false, undefined]) {
		const { sequence } = await log.submit("doc.edit", data);
		assert.deepEqual((await ledger.get(sequence)).data, data);
	}
});

test("another program's long numbers keep their digits", async () => {
	const data = '{"id":9007199254740993,"a":[1.50,1e400,0.1234567890123456789],"s":"\\\\","t":"\\":9007199254740993"}';
	await node.run("submit", "--workspace=numbers", "--kind=doc.edit", "--data", data);
	const [entry] = await ledger.list({ workspace: "numbers" }).toArray();
	assert.deepEqual(entry?.data, { id: "9007199254740993", a: [1.5, "1e400", "0.1234567890123456789"], s: "\\", t: '":9007199254740993' });
});

test("values that JSON would lose, and misspelt options, are refused", async () => {
	const cycle = { self: {} };
	cycle.self = cycle;
	for (const value of [NaN, 1n, new Map(), new Set(), new Error("x"), new Date(NaN), [undefined], () => {}, Promise.resolve(), cycle]) {
		assert.throws(() => ledger.prepare("doc.edit", { value }), { name: "EncodingError", message: /data\.value/ });
	}
	await assert.rejects(ledger.submit("doc.edit", {}, Object({ user: "ann" })), /unknown option "user"/);
	for (const filters of [{ time_from: "x" }, { actor: "" }, { actor: null }, { person: [] }, { stop: 0 }, { timeTo: new Date(NaN) }]) {
		assert.throws(() => ledger.list(Object(filters)), TypeError);
	}
	assert.throws(() => ledger.prepare("doc.edit", {}, Object({ time: "2026-01-02 10:00" })), /time must be/);
	await assert.rejects(ledger.extract({ actor: undefined }), /actor is undefined/);
});

test("many events are listed, paged and counted", async () => {
	const log = ledger.forWorkspace("many");
	await log.submitMany(range(2500).map((n) => ({ kind: "doc.edit", data: { n }, actor: n % 2, id: n })));
	assert.deepEqual(
		(await take(log.list())).map((entry) => Number(entry.id)),
		range(2500),
	);
	assert.equal((await log.list({ limit: 1001 }).toArray()).length, 1001);
	assert.equal(await log.count({ actor: 0 }), 1250);
	const filters = { where: "n < 5", reverse: true, limit: 3 };
	const first = await log.page(filters);
	const last = await log.page({ ...filters, after: first.next });
	assert.deepEqual(
		[...first.entries, ...last.entries].map((entry) => entry.id),
		["4", "3", "2", "1", "0"],
	);
	assert.equal(last.next, undefined);
	assert.equal((await log.page({ start: first.entries[0]?.sequence, actor: 1, limit: 1248 })).next, undefined);
	await log.submit("doc.edit", { n: "few" });
	assert.equal((await log.page(filters)).undecided, 1);
});

test("each event of a batch fails alone", async () => {
	const events = [{ kind: "doc.edit" }, { kind: "dco.edit" }, { kind: "doc.edit", data: "x".repeat(9e6) }, { kind: "session.create" }];
	const error = await ledger.submitMany(events).catch((error) => error);
	assert.ok(error instanceof BatchError);
	assert.deepEqual(
		error.results.map((result) => Object(result).code),
		[undefined, "unknown_kind", "too_large", undefined],
	);
});

test("no method of a limited client reaches another workspace", async () => {
	const other = ledger.forWorkspace("other");
	const { sequence } = await other.submit("doc.edit", "secret");
	await other.submit("doc.edit", "secret");
	await ledger.submit("doc.edit", "own", { workspace: "own" });
	const { next } = await other.page({ limit: 1 });
	const due = async () => [{ key: 1, event: other.prepare("doc.edit", "secret") }];
	const outbox = { due, remove: async () => assert.fail(), postpone: async () => assert.fail() };
	const env = { ...node.env, EXONODE_WORKSPACE: "own" };
	for (const own of [ledger.forWorkspace("own"), node.client({ workspace: "own" }), new Client({ env })]) {
		/** @type {Record<string, (options: {workspace?: string}) => Promise<unknown>>} */
		const calls = {
			submit: (options) => own.submit("doc.edit", "own", options),
			submitMany: (options) => own.submitMany([{ kind: "doc.edit", ...options }]),
			prepare: async (options) => own.prepare("doc.edit", "own", options),
			list: async (options) => take(own.list(options)),
			page: (options) => own.page({ ...options, reverse: true }),
			count: async (options) => assert.equal(await own.count({ ...options, text: "secret" }), 0),
			watch: async (options) => take(await own.watch({ ...options, start: sequence }), 1),
			extract: (options) => own.extract(options),
			streamExtract: (options) => take(own.streamExtract(options)),
		};
		for (const [name, call] of Object.entries(calls)) {
			assert.doesNotMatch(JSON.stringify([await call({})]), /secret|default/, name);
			await assert.rejects(call({ workspace: "other" }), { name: "Unauthorized" }, name);
			await assert.rejects(call(Object({ workspace: allWorkspaces })), Error, name);
			for (const workspace of [undefined, null, ""]) await assert.rejects(call(Object({ workspace })), TypeError, name);
		}
		await assert.rejects(own.get(sequence), { name: "NotFound" });
		await assert.rejects(own.get(1e9), { name: "NotFound" });
		await assert.rejects(own.receipt(sequence), { name: "NotFound" });
		await assert.rejects(own.drain(outbox), { name: "Unauthorized" });
		await assert.rejects(own.submit("doc.edit", 1, { attributes: { workspace: "other" } }), { name: "EncodingError" });
		assert.throws(() => own.forWorkspace("other"), { name: "Unauthorized" });
		assert.doesNotMatch(JSON.stringify(await own.page({ after: next }).catch(String)), /secret/);
		const rest = "get receipt drain keepDraining forWorkspace constructor workspace source trust close".split(" ");
		assert.deepEqual(Object.getOwnPropertyNames(Client.prototype).sort(), [...Object.keys(calls), ...rest].sort());
	}
	assert.throws(() => ledger.forWorkspace(Object({}).customer), TypeError);
	assert.throws(() => node.client({ workspace: undefined }), TypeError);
	assert.throws(() => ledger.list({ workspace: undefined }), TypeError);
});

test("a program can say all, and must if EXONODE_WORKSPACE is empty", async () => {
	const subject = "said/all";
	for (const workspace of ["first", "second"]) await ledger.submit("doc.edit", `of-${workspace}`, { workspace, subject });
	/** @type {Record<string, (log: Client, options: import("exonode").Filters) => Promise<number>>} */
	const searches = {
		list: async (log, options) => (await take(log.list(options))).length,
		page: async (log, options) => (await log.page(options)).entries.length,
		count: (log, options) => log.count(options),
		extract: async (log, options) => (await log.extract(options)).split('"doc.edit"').length - 1,
		streamExtract: async (log, options) => (await take(log.streamExtract(options))).join("").split('"doc.edit"').length - 1,
	};
	const env = { ...node.env, EXONODE_WORKSPACE: "first" };
	const blank = new Client({ env: { ...env, EXONODE_WORKSPACE: "" } });
	for (const [name, search] of Object.entries(searches)) {
		assert.equal(await search(new Client({ env }), { subject }), 1, name);
		assert.equal(await search(new Client({ env, workspace: allWorkspaces }), { subject }), 2, name);
		await assert.rejects(search(blank, { subject }), { name: "SettingsError", message: /EXONODE_WORKSPACE is empty/ }, name);
		assert.equal(await search(blank, { subject, workspace: allWorkspaces }), 2, name);
		assert.equal(await search(blank, { subject, workspace: "second" }), 1, name);
		assert.equal(await search(blank.forWorkspace("second"), { subject }), 1, name);
	}
	await assert.rejects(blank.watch(), { name: "SettingsError" });
	await assert.rejects(blank.submit("doc.edit", 1), { name: "SettingsError" });
	await assert.rejects(blank.submitMany([{ kind: "doc.edit" }]), { name: "SettingsError" });
	assert.throws(() => blank.prepare("doc.edit", 1), { name: "SettingsError" });
	assert.equal((await blank.get((await blank.submit("doc.edit", 1, { workspace: "second" })).sequence)).workspace, "second");
	await blank.forWorkspace("second").submit("doc.edit", 1);
	assert.throws(() => ledger.forWorkspace(Object(allWorkspaces).valueOf()), TypeError);
});

test("a configured workspace doesn't hide the entries of system in silence", async () => {
	const env = { ...node.env, EXONODE_WORKSPACE: "quiet" };
	for (const own of [new Client({ env }), node.client({ workspace: "quiet" })]) {
		for (const kind of ["chain.genesis", "governance.*", "cluster.leader", "cluster.*"]) {
			await assert.rejects(own.count({ kind }), /workspace: "system"/);
			await assert.rejects(own.extract({ kind }), /workspace: "system"/);
			assert.equal(await own.count({ kind, workspace: "quiet" }), 0);
			assert.equal(await ledger.forWorkspace("quiet").count({ kind }), 0);
		}
		await assert.rejects(own.count({ verdict: "deny" }), /workspace: "system"/);
		for (const kind of ["governance.call", "auth.attempt", "cluster.create"]) assert.equal(await own.count({ kind }), 0);
	}
	await assert.doesNotReject(new Client({ env, workspace: "system" }).count({ kind: "chain.genesis" }));
});

test("a filter that is null or empty selects nobody", () => {
	for (const name of ["subject", "actor", "person", "principal", "source", "idPrefix"]) {
		for (const value of [null, ""]) assert.throws(() => ledger.list({ [name]: value }), TypeError, name);
	}
});

test("each customer's ID gets a workspace of its own", async () => {
	const ids = ["aB", "ab", "a.b", "system", "auth0|1", "\u212a", "k", "A".repeat(32), 7];
	assert.equal(new Set(ids.map(workspaceOf)).size, ids.length);
	await ledger.submitMany(ids.map((id) => ({ kind: "doc.edit", workspace: workspaceOf(id) })));
	assert.throws(() => workspaceOf(Object({}).customer), TypeError);
});

test("a watch begins when it is opened, resumes, and ends", async () => {
	const log = ledger.forWorkspace("watched");
	await log.submit("doc.edit", "before");
	const watch = await log.watch();
	await log.submitMany(range(3).map((data) => ({ kind: "doc.edit", data })));
	assert.equal((await take(watch, 1))[0]?.data, 0);
	assert.equal((await take(await log.watch({ after: watch.position }), 1))[0]?.data, 1);
	assert.equal((await take(await log.watch({ start: 0 }), 1))[0]?.data, "before");
	const closed = await log.watch();
	setImmediate(() => closed.close());
	assert.deepEqual(await take(closed), []);
	const stop = new AbortController();
	const aborted = await log.watch({ signal: stop.signal });
	setImmediate(() => stop.abort(new Error("enough")));
	await assert.rejects(take(aborted), /enough/);
});

test("a watch continues with a new token when its own is revoked", async () => {
	let token = readFileSync(String(node.env.EXONODE_TOKEN_FILE), "utf8");
	const lasting = token;
	const file = `${node.env.EXONODE_TOKEN_FILE}.second`;
	await node.run("token", "issue", "ci", "--out", file);
	token = readFileSync(file, "utf8");
	const log = node.client({ workspace: "revoked", token: ({ refused }) => (refused ? lasting : token) });
	const watch = await log.watch();
	const doomed = await node.client({ workspace: "revoked", token }).watch();
	const { sequence } = await log.submit("doc.edit", 1);
	const { credential } = Object((await log.get(sequence)).raw.extra);
	await node.run("token", "revoke", credential.replace("token:", ""));
	await assert.rejects(take(doomed), { name: "Unauthorized" });
	await log.submit("doc.edit", 2);
	assert.deepEqual(
		(await take(watch, 2)).map((entry) => entry.data),
		[1, 2],
	);
});

test("receipts and extracts verify, unless they were changed", async () => {
	const log = ledger.forWorkspace("proven");
	const ack = await log.submit("doc.edit", { title: "Büdget" }, { actor: "ann" });
	const receipt = await log.receipt(ack.sequence);
	assert.equal((await verifyReceipt(receipt, new Blob([trust]))).id, ack.id);
	await assert.rejects(verifyReceipt(receipt.replace(/index \d+/, "index 1"), trust), { name: "InvalidReceipt" });
	const previous = await log.extract({ text: "büdget", steps: true });
	await assert.rejects(verifyExtract(previous.replace("Büdget", "Büdgit"), trust), { name: "InvalidExtract", code: "entry" });
	for (const none of [undefined, null, ""]) await assert.rejects(verifyExtract(previous, Object({ none }).none));

	await node.run("redact", "--workspace=proven", "--reason=test", "--yes");
	assert.equal((await log.get(ack.sequence)).redacted, true);
	const next = await take(log.streamExtract({ text: "büdget", previous: gzipSync(previous) }));
	assert.equal((await verifyExtract(next.join(""), trust, { previous, allowIncomplete: true })).new?.redacted, 1);
	assert.match(next[0] ?? "", /\+steps/);
	await assert.rejects(verifyExtract(next.join(""), trust, { previous, expect: { intact: true } }), { code: "expected" });
	await assert.rejects(log.extract({ previous }), /has the filter text/);
	await assert.rejects(log.extract({ previous: "log.jsonl" }), /not the content/);
});

test("a test's ledger ignores the developer's settings, and ends with a killed test", async () => {
	const program = `const node = await (await import("exonode/testing")).startLedger();
		await node.client().submit("any.kind", 1);
		console.log(node.addr);
		process.stdin.resume();`;
	const env = { ...process.env, EXONODE_TLS_CA: "missing.pem", EXONODE_TOKEN_FILE: "missing.token", EXONODE_OUTPUT: "csv" };
	const child = spawn(process.execPath, ["--input-type=module", "-e", program], { env, stdio: ["pipe", "pipe", "inherit"] });
	const [addr] = await once(child.stdout, "data");
	const socket = connect(Number(String(addr).split(":")[1]), "127.0.0.1");
	socket.write("GET /v1/watch HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n");
	await once(socket, "data");
	child.kill("SIGKILL");
	await once(socket, "close");
	await assert.rejects(startLedger({ binary: "./missing" }), /set EXONODE_BINARY/);
});

test("a test's ledger reports a kind that it can't register, wherever that is in the list", async () => {
	await assert.rejects(startLedger({ kinds: ["doc.*", "user.signedUp", "order.*"] }), /register user\.signedup/);
});

test("a subject that is too long, or has a control character, is still shown", async () => {
	const log = ledger.forWorkspace("subjects");
	const long = "x".repeat(1100);
	await log.submitMany([long, "a\tb"].map((subject) => ({ kind: "doc.edit", subject })));
	const subjects = (await take(log.list())).map((entry) => entry.subject);
	assert.deepEqual(subjects, [long, "a\\u0009b"]);
});

test("an erasure has finished when run returns", async () => {
	const log = ledger.forWorkspace("erased");
	const acks = await log.submitMany(range(3000).map(() => ({ kind: "doc.edit", data: 1 })));
	const kept = async () => (await take(log.list({ reverse: true }))).filter((entry) => !entry.redacted).length;
	await node.run("redact", String(acks.at(-1)?.sequence), "--reason=test", "--yes");
	assert.equal(await kept(), 2999);
	await node.run("redact", "--workspace=erased", "--reason=test", "--yes");
	assert.equal(await kept(), 0);
});

test("destroying a stream closes its quiet watch", async () => {
	const stream = Readable.from(await ledger.watch({ workspace: "quiet" }));
	stream.read();
	await once(stream.destroy(), "close");
});
