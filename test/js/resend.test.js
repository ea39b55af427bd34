// @ts-check
// Tests what the outbox does when a real node loses its last entries.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { Client, PostgresOutbox } from "exonode";
import pg from "pg";
import { json, relay, serve, take, temporary } from "./fake.js";

assert.ok(process.env.TEST_DATABASE_URL, "run .ci/nightly js");
const pool = new pg.Pool({ connectionString: process.env.TEST_DATABASE_URL, allowExitOnIdle: true });
const binary = String(process.env.EXONODE_BINARY);

/**
 * Starts a node behind one address. After `lose`, it has only the entries that it had at `snapshot`, in a new epoch.
 * @param {import("./fake.js").Test} t
 */
async function startSite(t) {
	const cwd = temporary(t);
	const env = { HOME: cwd };
	const run = (/** @type {string[]} */ ...args) => execFileSync(binary, args, { cwd, env, stdio: "pipe" });
	let api = "";
	let stop = async () => {};
	const start = async (/** @type {string[]} */ ...flags) => {
		const ports = ["api", "peer", "gossip"].map((name) => `--${name}-listen=127.0.0.1:0`);
		const args = ["serve", "--cluster=cluster.json", "--data-dir=data", "--timing=loopback", "--log-format=json", "--advertise=127.0.0.1"];
		const node = spawn(binary, [...args, ...ports, ...flags], { cwd, env, stdio: ["ignore", "ignore", "pipe"] });
		const ended = once(node, "exit");
		stop = async () => {
			node.kill();
			await ended;
		};
		api = await new Promise((resolve, reject) => {
			createInterface(node.stderr).on("line", (line) => line.includes('"api"') && resolve(JSON.parse(line).api));
			ended.then(() => reject(new Error("the node has ended")));
		});
		run("ready", "--wait", "--addr", api);
	};
	t.after(() => stop());
	run("init", "--environment=development");
	await start("--bootstrap-expect=1");
	const addr = await serve(t, async (response, request, body) => {
		const answer = await relay(api, request, body).catch(() => undefined);
		if (answer) response.writeHead(answer.status, answer.headers).end(answer.body);
		else json(response, 502, {});
	});
	const client = new Client({ addr, env: {}, onHistoryChange() {} });
	return {
		client,
		run: (/** @type {string[]} */ ...args) => run(...args, "--addr", api),
		ids: async () => (await take(client.list({ kind: "doc.edit" }))).map((entry) => entry.id).join(" "),
		async snapshot() {
			await stop();
			cpSync(join(cwd, "data"), join(cwd, "copy"), { recursive: true });
			await start();
		},
		async lose(/** @type {string[]} */ ...flags) {
			await stop();
			rmSync(join(cwd, "data"), { recursive: true });
			cpSync(join(cwd, "copy"), join(cwd, "data"), { recursive: true });
			run("cluster", "recover", "--data-dir=data", "--reason=test", "--yes");
			await start(...flags);
		},
	};
}

/** @param {Client} client @param {string} table @param {import("exonode").PostgresOutboxOptions} options */
async function sender(client, table, options = {}, db = pool) {
	const outbox = new PostgresOutbox(db, { table, ...options });
	await pool.query(outbox.schema);
	return {
		outbox,
		add: (/** @type {string} */ id, /** @type {number[]} */ ...causes) =>
			outbox.add(pool, client.prepare("doc.edit", id, { id, causes }), { autocommit: true }),
		/** Returns the numbers of restored events and of those set aside, for each report. */
		async drain() {
			/** @type {number[][]} */
			const reports = [];
			await client.drain(outbox, { onRestored: (report) => reports.push([report.restored, report.setAside]) });
			return reports;
		},
	};
}

/** @param {string} table */
const count = async (table) => Number((await pool.query(`SELECT count(*) FROM ${table}`)).rows[0].count);

test("lost events come before newer ones, however old they are, unless their causes are lost", async (t) => {
	const site = await startSite(t);
	const { outbox, add, drain } = await sender(site.client, "lost");
	const survives = (await site.client.submit("doc.cause", 1)).sequence;
	await add("a");
	await drain();
	await site.snapshot();
	const lost = (await site.client.submit("doc.cause", 2)).sequence;
	await add("b", survives);
	await add("stale", lost);
	await add("erased");
	await drain();
	await add("waiting", lost);
	await add("c");
	await pool.query("UPDATE lost_kept SET delivered_at = delivered_at - interval '1 day'");

	await site.lose("--rehearsal");
	await assert.rejects(site.client.drain(outbox, { timeoutMs: 500 }), { name: "Unavailable" });
	await site.lose();
	site.run("redact", String((await site.client.submit("doc.edit", "erased", { id: "erased" })).sequence), "--reason=test", "--yes");
	assert.deepEqual(await drain(), [[1, 2]]);
	assert.equal(await site.ids(), "a erased b c");
	assert.deepEqual(await drain(), []);
	assert.equal((await outbox.backlog()).refused, 2);
	assert.deepEqual(await outbox.due(10), []);

	await (await sender(site.client, "lost")).drain(); // trims at once
	assert.equal(await count("lost_kept"), 2);
});

test("an outbox drains through a relay, which can't tell the history", async (t) => {
	const down = await serve(t, (response) => response.destroy());
	const directory = temporary(t);
	const addr = `unix:${directory}/socket`;
	const agent = spawn(binary, ["relay", "--addr", down, "--data-dir", `${directory}/queue`, "--listen", addr, "--wait=10ms"], {
		stdio: "ignore",
	});
	t.after(() => agent.kill("SIGKILL"));
	const { add, drain } = await sender(new Client({ addr, env: {} }), "relayed");
	await add("a");
	await drain();
	assert.equal(await count("relayed"), 0);
});

test("another ledger gets nothing, and doesn't let events expire", async (t) => {
	const [real, other] = await Promise.all([startSite(t), startSite(t)]);
	const first = await sender(real.client, "strayed");
	await first.add("a");
	await first.drain();
	await pool.query("UPDATE strayed_kept SET delivered_at = delivered_at - interval '1 day'");
	const second = await sender(other.client, "strayed");
	await second.add("b");
	assert.deepEqual(await second.drain(), []);
	assert.equal(await other.ids(), "b");
	assert.equal(await count("strayed_kept"), 2);
});

test("what is kept has bounds, and needs no new rights", async (t) => {
	const { client, ids } = await startSite(t);
	const { add, drain } = await sender(client, "bounded");
	for (const id of ["a", "b", "c"]) await add(id);
	await drain();
	await (await sender(client, "bounded", { keepBytes: 2 * client.prepare("doc.edit", "a", { id: "a" }).length })).drain();
	assert.equal(await count("bounded_kept"), 2);

	await pool.query("CREATE ROLE drainer; GRANT ALL ON bounded TO drainer");
	const limited = new pg.Pool({ connectionString: process.env.TEST_DATABASE_URL, options: "-c role=drainer", allowExitOnIdle: true });
	await add("d");
	const warned = once(process, "warning");
	await (await sender(client, "bounded", {}, limited)).drain();
	assert.match(String(await warned), /not kept.*grant/);

	await add("e");
	await (await sender(client, "bounded", { keepMs: 0 })).drain();
	assert.equal(await count("bounded_kept"), 0);
	assert.equal(await ids(), "a b c d e");
});

test("a drain creates no table that is published, or less protected than the outbox", async (t) => {
	const { client } = await startSite(t);
	await pool.query("CREATE ROLE visitor");
	/** @type {[string, string, RegExp | undefined][]} */
	const cases = [
		["secured", "ALTER TABLE secured.o ENABLE ROW LEVEL SECURITY", /row-level security/],
		["granted", "ALTER DEFAULT PRIVILEGES IN SCHEMA granted GRANT SELECT ON TABLES TO visitor", /default privileges/],
		["opened", "ALTER DEFAULT PRIVILEGES IN SCHEMA opened GRANT SELECT ON TABLES TO PUBLIC", /default privileges/],
		["published", "CREATE PUBLICATION whole FOR TABLES IN SCHEMA published", /publication/],
		["alike", "ALTER DEFAULT PRIVILEGES IN SCHEMA alike GRANT SELECT ON TABLES TO visitor; GRANT SELECT ON alike.o TO visitor", undefined],
	];
	for (const [schema, setup, reason] of cases) {
		await pool.query(`CREATE SCHEMA ${schema}`);
		const { add, drain } = await sender(client, `${schema}.o`);
		await pool.query(setup);
		await add(schema);
		const warned = reason && once(process, "warning");
		await drain();
		assert.equal(await count(`${schema}.o`), 0);
		assert.equal(await count(`pg_tables WHERE schemaname = '${schema}'`), reason ? 1 : 2, schema);
		if (reason) assert.match(String(await warned), reason);
	}
});

test("delivery continues if the database refuses the copy for good", async (t) => {
	const { client, ids } = await startSite(t);
	const limited = new pg.Pool({ connectionString: process.env.TEST_DATABASE_URL, options: "-c role=tenant", allowExitOnIdle: true });
	const { outbox, add, drain } = await sender(client, "policed", {}, limited);
	await pool.query(outbox.keptSchema);
	await pool.query("CREATE ROLE tenant; GRANT ALL ON policed, policed_kept TO tenant; ALTER TABLE policed_kept ENABLE ROW LEVEL SECURITY");
	const warned = once(process, "warning");
	for (const id of ["a", "b"]) {
		await add(id);
		await drain();
	}
	assert.match(String(await warned), /not kept.*row-level security/);
	assert.equal(await count("policed"), 0);
	assert.equal(await ids(), "a b");
});

test("delivery continues if the kept events can't be trimmed", async (t) => {
	const { client, ids } = await startSite(t);
	const before = await sender(client, "untrimmed");
	await before.add("a");
	await before.drain();
	await pool.query("CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE query_canceled; END'");
	await pool.query("CREATE TRIGGER slow BEFORE DELETE ON untrimmed_kept EXECUTE FUNCTION fail()");
	const { add, drain } = await sender(client, "untrimmed");
	const warned = once(process, "warning");
	await add("b");
	await drain();
	assert.match(String(await warned), /stay too long/);
	assert.equal(await ids(), "a b");
});

test("a failing question is named, and leaves no doubt", async (t) => {
	/** @type {((response: import("node:http").ServerResponse) => unknown)[]} */
	const gateways = [(response) => response.writeHead(503).end(), (response) => response.destroy(), () => {}];
	for (const gateway of gateways) {
		const client = new Client({ addr: await serve(t, gateway), env: {}, timeoutMs: 1000 });
		const { add, drain } = await sender(client, "asked");
		await add("a");
		await assert.rejects(drain(), (error) => /LedgerService\/Head/.test(String(error)) && !/recorded/.test(String(error)));
	}
});
