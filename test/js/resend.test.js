// @ts-check
// Tests what the outbox does when a real node loses its last entries.

import assert from "node:assert/strict";
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { EventEmitter, once } from "node:events";
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { Client, PostgresOutbox } from "exonode";
import pg from "pg";
import { json, proxy, range, relay, serve, take, temporary } from "./fake.js";

assert.ok(process.env.TEST_DATABASE_URL, "run .ci/nightly js");
const pool = new pg.Pool({ connectionString: process.env.TEST_DATABASE_URL, allowExitOnIdle: true });
const binary = String(process.env.EXONODE_BINARY);

/**
 * Starts a node behind one address. After `lose`, it has only the entries that it had at `snapshot`, in a new epoch.
 * @param {import("./fake.js").Test} t @param {boolean} production  Ann runs the commands, and kinds must be registered.
 */
async function startSite(t, production = false) {
	let stop = async () => {};
	t.after(() => stop()); // before the directory is deleted
	const cwd = temporary(t);
	const env = { HOME: cwd, EXONODE_TOKEN_FILE: production ? "credentials/ann.token" : "" };
	const run = (/** @type {string[]} */ ...args) => execFileSync(binary, args, { cwd, env, stdio: "pipe" });
	let api = "";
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
	run("init", ...(production ? ["--people=ann,bob,cho", "--protect=none"] : ["--environment=development"]));
	await start("--bootstrap-expect=1");
	/** @type {string[]} The bodies of all requests. */
	const bodies = [];
	const requests = new EventEmitter();
	const addr = await serve(t, async (response, request, body) => {
		bodies.push(body);
		requests.emit("request");
		const answer = await relay(api, request, body).catch(() => undefined);
		if (answer) response.writeHead(answer.status, answer.headers).end(answer.body);
		else json(response, 502, {});
	});
	const connect = (/** @type {string} */ principal) => {
		const tokenFile = production ? join(cwd, "credentials", `${principal}.token`) : undefined;
		return new Client({ addr, tokenFile, env: {}, onHistoryChange() {} });
	};
	const client = connect("ci");
	/** @param {string} snapshot @param {string[]} recoverFlags @param {string[]} serveFlags */
	const recover = async (snapshot, recoverFlags, serveFlags) => {
		await stop();
		rmSync(join(cwd, "data"), { recursive: true });
		cpSync(join(cwd, snapshot), join(cwd, "data"), { recursive: true });
		run("cluster", "recover", "--data-dir=data", "--reason=test", "--yes", ...recoverFlags);
		await start(...serveFlags);
	};
	/** Runs a command that ends with a request, and returns the request's number. */
	const request = (/** @type {string[]} */ ...args) => {
		const { stderr } = spawnSync(binary, [...args, "--addr", api], { cwd, env, encoding: "utf8" });
		return /request (\d+)/.exec(stderr)?.[1] ?? assert.fail(stderr);
	};
	const bob = ["--token-file=credentials/bob.token", "--key-file=credentials/bob.key"];
	const approve = (/** @type {string} */ number) => run("request", "approve", number, "--yes", ...bob, "--addr", api);
	return {
		addr,
		client,
		bodies,
		requests,
		connect,
		request,
		approve,
		govern: (/** @type {string[]} */ ...args) => approve(request(...args)),
		run: (/** @type {string[]} */ ...args) => run(...args, "--addr", api),
		ids: async () => (await take(client.list({ kind: "doc.edit" }))).map((entry) => entry.id).join(" "),
		async snapshot(name = "copy") {
			await stop();
			cpSync(join(cwd, "data"), join(cwd, name), { recursive: true });
			await start();
		},
		lose: (/** @type {string[]} */ ...flags) => recover("copy", [], flags),
		/** The snapshot doesn't know the epoch that `lose` has begun, so this names a later one. */
		async loseAgain(name = "copy") {
			const [newest] = await take(client.list({ reverse: true }), 1);
			await recover(name, [`--epoch=${Object(newest?.raw).extra.epoch + 1}`], []);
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

/**
 * Returns the text of each event in a table, by its ID.
 * @param {string} table @returns {Promise<Record<string, string>>}
 */
async function texts(table) {
	const { rows } = await pool.query(`SELECT event FROM ${table}`);
	return Object.fromEntries(rows.map(({ event }) => [JSON.parse(event).id, event]));
}

/**
 * Drains as a process that has just started, which retries waiting events at once. It returns the reports too.
 * @param {Client} client @param {string} table
 */
async function drainAnew(client, table) {
	/** @type {number[][]} */
	const reports = [];
	const onRestored = (/** @type {import("exonode").Restored} */ report) => reports.push([report.restored, report.waiting, report.setAside]);
	const { delivered, postponed } = await client.drain(new PostgresOutbox(pool, { table }), { onRestored });
	return { delivered, refused: postponed.map((error) => error.field || error.code), reports };
}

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

test("a resent event has one mark, and is otherwise unchanged", async (t) => {
	const site = await startSite(t);
	const { outbox, drain } = await sender(site.client, "marks");
	// Parsing and encoding this again would change the payload's bytes.
	const data = String.raw`{"b": 1.0, "exonoderesent":"1 2", "a":["}\\\",\u00e9", 12345678901234567890]}`;
	const rest = `"data":${data},"id":"a","source":"s","specversion":"1.0","type":"doc.edit"`;
	await site.snapshot();
	await outbox.add(pool, `{${rest}}`, { autocommit: true });
	await drain();
	await pool.query("UPDATE marks_kept SET delivered_at = to_timestamp(1700000000.123), event = $1", [`{${rest},"exonoderesent":"9 9"}`]);
	const epoch = (await pool.query("SELECT split_part(history, '/', 2) AS epoch FROM marks_kept")).rows[0].epoch;
	await site.lose();
	assert.deepEqual(await drain(), [[1, 0]]);
	assert.ok(site.bodies.includes(`[{"exonoderesent":"${epoch} 1700000000123",${rest}}]`), site.bodies.join("\n"));
	const [entry] = await take(site.client.list({ kind: "doc.edit" }));
	assert.doesNotMatch(JSON.stringify(Object(entry?.raw).extra), /exonoderesent/);
});

test("an erasure that came before its lost event leaves no payload, in the ledger or in a table", async (t) => {
	const site = await startSite(t);
	const { outbox, add, drain } = await sender(site.client, "early");
	await site.snapshot();
	const lost = (await site.client.submit("doc.cause", 1)).sequence;
	for (const [id, causes] of Object.entries({ plain: [], caused: [lost] })) {
		const event = site.client.prepare("doc.edit", "maria", { id, causes, actor: "maria", subject: "maria" });
		await outbox.add(pool, event, { autocommit: true });
	}
	await add("other");
	await drain();
	await site.lose();
	site.run("redact", "--actor=maria", "--reason=test", "--yes");
	// The second restore also loses the erasure, so only the stripped copies keep the payloads away.
	for (const restores of [1, 2]) {
		if (restores === 2) await site.loseAgain();
		assert.deepEqual(await drain(), [[1, 0]]);
		assert.equal(await site.ids(), "plain caused other");
		assert.doesNotMatch(JSON.stringify(await take(site.client.list({ kind: "doc.edit" }))), /maria/);
		assert.doesNotMatch(JSON.stringify(await texts("early_kept")), /maria/);
		const { rows } = await pool.query("SELECT sequence::int FROM early_kept WHERE event LIKE '%exonodeerased%' ORDER BY id");
		assert.deepEqual(await Promise.all(rows.map(async (row) => (await site.client.get(row.sequence)).id)), ["plain", "caused"]);
		assert.equal(await count("early"), 0);
	}
});

test("a drain strips its copies of erased entries, and only those", async (t) => {
	const site = await startSite(t);
	const { outbox, add, drain } = await sender(site.client, "follows");
	const options = { id: "bytes", actor: "maria", subject: "maria" };
	await outbox.add(pool, site.client.prepare("doc.edit", Buffer.from("maria"), options), { autocommit: true });
	for (const id of ["later", "stays"]) await add(id);
	assert.deepEqual(await site.client.drain(outbox), { delivered: 3, postponed: [] });
	const before = await texts("follows_kept");
	for (const entry of (await take(site.client.list({ kind: "doc.edit" }))).slice(0, 2)) {
		site.run("redact", String(entry.sequence), "--reason=test", "--yes");
		await drain();
	}
	const after = await texts("follows_kept");
	const names = "authtype exonodeerased id source specversion time type workspace";
	assert.equal(
		Object.keys(JSON.parse(String(after.bytes)))
			.sort()
			.join(" "),
		names,
	);
	assert.equal(JSON.parse(String(after.later)).data, undefined);
	assert.equal(after.stays, before.stays);

	await pool.query(`UPDATE follows_kept SET event = replace(event, '"data"', 'data"') WHERE event LIKE '%"stays"%'`);
	site.run("redact", "--id-prefix=stays", "--reason=test", "--yes");
	await drain();
	assert.equal(await count(`follows_kept WHERE event = '{"exonodeerased":true}'`), 1);
});

test("the question about erasures may fail, come in parts, or be answered by another history", async (t) => {
	const site = await startSite(t);
	const pass = proxy(site.addr);
	/** @type {object[]} */
	const answers = [];
	/** @type {number[]} */
	const cursors = [];
	const addr = await serve(t, (response, request, body) => {
		const { erasedSince } = JSON.parse(body);
		if (!erasedSince) return pass(response, request, body);
		cursors.push(Number(erasedSince));
		return json(response, answers.length > 0 ? 200 : 503, answers.shift() ?? {});
	});
	const { add, drain } = await sender(new Client({ addr, env: {} }), "asks");
	for (const id of ["a", "b", "c"]) {
		await add(id);
		await drain();
	}
	assert.equal(await site.ids(), "a b c");

	const { rows } = await pool.query("SELECT history, sequence::int FROM asks_kept ORDER BY id");
	const [a, b, c] = rows.map((row) => row.sequence);
	const [chainId, epoch] = rows[0].history.split("/");
	const head = { chainId, epoch, size: "2000" };
	answers.push({ head: { ...head, epoch: "99" }, erased: [b], erasedUntil: "2000" });
	await drain();
	answers.push({ head, erased: [a], erasedUntil: "1000" }, { head, erased: [c], erasedUntil: "2000" });
	await drain();
	await drain();
	assert.deepEqual(cursors, [a, a, a, a, 1000, 2000]);
	const payloads = Object.entries(await texts("asks_kept")).map(([id, event]) => [id, JSON.parse(event).data]);
	assert.deepEqual(Object.fromEntries(payloads), { a: undefined, b: "b", c: undefined });
});

test("lost events wait for their kind and their sender's role, and hold up no others", async (t) => {
	const site = await startSite(t, true);
	site.govern("catalog", "register", "doc.edit");
	site.govern("grant", "add", "shop", "submitter", "--scope=workspace=default");
	site.govern("token", "issue", "shop", "--out=credentials/shop.token");
	await site.snapshot();
	const grantMore = () => site.govern("grant", "add", "shop", "submitter", "--scope=workspace=more");
	const register = () => site.govern("catalog", "register", "late.kind");
	grantMore();
	register();
	const client = site.connect("shop");
	const { outbox, add, drain } = await sender(client, "waits");
	const events = [
		...range(600).map((n) => client.prepare("late.kind", n)),
		client.prepare("late.kind", "first", { id: "taken" }),
		client.prepare("doc.edit", "role", { id: "role", workspace: "more" }),
	];
	await pool.query("INSERT INTO waits (event) SELECT unnest($1::text[])", [events]);
	await add("a");
	await drain();
	await site.lose();

	const warnings = t.mock.method(process, "emitWarning", () => {});
	await add("b");
	const stop = new AbortController();
	const [onError, onRestored] = [t.mock.fn(), t.mock.fn()];
	const draining = client.keepDraining(outbox, { signal: stop.signal, onError, onRestored });
	t.after(() => stop.abort());
	const sendings = () => site.bodies.filter((body) => /exonoderesent.*"id":"role"/.test(body)).length;
	while (sendings() < 2) await once(site.requests, "request");
	assert.equal(await site.ids(), "a b");
	assert.equal(await count(`waits WHERE error LIKE 'waiting: %' AND event LIKE '{"exonoderesent":%'`), 602);
	assert.equal((await outbox.backlog()).refused, 0);
	stop.abort();
	await draining;
	assert.deepEqual([onError.mock.callCount(), warnings.mock.callCount()], [0, 1]);
	assert.equal(onRestored.mock.calls[0]?.arguments[0].waiting, 602);

	grantMore();
	register();
	await client.submit("late.kind", "second", { id: "taken" });
	assert.deepEqual(await drainAnew(client, "waits"), { delivered: 602, refused: [], reports: [] });
	assert.equal(await count("waits"), 0);
	assert.equal(await site.ids(), "a b role");
	assert.equal(await site.client.count({ kind: "late.kind" }), 601);
});

test("a lost event waits for the decision about an erasure, and then leaves no payload", async (t) => {
	const site = await startSite(t, true);
	site.govern("catalog", "register", "doc.edit");
	await site.snapshot();
	const { outbox, drain } = await sender(site.client, "undecided");
	await outbox.add(pool, site.client.prepare("doc.edit", "maria", { id: "a", actor: "maria" }), { autocommit: true });
	await drain();
	await site.lose();
	const request = site.request("redact", "--actor=maria", "--reason=test", "--yes");
	assert.deepEqual(await drainAnew(site.client, "undecided"), { delivered: 0, refused: [], reports: [[0, 1, 0]] });
	assert.deepEqual(await drainAnew(site.client, "undecided"), { delivered: 0, refused: [], reports: [] });
	site.approve(request);
	assert.deepEqual(await drainAnew(site.client, "undecided"), { delivered: 1, refused: [], reports: [] });
	assert.equal(await count("undecided"), 0);
	assert.match(String((await texts("undecided_kept")).a), /^(?!.*maria).*"exonodeerased":true/);
	assert.equal(await site.ids(), "a");
});

test("a waiting event is set aside if a further restore loses its cause", async (t) => {
	const site = await startSite(t, true);
	site.govern("catalog", "register", "doc.edit");
	const survives = (await site.client.submit("doc.edit", 1)).sequence;
	await site.snapshot("older");
	const lost = (await site.client.submit("doc.edit", 2)).sequence;
	await site.snapshot();
	const register = () => site.govern("catalog", "register", "late.kind");
	register();
	const { outbox, drain } = await sender(site.client, "doubted");
	for (const [id, cause] of Object.entries({ survives, lost })) {
		await outbox.add(pool, site.client.prepare("late.kind", 1, { id, causes: [cause] }), { autocommit: true });
	}
	await drain();
	await site.lose();
	assert.deepEqual((await drainAnew(site.client, "doubted")).reports, [[0, 2, 0]]);
	assert.equal(await count("doubted_kept"), 0);
	await site.loseAgain("older");
	register();
	assert.deepEqual(await drainAnew(site.client, "doubted"), { delivered: 1, refused: ["causes"], reports: [[0, 0, 1]] });
	assert.deepEqual(Object.keys(await texts("doubted")), ["lost"]);
});
