// @ts-check
// Sends probes while requests are overdue, and ends those that should leave their node.

/** @import { Answer, Departure } from "./leaving.js" */

import * as http from "node:http";
import * as https from "node:https";
import { clearTimeout, setTimeout } from "node:timers";
import { destination, NodeState, overdueAfter, probeEvery } from "./leaving.js";

/**
 * @typedef {{size: number, depart: (departure: Departure) => void}} Wait  An attempt that may leave its node.
 * @typedef {() => Promise<Answer | undefined>} Ask  Sends a probe. It rejects if there is no response.
 */

/**
 * The time between two checks while requests are overdue. Each check counts as this much time, however late it is. So a
 * client that was frozen or blocked doesn't blame a node.
 */
const checkEvery = 20;
const probeLimit = 3000;

class Probed extends NodeState {
	/** @type {Set<Wait>} */
	waits = new Set();
	probing = false;

	/** @param {Ask} ask */
	constructor(ask) {
		super();
		this.ask = ask;
	}
}

/** While answers are quick, it only sets one timer. */
export class Prober {
	#nodes;
	/** When the last round of probes began. */
	#round = -Infinity;
	#scheduled = false;

	/** @param {Ask[]} asks  One per address. */
	constructor(asks) {
		this.#nodes = asks.map((ask) => new Probed(ask));
	}

	/**
	 * Runs an attempt at a node. The attempt counts as answered unless it rejects.
	 * @template T
	 * @param {number} at @param {Wait} wait @param {() => Promise<T>} attempt
	 */
	async watch(at, wait, attempt) {
		const node = /** @type {Probed} */ (this.#nodes[at]);
		const began = performance.now();
		if (node.waits.size === 0) node.restart(began);
		node.waits.add(wait);
		this.#schedule(began);
		try {
			const result = await attempt();
			const now = performance.now();
			node.restart(now);
			node.noteTrip(now - began);
			node.noteBytes(wait.size, now);
			return result;
		} finally {
			node.waits.delete(wait);
		}
	}

	#waiting() {
		return this.#nodes.filter((node) => node.waits.size > 0);
	}

	/** Sets the timer, unless it is set or nothing waits. @param {number} now */
	#schedule(now) {
		if (this.#scheduled) return;
		const due = this.#waiting().map((node) => node.quiet + overdueAfter - now);
		if (due.length === 0) return;
		this.#scheduled = true;
		setTimeout(() => this.#check(), Math.max(Math.ceil(Math.min(...due)), checkEvery)).unref();
	}

	/** Applies the rule to each node, and sends probes if they are due. */
	#check() {
		this.#scheduled = false;
		const now = performance.now();
		let longest = 0;
		for (const node of this.#waiting()) {
			if (now - node.quiet < overdueAfter) continue;
			const waits = [...node.waits];
			const size = waits.reduce((sum, wait) => sum + wait.size, 0);
			node.advance(checkEvery, size);
			longest = Math.max(longest, node.overdue);
			const departure = destination(this.#nodes, node);
			if (departure) for (const wait of waits) wait.depart(departure);
		}
		if (longest > 0 && now - this.#round >= probeEvery(longest)) {
			this.#round = now;
			for (const node of this.#nodes) if (!node.probing) void probe(node, now);
		}
		this.#schedule(now);
	}
}

/** @param {Probed} node @param {number} now */
async function probe(node, now) {
	node.probing = true;
	node.unanswered ??= now;
	try {
		node.last = await node.ask();
		node.unanswered = undefined;
		node.silent = 0;
		if (node.last) node.noteTrip(node.last.took);
	} catch {
		node.last = undefined; // the request itself reports what is wrong with an address
	}
	node.probing = false;
}

/**
 * Asks for /livez, and returns undefined for a status other than 200. A node that doesn't answer doesn't keep the process running.
 * @param {boolean} secure @param {https.RequestOptions} options @returns {ReturnType<Ask>}
 */
export function askLivez(secure, options) {
	const asked = performance.now();
	return new Promise((resolve, reject) => {
		const request = (secure ? https : http).request({ ...options, path: "/livez" });
		const timer = setTimeout(() => request.destroy(), probeLimit).unref();
		request.on("socket", (socket) => socket.unref());
		request.on("error", reject).on("close", () => clearTimeout(timer));
		request.on("response", (response) => {
			response.on("error", () => {}).resume();
			const said = response.headers["exonode-has-leader"];
			const leader = Number(said === "true") - Number(said === "false");
			resolve(response.statusCode === 200 ? { asked, took: performance.now() - asked, leader } : undefined);
		});
		request.end();
	});
}
