// @ts-check
// Sends encoded events in batches, and notices if another history acknowledges them.

/** @import * as api from "../types/index.js" */
/** @import * as wire from "./wire.js" */
/** @import { Encoded } from "./events.js" */
/** @import { Send, Transport } from "./transport.js" */

import { ExonodeError, Refused, Unavailable } from "./errors.js";
import { errorOf, isAboveRate, Misdirected, notify, warn, wroteNothing } from "./failures.js";
import { refusesCredential } from "./transport.js";

/** @typedef {Map<Encoded, api.Ack | ExonodeError>} Results */

/**
 * @typedef {object} Job  One call of write.
 * @property {Results} results
 * @property {api.CallOptions} options
 * @property {Map<string, number> | undefined} aboveRate  The milliseconds that each such workspace must wait.
 * @property {Guard | undefined} guard
 * @property {Map<Encoded, string>} histories  The history that has answered each event, or "".
 */

/** @typedef {(send: Send) => Promise<string>} Guard  Runs before each attempt. It returns the node's history, or throws. */

const batchEvents = 1000;
/** Stays below the default limit of nginx. */
const batchBytes = 1_000_000;
/** As on a node. */
const maxBody = 8 << 20;

export class Writer {
	#transport;
	#onHistoryChange;
	#history = "";
	/** @type {Map<string, number>} When each history was last reported. */
	#reported = new Map();

	/** @param {Transport} transport @param {(change: api.HistoryChange) => unknown} onHistoryChange */
	constructor(transport, onHistoryChange = warnOfHistory) {
		this.#transport = transport;
		this.#onHistoryChange = onHistoryChange;
	}

	/**
	 * Returns each event's own result. A failure that concerns no single event, such as an outage, ends the work:
	 * the remaining events then have no result.
	 * @param {Encoded[]} events @param {api.CallOptions} options
	 * @param {Partial<Pick<Job, "aboveRate" | "guard">>} [draining]  With aboveRate, the call doesn't wait for a workspace's rate.
	 * It adds the workspace there, and leaves its remaining events without a result.
	 * @returns {Promise<Pick<Job, "results" | "histories"> & {failure?: ExonodeError}>}
	 */
	async write(events, options, { aboveRate, guard } = {}) {
		/** @type {Results} */
		const results = new Map();
		const histories = new Map();
		try {
			for (const batch of batches(events)) await this.#writeBatch(batch, { results, options, aboveRate, guard, histories });
			return { results, histories };
		} catch (failure) {
			if (failure instanceof ExonodeError) return { results, histories, failure };
			throw failure;
		}
	}

	/**
	 * If a batch is refused for its content or size, this halves it until it has found the events at fault.
	 * @param {Encoded[]} batch @param {Job} job
	 */
	async #writeBatch(batch, job) {
		const { results, options, aboveRate } = job;
		const isOpen = (/** @type {Encoded} */ event) => !results.has(event);
		const allowed = batch.filter((event) => !aboveRate?.has(event.workspace));
		const remaining = () => allowed.filter(isOpen);
		const [first] = allowed;
		if (!first) return;
		const request = { line: first.workspace, size: allowed.reduce((sum, event) => sum + event.text.length, 0) };
		try {
			await this.#transport.retry((send, node) => this.#post(send, node.name, remaining(), job), options, request);
		} catch (error) {
			if (!(error instanceof Refused && ["too_large", "malformed"].includes(error.code))) throw error;
			const events = remaining();
			if (events.length === 1) {
				for (const event of events) results.set(event, errorFor(event, error));
				return;
			}
			const half = events.length >> 1;
			await this.#writeBatch(events.slice(0, half), job);
			await this.#writeBatch(events.slice(half), job);
		}
	}

	/** @param {Send} send @param {string} address @param {Encoded[]} events @param {Job} job */
	async #post(send, address, events, { results, aboveRate, guard, histories }) {
		const body = `[${events.map((event) => event.text).join(",")}]`;
		const size = Buffer.byteLength(body);
		// A node may close the connection before the client can read its refusal.
		if (size > maxBody) throw errorOf({ code: "too_large", message: `the request has ${size} bytes; the limit is ${maxBody}` });
		const headers = { "content-type": "application/cloudevents-batch+json", ...(aboveRate && { "exonode-partial": "true" }) };
		const checked = await guard?.(send);
		const answer = await send({ path: "/v1/events", body, headers });
		const named = String(answer.headers["exonode-history"] ?? "");
		/** @type {wire.Result[]} */
		const said = (await answer.json("results")).results;
		if (said?.length !== events.length) throw new Misdirected(`it answered ${events.length} events with ${said?.length} results`);
		/** @type {Unavailable | undefined} It stands for the whole batch, so an unknown outcome comes first. */
		let transient;
		let lapsed; // the token ran out on the way to the leader
		for (const [i, event] of events.entries()) {
			const result = resultOf(event.id, Object(said[i]));
			if (guard) histories.set(event, named || checked || "");
			if (aboveRate && isAboveRate(result)) aboveRate.set(event.workspace, result.retryAfterMs);
			else if (result instanceof Unavailable) transient = transient && !wroteNothing(transient) ? transient : result;
			else if (refusesCredential(result)) lapsed = result;
			else results.set(event, result);
		}
		this.#noteHistory(named, address);
		if (transient) throw transient;
		if (lapsed) throw lapsed;
	}

	/**
	 * Reports a change, but at most once per minute for each history.
	 * @param {string} current @param {string} address
	 */
	#noteHistory(current, address) {
		if (!current) return;
		const previous = this.#history;
		this.#history = current;
		const recentlyReported = performance.now() - (this.#reported.get(current) ?? -Infinity) < 60_000;
		if (!previous || previous === current || recentlyReported) return;
		this.#reported.set(current, performance.now());
		void notify(this.#onHistoryChange, { previous, current, address });
	}
}

/** @param {api.HistoryChange} change */
function warnOfHistory({ previous, current, address }) {
	warn(`another history answers: ${current} at ${address}, after ${previous}; either may lack the other's events`);
}

/** @param {Encoded[]} events */
function* batches(events) {
	let batch = [];
	let bytes = 0;
	for (const event of events) {
		const size = Buffer.byteLength(event.text);
		const full = batch.length === batchEvents || bytes + size > batchBytes;
		if (full && batch.length > 0) {
			yield batch;
			batch = [];
			bytes = 0;
		}
		batch.push(event);
		bytes += size;
	}
	if (batch.length > 0) yield batch;
}

/** @param {string} id @param {wire.Result} said @returns {api.Ack | ExonodeError} */
function resultOf(id, said) {
	if ("error" in said) return Object.assign(errorOf(said.error), { id });
	const { sequence, hash, time, duplicate = false, verdict } = said;
	if (!Number.isInteger(sequence)) return new Misdirected("its acknowledgement has no sequence");
	return { id, sequence, hash, time: new Date(time), duplicate, decision: verdict?.decision };
}

/**
 * Returns a copy of an error that names an event.
 * @param {Encoded} event @param {ExonodeError} error
 */
export function errorFor(event, error) {
	const Type = /** @type {typeof ExonodeError} */ (error.constructor);
	return Object.assign(new Type(error.message, error.cause ? { cause: error.cause } : {}), error, { id: event.id });
}
