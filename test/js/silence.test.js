// @ts-check
// Tests connections that a firewall has dropped without telling either end, while new ones work.

/** @import { Socket } from "node:net" */
/** @import { Test } from "./fake.js" */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import http from "node:http";
import * as https from "node:https";
import { join } from "node:path";
import { after, test } from "node:test";
import { Client } from "exonode";
import { startLedger } from "exonode/testing";
import { range, serve, take, temporary } from "./fake.js";

const node = await startLedger({ kinds: ["doc.*"] });
after(() => node.stop());
const { sequence } = await node.client().submit("doc.edit", 0);
await node.client().receipt(sequence);

/** The idle connections per address. */
const idle = 6;

/** Proxies of the node, behind one firewall. */
class Firewall {
	/** The number of requests on dropped connections. */
	lost = 0;
	/** @type {string[]} The Accept headers of the other requests. */
	accepts = [];
	/** @type {(socket: Socket) => void} What happens to a request on a dropped connection. */
	onLost = () => {};
	/** @type {Set<Socket>} */
	#open = new Set();
	/** @type {Set<Socket>} */
	#dropped = new Set();
	/** @type {(() => void)[] | undefined} While this is set, requests wait for each other, so each needs a connection. */
	#held = [];
	#servers = 0;

	/**
	 * Returns a client with several idle connections to each address, all of which are dropped.
	 * @param {Test} t @param {number} addresses @param {{key: Buffer, cert: Buffer}} [tls]
	 */
	async client(t, addresses, tls) {
		const addr = await Promise.all(range(addresses).map(() => this.#serve(t, tls)));
		const log = node.client({ addr, timeoutMs: 120_000, ...(tls && { tlsCa: tls.cert }) });
		await Promise.all(range(idle).map(() => log.count()));
		this.#held = undefined;
		this.#dropped = new Set(this.#open);
		assert.ok(this.#dropped.size >= idle * addresses);
		return log;
	}

	/** @param {Test} t @param {{key: Buffer, cert: Buffer}} [tls] */
	#serve(t, tls) {
		const server = tls ? https.createServer(tls) : http.createServer();
		server.keepAliveTimeout = 0;
		const number = ++this.#servers;
		return serve(
			t,
			async (response, { url, method, headers, socket }, body) => {
				if (this.#dropped.has(socket)) {
					this.lost++;
					return this.onLost(socket);
				}
				this.#open.add(socket);
				if (this.#held) await this.#gather(this.#held);
				// The client moves on, and so opens connections to every address.
				if (this.#held && number < this.#servers) return response.writeHead(503).end();
				this.accepts.push(String(headers.accept));
				const [answer] = await once(http.request(`http://${node.addr}${url}`, { method, headers }).end(body), "response");
				response.on("close", () => answer.destroy());
				return answer.on("error", () => {}).pipe(response.writeHead(answer.statusCode, answer.headers));
			},
			server,
		);
	}

	/** @param {(() => void)[]} held */
	#gather(held) {
		return new Promise((resolve) => {
			held.push(() => resolve(undefined));
			if (held.length === idle) for (const release of held.splice(0)) release();
		});
	}
}

/** @param {Client} log @param {() => void} done */
function outboxOf(log, done) {
	let rows = [{ key: 1, event: log.prepare("doc.edit", 1) }];
	return {
		due: async () => rows,
		remove: async () => {
			rows = [];
			done();
		},
		postpone: async () => assert.fail("the event was refused"),
	};
}

/** @type {Record<string, (log: Client) => Promise<unknown>>} The methods that use idle connections. */
const calls = {
	submit: (log) => log.submit("doc.edit", 1),
	submitMany: (log) => log.submitMany(range(3).map((data) => ({ kind: "doc.edit", data }))),
	drain: (log) => log.drain(outboxOf(log, () => {})),
	keepDraining: (log) => {
		const stop = new AbortController();
		return log.keepDraining(
			outboxOf(log, () => stop.abort()),
			{ signal: stop.signal },
		);
	},
	get: (log) => log.get(sequence),
	list: (log) => log.list().toArray(),
	page: (log) => log.page(),
	count: (log) => log.count(),
	receipt: (log) => log.receipt(sequence),
	extract: (log) => log.extract({ kind: "doc.edit" }),
	streamExtract: (log) => take(log.streamExtract({ kind: "doc.edit" })),
	trust: (log) => log.trust(),
};

test("the calls are all methods", () => {
	const others = ["constructor", "workspace", "source", "forWorkspace", "prepare", "close", "watch"];
	assert.deepEqual(Object.getOwnPropertyNames(Client.prototype).sort(), [...Object.keys(calls), ...others].sort());
});

test("only the first attempt is lost", { concurrency: true }, async (t) => {
	const directory = temporary(t);
	const [key, cert] = [join(directory, "key"), join(directory, "cert")];
	const request = "req -x509 -newkey ed25519 -nodes -subj /CN=test -addext subjectAltName=IP:127.0.0.1".split(" ");
	execFileSync("openssl", [...request, "-keyout", key, "-out", cert], { stdio: "ignore" });
	const tls = { key: readFileSync(key), cert: readFileSync(cert) };
	const cases = Object.entries(calls).flatMap(([name, call]) => [
		{ name: `${name}, one address`, call, addresses: 1, tls: undefined },
		{ name: `${name}, three addresses with TLS`, call, addresses: 3, tls },
	]);
	const runs = cases.map(({ name, call, addresses, tls }) =>
		t.test(name, async (t) => {
			const wall = new Firewall();
			await call(await wall.client(t, addresses, tls));
			assert.equal(wall.lost, 1);
		}),
	);
	await Promise.all(runs);
});

test("a caller that gives up early spares the next call", async (t) => {
	const wall = new Firewall();
	const log = await wall.client(t, 1);
	const stop = new AbortController();
	wall.onLost = () => stop.abort(new Error("enough"));
	await assert.rejects(log.count({ signal: stop.signal }), /enough/);
	await log.count();
	assert.equal(wall.lost, 1);
});

test("a firewall that resets old connections costs one attempt", async (t) => {
	const wall = new Firewall();
	wall.onLost = (socket) => socket.resetAndDestroy();
	await (await wall.client(t, 1)).count();
	assert.equal(wall.lost, 1);
});

test("a watch doesn't take a dropped connection for a proxy that holds answers", async (t) => {
	const wall = new Firewall();
	const watch = await (await wall.client(t, 1)).watch();
	watch.close();
	assert.equal(wall.lost, 0);
	assert.doesNotMatch(wall.accepts.join(), /poll/);
});

test("a watch doesn't use the program's global agent, which may lead to a forward proxy", async (t) => {
	class ProxyAgent extends http.Agent {
		createConnection() {
			return assert.fail("the watch used the global agent");
		}
	}
	const original = http.globalAgent;
	t.after(() => (http.globalAgent = original));
	http.globalAgent = new ProxyAgent();
	const watch = await node.client().watch();
	watch.close();
});
