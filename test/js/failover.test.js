// @ts-check
// Lets PostgreSQL fail over to a replica that lags, while a drain waits for the ledger. FAILOVERS says how often.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { EventEmitter, once } from "node:events";
import { existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { after, test } from "node:test";
import { PostgresOutbox } from "exonode";
import { startLedger } from "exonode/testing";
import pg from "pg";
import { proxy, range, serve, take } from "./fake.js";

const failovers = Number(process.env.FAILOVERS ?? 2);
const node = await startLedger({ kinds: ["doc.*"] });
after(() => node.stop());

const debian = "/usr/lib/postgresql";
const programs = existsSync(debian) ? `${debian}/${readdirSync(debian).at(-1)}/bin` : "";
/** PostgreSQL and PgBouncer refuse root. */
const owner = process.getuid?.() === 0 ? { uid: idOfPostgres("-u"), gid: idOfPostgres("-g") } : undefined;
const options = { ...owner, cwd: "/", env: { PATH: `${process.env.PATH}:${programs}:/usr/sbin` } };

/** @param {string} flag */
function idOfPostgres(flag) {
	return Number(execFileSync("id", [flag, "postgres"], { encoding: "utf8" }));
}

/**
 * Starts PostgreSQL on port 5432 and PgBouncer on port 6432, both only on sockets in one directory.
 * @param {import("./fake.js").Test} t
 */
async function startDatabase(t) {
	const host = mkdtempSync("/tmp/exonode-failover.");
	if (owner) execFileSync("chown", ["postgres", host]);
	/** @param {string} program @param {string[]} args */
	const run = (program, ...args) => execFileSync(program, args, { ...options, stdio: "ignore" });
	const control = (/** @type {string[]} */ ...args) => run("pg_ctl", "-D", `${host}/primary`, ...args);
	const start = () => control("start", "-l", `${host}/log`, "-o", `-F -k ${host} -p 5432 -h ''`);
	run("initdb", "-D", `${host}/primary`, "--auth=trust", "--username=postgres", "--encoding=UTF8", "--no-locale", "--no-sync");
	start();
	writeFileSync(
		`${host}/pooler.ini`,
		`[databases]\npostgres = host=${host} port=5432 user=postgres\n` +
			`[pgbouncer]\nunix_socket_dir=${host}\nlisten_port=6432\nauth_type=any\npool_mode=transaction\nserver_login_retry=0\n`,
	);
	const pooler = spawn("pgbouncer", [`${host}/pooler.ini`], { ...options, stdio: ["ignore", "ignore", "pipe"] });
	t.after(() => {
		pooler.kill("SIGKILL");
		control("stop", "-m", "immediate");
		rmSync(host, { recursive: true });
	});
	await new Promise((resolve, reject) => {
		createInterface(pooler.stderr).on("line", (line) => line.includes("process up") && resolve(line));
		pooler.on("error", reject).on("exit", () => reject(new Error("PgBouncer has ended")));
	});
	return {
		host,
		/** Makes a replica, which gets nothing after this. */
		replicate: () => run("pg_basebackup", "-N", "-c", "fast", "-h", host, "-p", "5432", "-U", "postgres", "-D", `${host}/replica`),
		failOver() {
			control("stop", "-m", "immediate");
			rmSync(`${host}/primary`, { recursive: true });
			run("mv", `${host}/replica`, `${host}/primary`);
			run("touch", `${host}/primary/standby.signal`);
			start();
			control("promote");
		},
	};
}

for (const [workspace, port] of Object.entries({ direct: 5432, pgbouncer: 6432 })) {
	test(`a failover loses no event of the new primary: ${workspace}`, async (t) => {
		const database = await startDatabase(t);
		const pool = new pg.Pool({ host: database.host, port, user: "postgres", allowExitOnIdle: true });
		pool.on("error", () => {}).on("connect", (db) => db.on("error", () => {}));
		const outbox = new PostgresOutbox(pool);
		await outbox.create();

		const gate = new EventEmitter();
		const pass = proxy(node.addr);
		const addr = await serve(t, async (response, request, body) => {
			if (request.url === "/v1/events" && gate.emit("held")) await once(gate, "open");
			await pass(response, request, body);
		});
		const log = node.client({ addr, workspace, timeoutMs: 120_000 });

		/** Commits events. A connection may still lead to the old primary, so it retries. @param {string[]} events */
		async function commit(events, attempts = 20) {
			const db = await pool.connect();
			try {
				await db.query("BEGIN");
				for (const event of events) await outbox.add(db, event);
				await db.query("COMMIT");
				db.release();
			} catch (error) {
				db.release(true);
				if (attempts === 1) throw error;
				await commit(events, attempts - 1);
			}
		}

		for (const round of range(failovers)) {
			// In the second half, the drain postpones rows instead of removing them.
			const old = range(100).map((n) => log.prepare(n < 50 ? "doc.old" : "unknown.kind", n));
			const fresh = range(100).map((n) => log.prepare("doc.new", n, { id: `${round}-${n}` }));
			await pool.query("SELECT setval('audit_outbox_id_seq', nextval('audit_outbox_id_seq'))"); // the replica skips no numbers
			database.replicate();
			await commit(old);
			const held = once(gate, "held");
			const draining = log.drain(outbox);
			await held;
			database.failOver();
			await commit(fresh);
			gate.emit("open");
			await draining;

			const ids = (await take(log.list({ idPrefix: `${round}-`, kind: "doc.new" }))).map((entry) => entry.id);
			assert.equal(ids.length, fresh.length);
			assert.equal((await outbox.backlog()).waiting, 0);
			const { rows } = await pool.query("SELECT event, sequence::int FROM audit_outbox_kept ORDER BY id DESC LIMIT 1");
			assert.equal((await log.get(rows[0].sequence)).id, JSON.parse(rows[0].event).id);
		}
	});
}
