// @ts-check
// Sends a request to one node after another. Every request of this package can be repeated safely.

/** @import * as api from "../types/index.js" */
/** @import { Departure } from "./leaving.js" */
/** @import { Address, Settings } from "./settings.js" */

import * as http from "node:http";
import * as https from "node:https";
import { clearTimeout, setTimeout } from "node:timers";
import { Refused, Unauthorized, Unavailable } from "./errors.js";
import { delayedType, Exchange } from "./exchange.js";
import { isAboveRate, Misdirected, Silent, wroteNothing } from "./failures.js";
import { Host } from "./hosts.js";
import { checkDuration } from "./options.js";
import { askLivez, Prober } from "./prober.js";
import { abortable, backoff, onAbort, pause, Slots } from "./waiting.js";

/**
 * @typedef {object} Request  A GET, or a POST if it has a body.
 * @property {string} path
 * @property {string | undefined} [body]
 * @property {Record<string, string>} [headers]
 * @property {boolean} [slow]  The node may take long, so wait for as long as it sends signs of life.
 * @property {boolean} [fresh]  Use a new connection, so that a silence can't be due to an old one.
 * @property {boolean} [question]  It writes nothing, and precedes a write. Errors name its path.
 *
 * @typedef {(request: Request) => Promise<Exchange>} Send
 */

/**
 * Talks to one node. If it succeeds, it must have read each answer to its end, or close it later.
 * @template T
 * @typedef {(send: Send, node: Address) => Promise<T>} Attempt
 */

/**
 * @typedef {object} Call  What one call of retry has met so far.
 * @property {Map<Address, Unavailable>} failures  The last one of each node.
 * @property {boolean} writes
 * @property {number} open  The attempts that may have written something: those that run, or got no clear answer.
 * @property {string} question  The path of the running attempt's last request, if that is a question. The attempt has then written nothing.
 * @property {string} peer  The IP address at which the last attempt has failed, or "".
 * @property {number | undefined} size  As for retry.
 * @property {Set<Address>} left  The nodes that the prober has made it leave. It leaves each only once.
 * @property {Departure | undefined} departure  Set if the prober has ended the last attempt.
 */

/** The release, and the newest rules that its verifier knows. */
const userAgent = "exonode-js/0.6.0 rules/7";

/** The milliseconds for a node's answer, which double when all nodes have failed. A sign of life comes after 5,000. */
const firstSilence = 6000;

/** How long a stream may be silent. A node sends a heartbeat every ten seconds. */
export const streamSilence = 15_000;

export class Transport {
	#settings;
	/** The index of the node to try first. */
	#current = 0;
	/** Idle connections close after the timeout, before a firewall forgets them. */
	#plain = new http.Agent({ keepAlive: true, timeout: 30_000 });
	#secure = new https.Agent({ keepAlive: true, timeout: 30_000 });
	/** Probes have their own connections, which expire sooner. */
	#plainProbes = new http.Agent({ keepAlive: true, timeout: 10_000 });
	#secureProbes = new https.Agent({ keepAlive: true, timeout: 10_000 });
	#prober;
	/** A burst of writes must not open a connection for each. */
	#writes = new Slots(64);
	/** @type {Map<Address, {until: number, error: Unavailable}>} The addresses whose proxy has answered with Retry-After. */
	#resting = new Map();
	#hosts;

	/** @param {Settings} settings */
	constructor(settings) {
		this.#settings = settings;
		this.nodes = settings.addresses;
		this.#hosts = new Map(this.nodes.map((node) => [node, new Host(node)]));
		this.timeoutMs = settings.timeoutMs;
		// Events that left a relay's socket would overtake its queue.
		const mayLeave = this.nodes.length > 1 && this.nodes.every((node) => "host" in node.target);
		this.#prober = mayLeave ? new Prober(this.nodes.map((node) => () => this.#probe(node))) : undefined;
	}

	/** @param {Address} node */
	async #probe(node) {
		const rest = this.#resting.get(node);
		if (rest && performance.now() < rest.until) throw rest.error;
		const agent = node.secure ? this.#secureProbes : this.#plainProbes;
		return askLivez(node.secure, { ...this.#requestOptions({ path: "" }, node, ""), agent });
	}

	/** How many IP addresses the nodes are known to have. */
	get addressCount() {
		return [...this.#hosts.values()].reduce((sum, host) => sum + host.count, 0);
	}

	/** @param {Address} node */
	#hostOf(node) {
		return /** @type {Host} */ (this.#hosts.get(node));
	}

	/**
	 * Makes the next request start at another node. If the node's name has several IP addresses, it also leaves the one that failed.
	 * @param {Address} node @param {string} peer
	 */
	leave(node, peer) {
		if (this.nodes[this.#current] === node) this.#current = (this.#current + 1) % this.nodes.length;
		const host = this.#hostOf(node);
		if (host.count === 1 || !peer) return;
		host.avoid(peer);
		for (const socket of this.#idle()) {
			if (socket?.remoteAddress === peer) socket.destroy();
		}
	}

	#idle() {
		const agents = [this.#plain, this.#secure, this.#plainProbes, this.#secureProbes];
		return agents.flatMap((agent) => Object.values(agent.freeSockets).flat());
	}

	/**
	 * Closes the idle connections to all nodes. That also happens after a silence, so that the next attempt uses a new
	 * connection. A firewall that has dropped one connection has probably dropped them all.
	 */
	close() {
		for (const socket of this.#idle()) socket?.destroy();
	}

	/**
	 * Returns the answer to a request, which must be a JSON object with the member.
	 * @param {Request} request @param {string} member @param {api.CallOptions} options
	 */
	json(request, member, options) {
		return this.retry(async (send) => (await send(request)).json(member), options);
	}

	/**
	 * Repeats an attempt until it ends with anything but Unavailable, or the time is over. That includes the wait for a slot.
	 * @template T
	 * @param {Attempt<T>} attempt @param {api.CallOptions} options
	 * @param {object} [request]
	 * @param {string} [request.line]  For a write, the line in which it waits for a slot.
	 * @param {number} [request.size]  The bytes to send, if a node answers the request at once. It then leaves a silent node early.
	 */
	async retry(attempt, { signal, timeoutMs = this.timeoutMs }, { line, size } = {}) {
		checkDuration(timeoutMs, "timeoutMs");
		/** @type {Call} */
		const call = {
			failures: new Map(),
			writes: line !== undefined,
			open: 0,
			question: "",
			peer: "",
			size,
			left: new Set(),
			departure: undefined,
		};
		const end = new AbortController();
		const forget = onAbort(signal, () => end.abort(signal?.reason));
		const timer = setTimeout(() => end.abort(this.#unavailable(`the cluster is unavailable after ${timeoutMs} ms`, call)), timeoutMs);
		const task = () => this.#rounds(attempt, end.signal, timeoutMs, call);
		try {
			return await abortable(line === undefined ? task() : this.#atRate(task, line, end.signal), end.signal);
		} finally {
			clearTimeout(timer);
			forget();
		}
	}

	/**
	 * Runs a write in a slot. While its workspace is above the rate, it waits without one.
	 * @template T
	 * @param {() => Promise<T>} task @param {string} line @param {AbortSignal} signal
	 */
	async #atRate(task, line, signal) {
		for (let refusals = 0; ; refusals++) {
			try {
				return await this.#writes.run(task, line);
			} catch (error) {
				if (!isAboveRate(error) || signal.aborted) throw error;
				await pause(Math.max(backoff(refusals, 2000), error.retryAfterMs), signal);
			}
		}
	}

	/**
	 * @template T
	 * @param {Attempt<T>} attempt @param {AbortSignal} signal @param {number} timeoutMs @param {Call} call
	 */
	async #rounds(attempt, signal, timeoutMs, call) {
		const several = this.nodes.length > 1 || this.nodes.some((node) => this.#hostOf(node).mayHaveSeveral);
		const first = Math.min(firstSilence, several ? timeoutMs / 2 : Infinity);
		for (let round = 0; ; ) {
			const silence = Math.min(first * 2 ** round, 60_000);
			let mayPass = false;
			for (const node of this.#round()) {
				signal.throwIfAborted();
				const rest = this.#resting.get(node);
				if (rest && performance.now() < rest.until) {
					call.failures.set(node, rest.error);
					mayPass ||= !(rest.error instanceof Misdirected);
					continue;
				}
				call.open++;
				call.peer = "";
				try {
					return await this.#withToken((token) => this.#attempt(attempt, node, token, silence, signal, call), signal);
				} catch (error) {
					const afterOpenAttempt = call.writes && call.open > 1;
					if (error instanceof Refused && afterOpenAttempt) error.message += `; ${mayBeWritten}`;
					if (!(error instanceof Unavailable)) throw error;
					if (wroteNothing(error) || call.question) call.open--;
					if (call.question && error !== signal.reason) error.message = `${call.question}: ${error.message}`;
					call.question = "";
					call.failures.set(node, error);
					mayPass ||= !(error instanceof Misdirected);
					if (asksToRest(error)) this.#resting.set(node, { until: performance.now() + error.retryAfterMs, error });
					if (isAboveRate(error)) throw error; // the node works, so other workspaces stay there
					this.leave(node, call.peer); // also after an abort, or callers with short deadlines would stay on a frozen node
					if (call.departure) break;
				}
			}
			if (call.departure) {
				this.#current = call.departure.to;
				call.departure = undefined;
				continue;
			}
			const errors = [...call.failures.values()];
			const asked = Math.max(...errors.map((error) => (asksToRest(error) ? 0 : error.retryAfterMs)));
			if (!mayPass) throw this.#unavailable("no address leads to a node", call);
			await pause(Math.max(backoff(round, 2000), asked), signal);
			round++;
		}
	}

	/** Yields each node once per IP address. All nodes come before any second address, which may belong to the same machine. */
	*#round() {
		let nodes = [...this.nodes.slice(this.#current), ...this.nodes.slice(0, this.#current)];
		for (let tried = 1; nodes.length > 0; tried++) {
			yield* nodes;
			nodes = nodes.filter((node) => this.#hostOf(node).count > tried);
		}
	}

	/**
	 * Runs a task with the current token. If the node refuses it and there is a new one, it runs the task again.
	 * @template T
	 * @param {(token: string) => Promise<T>} task @param {AbortSignal} signal
	 */
	async #withToken(task, signal) {
		const token = await abortable(this.#settings.token(false), signal);
		try {
			return await task(token);
		} catch (error) {
			if (!refusesCredential(error)) throw error;
			const replacement = await abortable(this.#settings.token(true), signal);
			if (replacement === token) throw error;
			return task(replacement);
		}
	}

	/**
	 * @template T
	 * @param {Attempt<T>} attempt @param {Address} node @param {string} token @param {number} silence @param {AbortSignal} signal
	 * @param {Call} call
	 */
	async #attempt(attempt, node, token, silence, signal, call) {
		/** @type {Exchange | undefined} */
		let exchange;
		const forget = onAbort(signal, () => exchange?.close());
		/** @type {Send} */
		const send = async (request) => {
			call.question = request.question ? request.path : "";
			signal.throwIfAborted();
			if (call.departure) throw new Silent(call.departure.reason);
			exchange = new Exchange(node.secure, this.#requestOptions(request, node, token), silence, () => this.close());
			await exchange.begin(request.body, request.slow ?? false);
			return exchange;
		};
		const depart = (/** @type {Departure} */ departure) => {
			call.departure = departure;
			call.left.add(node);
			exchange?.close();
		};
		try {
			if (call.size === undefined || !this.#prober || call.left.has(node)) return await attempt(send, node);
			return await this.#prober.watch(this.nodes.indexOf(node), { size: call.size, depart }, () => attempt(send, node));
		} catch (error) {
			call.peer = exchange?.peer ?? "";
			exchange?.close();
			throw call.departure ? new Silent(call.departure.reason) : error;
		} finally {
			forget();
		}
	}

	/** @param {Request} request @param {Address} node @param {string} token */
	#requestOptions({ path, body, headers, fresh }, node, token) {
		return {
			...node.target,
			...(node.secure && this.#settings.tls()),
			agent: this.#agent(node, fresh),
			lookup: this.#hostOf(node).lookup,
			path,
			method: body ? "POST" : "GET",
			headers: {
				"user-agent": userAgent,
				...(token && { authorization: `Bearer ${token}` }),
				...(body && { "content-type": "application/json" }),
				...headers,
				accept: `${headers?.accept ?? "*/*"}, ${delayedType}`,
			},
		};
	}

	/**
	 * A new connection gets its own agent. `agent: false` would take the class of the global agent, which may use a proxy.
	 * @param {Address} node @param {boolean | undefined} fresh
	 */
	#agent(node, fresh) {
		if (fresh) return node.secure ? new https.Agent() : new http.Agent();
		return node.secure ? this.#secure : this.#plain;
	}

	/** @param {string} what @param {Call} call */
	#unavailable(what, { failures, writes, open, question }) {
		const uncertain = writes && open > (question ? 1 : 0);
		const causes = this.nodes.map((node) => {
			const failure = failures.get(node);
			const text = failure?.message ?? (question ? `no answer yet to ${question}` : "no answer yet");
			const { count } = this.#hostOf(node);
			const name = count > 1 ? `${node.name} (${count} addresses)` : node.name;
			// A node's message ends with the outcome, which is only that of one attempt.
			return `${name}: ${uncertain && failure?.code ? text.split(";")[0] : text}`;
		});
		if (uncertain) causes.push(mayBeWritten);
		const errors = [...failures.values()];
		const cause = errors.find((error) => error.code) ?? errors[0];
		const error = new Unavailable(`${what}: ${causes.join("; ")}`, { cause });
		if (uncertain && cause?.code && wroteNothing(cause)) return Object.assign(error, { code: "unknown_outcome" });
		return Object.assign(error, { code: cause?.code ?? "", reason: cause?.reason ?? "" });
	}
}

const mayBeWritten = "an attempt without an answer may have recorded the event";

/**
 * Reports whether a proxy has asked for a pause. A node's own delay concerns only the call that got it.
 * @param {Unavailable} error
 */
function asksToRest(error) {
	return error.code === "" && error.retryAfterMs > 0;
}

/** @param {unknown} error */
export function refusesCredential(error) {
	return error instanceof Unauthorized && ["credential_missing", "credential_unknown", "credential_expired"].includes(error.reason);
}
