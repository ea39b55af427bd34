// @ts-check
// Follows new entries as server-sent events, from whichever node is current.

/** @import * as api from "../types/index.js" */
/** @import { Exchange } from "./exchange.js" */
/** @import { Address } from "./settings.js" */
/** @import { Send, Transport } from "./transport.js" */

import { entryOf } from "./entries.js";
import { Unavailable } from "./errors.js";
import { errorOf, notify, Silent, warn } from "./failures.js";
import { decodeObject } from "./json.js";
import { refusesCredential, streamSilence } from "./transport.js";
import { backoff, onAbort, pause } from "./waiting.js";

export class Watch {
	position;
	/** True until a node says otherwise. */
	partial = true;
	#transport;
	#path;
	#options;
	#closed = new AbortController();
	#forgetSignal = () => {};
	/** @type {{exchange: Exchange, node: Address} | undefined} */
	#stream;
	/** @type {Set<Address>} These sent no first message. A proxy may hold whole answers there, so ask for answers that end. */
	#polled = new Set();
	/** The streams that have failed since one last made progress. */
	#failures = 0;
	#inOutage = false;
	#entries = this.#follow();

	/** @param {Transport} transport @param {URLSearchParams} query @param {api.WatchOptions} options */
	constructor(transport, query, options) {
		this.position = String(options.after ?? "").trim();
		if (!/^[\w~-]*$/.test(this.position)) throw new TypeError("after is not the position of a watch");
		this.#transport = transport;
		this.#path = `/v1/watch?${query}`;
		this.#options = options;
	}

	/** Connects for the first time, which fixes the position. */
	async start() {
		this.#forgetSignal = onAbort(this.#options.signal, () => this.close());
		try {
			await this.#connect();
		} catch (error) {
			this.close();
			throw error;
		}
	}

	close() {
		this.#forgetSignal();
		this.#closed.abort(this.#options.signal?.reason);
		this.#stream?.exchange.close();
	}

	/** A generator alone would end only after the next entry. Streams end their iterator while it waits, as when a browser leaves. */
	[Symbol.asyncIterator]() {
		return {
			next: () => this.#entries.next(),
			return: () => {
				this.close();
				return this.#entries.return();
			},
		};
	}

	async *#follow() {
		try {
			while (!this.#closed.signal.aborted) {
				try {
					yield* this.#read(this.#stream ?? (await this.#connect()));
				} catch (error) {
					if (!this.#closed.signal.aborted) await this.#recover(error);
				}
				this.#stream?.exchange.close();
				this.#stream = undefined;
			}
			this.#options.signal?.throwIfAborted();
		} finally {
			this.close();
		}
	}

	async #connect() {
		const options = { signal: this.#closed.signal, timeoutMs: this.#options.timeoutMs };
		this.#stream = await this.#transport.retry(async (send, node) => {
			try {
				return { exchange: await this.#open(send, node), node };
			} catch (error) {
				if (error instanceof Silent) this.#polled.add(node);
				throw error;
			}
		}, options);
		return this.#stream;
	}

	/** @param {Send} send @param {Address} node */
	async #open(send, node) {
		const headers = {
			...(this.position && { "last-event-id": this.position }),
			...(this.#polled.has(node) && { accept: "*/*, application/vnd.exonode.poll" }),
		};
		const exchange = await send({ path: this.#path, headers, fresh: !this.#polled.has(node) });
		await exchange.expect("text/event-stream");
		if (exchange.headers["exonode-stale"] && this.#options.consistency !== "stale") {
			throw errorOf({ code: "not_ready", reason: "node_stale", message: "the node is stale" });
		}
		const partial = exchange.headers["exonode-partial"] === "true";
		if (partial && !this.partial) {
			throw errorOf({ code: "unauthorized", field: "rights", message: "you have lost the right to read some entries of this watch" });
		}
		this.partial = partial;
		// A stream begins with a heartbeat, which has the position.
		const first = await nextMessage(exchange);
		if (first?.get("event") === "error") throw errorOf(decodeObject(first.get("data") ?? ""));
		if (!first || first.has("data")) throw new Unavailable("the stream didn't begin with a heartbeat");
		this.position = first.get("id") ?? this.position;
		exchange.silence = streamSilence;
		return exchange;
	}

	/**
	 * Yields a stream's entries. Only a poll, or closing the watch, ends it without an error.
	 * @param {{exchange: Exchange, node: Address}} stream
	 */
	async *#read({ exchange, node }) {
		while (!this.#closed.signal.aborted) {
			const fields = await nextMessage(exchange);
			if (!fields && this.#polled.has(node)) return;
			if (!fields) throw new Unavailable(`${node.name} has ended the stream`);
			const said = decodeObject(fields.get("data") ?? "{}");
			const failed = fields.get("event") === "error";
			const entry = fields.has("data") && !failed ? entryOf(said) : undefined;
			this.position = fields.get("id") ?? this.position;
			if (failed) throw errorOf(said);
			this.#failures = 0;
			this.#report(null);
			if (entry) yield entry;
		}
	}

	/**
	 * Prepares the next connection after a failure, or throws if that can't help.
	 * @param {unknown} error
	 */
	async #recover(error) {
		const node = this.#stream?.node;
		const mayHaveNewToken = node !== undefined && refusesCredential(error);
		if (!(error instanceof Unavailable || mayHaveNewToken)) throw error;
		if (this.#stream) this.#transport.leave(this.#stream.node, this.#stream.exchange.peer);
		this.#failures++;
		const allFailed = !node || this.#failures > this.#transport.addressCount;
		if (allFailed && error instanceof Unavailable) this.#report(error);
		await pause(backoff(this.#failures, 2000), this.#closed.signal);
	}

	/**
	 * Reports the start of an outage, or its end.
	 * @param {Unavailable | null} outage
	 */
	#report(outage) {
		if (this.#inOutage === Boolean(outage)) return;
		this.#inOutage = Boolean(outage);
		void notify(this.#options.onOutage ?? warnOfOutage, outage);
	}
}

/** @param {Unavailable | null} outage */
function warnOfOutage(outage) {
	warn(outage ? `the watch keeps trying: ${outage}` : "the watch is connected again");
}

/**
 * Returns the fields of the next whole message, or undefined at the end.
 * @param {Exchange} exchange
 */
async function nextMessage(exchange) {
	/** @type {Map<string, string>} */
	const fields = new Map();
	for (;;) {
		const line = (await exchange.line())?.trimEnd();
		if (line === undefined) return undefined;
		if (line === "" && fields.size > 0) return fields;
		const colon = line.indexOf(":");
		if (colon >= 0) fields.set(line.slice(0, colon), line.slice(colon + 1).trimStart());
	}
}
