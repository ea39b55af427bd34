// @ts-check
// Drains an outbox. A row is removed only after its event is recorded.

/** @import * as api from "../types/index.js" */
/** @import { Encoded } from "./events.js" */
/** @import { Retry } from "./retry.js" */
/** @import { Transport } from "./transport.js" */
/** @import { Guard, Writer } from "./writer.js" */

import { databaseTimeoutMs } from "./database.js";
import { EncodingError, ExonodeError, Queued } from "./errors.js";
import { notify, warn } from "./failures.js";
import { OtherHistory } from "./history.js";
import { decodeObject } from "./json.js";
import { erasedAt, isRecorded, markedEpoch, mustWait, stripped } from "./marks.js";
import { checkDuration } from "./options.js";
import { internals } from "./postgres.js";
import { Resender, warnOfRestored } from "./resend.js";
import { abortable, backoff, pause, within } from "./waiting.js";
import { outside } from "./workspaces.js";

const rowsPerRead = 500;
/** The least that a workspace waits for its rate. Nodes allow a second's events at once, so this costs it nothing. */
const minRestMs = 500;
/** How often to look for other rows while only resting workspaces have any. */
const restingPollMs = 250;
/** How often to check that the database hides no events. */
const hiddenEveryMs = 60_000;

/** @template Key */
export class Drainer {
	#outbox;
	#writer;
	#workspace;
	/** These two are undefined for a user's own outbox. */
	#internals;
	#resender;
	/** @type {Map<string, number>} The workspaces above their rate, and until when they rest. */
	#resting = new Map();
	/** @type {Set<string>} The rows that the last delivery has removed or postponed. */
	#settled = new Set();
	/** How many deliveries in a row have met another history. */
	#changes = 0;
	#nextHiddenAt = 0;
	/** @type {Retry | undefined} It is set while the refused rows are offered again. */
	#retry;

	/**
	 * @param {api.Outbox<Key>} outbox @param {Transport} transport @param {Writer} writer
	 * @param {string | undefined} workspace  The client's limit.
	 */
	constructor(outbox, transport, writer, workspace) {
		const complete = [outbox?.due, outbox?.remove, outbox?.postpone].every((method) => typeof method === "function");
		if (!complete) throw new TypeError("an outbox needs the methods due, remove and postpone");
		this.#internals = internals.get(outbox);
		this.#outbox = this.#internals ? outbox : withTimeLimit(outbox, Math.max(databaseTimeoutMs, transport.timeoutMs));
		this.#writer = writer;
		this.#workspace = workspace;
		this.#resender = this.#internals && new Resender(this.#internals, outbox, transport, writer, workspace);
	}

	/** @param {api.DrainOptions} options */
	async keepDraining({ intervalMs = 250, onError = warnOfError, ...options }) {
		checkDuration(intervalMs, "intervalMs");
		const report = (/** @type {unknown} */ error) => void notify(onError, error);
		let failures = 0;
		while (!options.signal?.aborted) {
			try {
				await this.drain(options, report, report);
				failures = 0;
			} catch (error) {
				if (options.signal?.aborted) return;
				report(error);
				failures++;
			}
			await pause(intervalMs + (failures && backoff(failures, 5000)), options.signal);
		}
	}

	/**
	 * Delivers rows until none is due, and returns their number.
	 * @param {api.DrainOnceOptions} options @param {(error: ExonodeError) => unknown} onPostponed
	 * @param {(error: ExonodeError) => unknown} onHidden  Is told if the database may hide events. The visible ones are still delivered.
	 */
	async drain({ onRestored = warnOfRestored, retryRefused, ...options }, onPostponed, onHidden) {
		if (retryRefused && !this.#internals) throw new TypeError("retryRefused needs a PostgresOutbox");
		this.#retry = retryRefused ? this.#internals?.newRetry() : undefined;
		const report = (/** @type {api.Restored} */ restored) => notify(onRestored, restored);
		let delivered = 0;
		this.#settled.clear();
		for (;;) {
			options.signal?.throwIfAborted();
			await abortable(this.#reportHidden(onHidden), options.signal);
			const guard = await this.#resender?.prepare(options, onPostponed, report);
			await abortable(this.#internals?.deferred.wake(), options.signal);
			const resting = this.#stillResting();
			const rows = await abortable(this.#due(resting), options.signal);
			if (rows.length === 0 && resting.length === 0) return delivered;
			if (rows.length > 0 && rows.every((row) => this.#settled.has(rowName(row.key, row.event))))
				throw new TypeError("the outbox's due returns rows that were just removed or postponed");
			this.#settled.clear();
			const all = rows.map((row) => ({ key: row.key, text: row.event, ...this.#inspect(row.event) }));
			const events = all.filter((event) => !this.#resting.has(event.workspace)); // an outbox may ignore that list
			if (events.length === 0) await pause(restingPollMs, options.signal);
			else delivered += await this.#deliver(events, options, onPostponed, guard);
		}
	}

	/** @param {string[]} resting */
	async #due(resting) {
		const refused = await this.#retry?.due();
		if (refused?.length) return /** @type {{key: Key, event: string}[]} */ (refused);
		this.#retry = undefined;
		return this.#outbox.due(rowsPerRead, resting);
	}

	/** @param {(error: ExonodeError) => unknown} onHidden */
	async #reportHidden(onHidden) {
		if (performance.now() < this.#nextHiddenAt) return;
		this.#nextHiddenAt = performance.now() + hiddenEveryMs; // a check that fails must not stop delivery
		const hidden = await this.#internals?.whyHidden();
		if (hidden) onHidden(hidden);
	}

	#stillResting() {
		for (const [workspace, until] of this.#resting) {
			if (until <= performance.now()) this.#resting.delete(workspace);
		}
		return [...this.#resting.keys()];
	}

	/**
	 * @param {(Encoded & {key: Key, marked: boolean, fault?: ExonodeError})[]} events @param {api.CallOptions} options
	 * @param {(error: ExonodeError) => unknown} onPostponed @param {Guard | undefined} guard
	 */
	async #deliver(events, options, onPostponed, guard) {
		const sendable = events.filter((event) => !event.fault);
		/** @type {Map<string, number>} */
		const aboveRate = new Map();
		const { results, histories, failure } = await this.#writer.write(sendable, options, { aboveRate, guard });
		for (const [workspace, waitMs] of aboveRate) this.#resting.set(workspace, performance.now() + Math.max(waitMs, minRestMs));
		const places = events.flatMap((event) => placeOf(event, results.get(event), histories.get(event)) ?? []);
		await abortable(this.#resender?.keep(places), options.signal);
		// After a crash here, the events are sent again, and the cluster recognises their IDs.
		const keys = events.filter((event) => isDelivered(event, results.get(event))).map((event) => event.key);
		if (keys.length > 0) await abortable(this.#outbox.remove(keys), options.signal);
		for (const event of events) {
			const result = event.fault ?? results.get(event);
			const refused = result instanceof ExonodeError && !isDelivered(event, result);
			if (refused && event.marked && mustWait(result)) {
				// It isn't settled, since any drainer may make it due again at once.
				await abortable(this.#internals?.deferred.defer(String(event.key), result), options.signal);
				continue;
			}
			if (result) this.#settled.add(rowName(event.key, event.text));
			if (!refused) continue;
			if (await abortable(this.#retry?.rename(event, result), options.signal)) continue;
			await abortable(this.#outbox.postpone(event.key, result), options.signal);
			onPostponed(result);
		}
		// After another history, the next round catches up first. A flapping address must not make that a busy loop.
		if (failure instanceof OtherHistory) await pause(this.#changes++ && backoff(this.#changes, 2000), options.signal);
		else if (failure) throw failure;
		else this.#changes = 0;
		return keys.length;
	}

	/** @param {unknown} text @returns {{id: string, workspace: string, marked: boolean, fault?: ExonodeError}} */
	#inspect(text) {
		const members = decodeObject(typeof text === "string" ? text : "");
		const { id, workspace } = members;
		if (typeof id !== "string") {
			const fault = new EncodingError("a row's event is not a text from prepare: keep it in a column for text, not JSON");
			return { id: "", workspace: "", marked: false, fault };
		}
		// Postponing another workspace's row would hide it from the client that may deliver it.
		if (this.#workspace !== undefined && workspace !== this.#workspace) throw outside(this.#workspace);
		const marked = this.#internals !== undefined && markedEpoch(members) !== undefined;
		return { id, workspace: String(workspace ?? "default"), marked };
	}
}

/**
 * Returns a user's own outbox with a time limit, since its connection may go silent.
 * @template Key
 * @param {api.Outbox<Key>} outbox @param {number} timeoutMs @returns {api.Outbox<Key>}
 */
function withTimeLimit(outbox, timeoutMs) {
	return {
		due: (limit, except) => within(timeoutMs, "the outbox's due", () => outbox.due(limit, except)),
		remove: (keys) => within(timeoutMs, "the outbox's remove", () => outbox.remove(keys)),
		postpone: (key, error) => within(timeoutMs, "the outbox's postpone", () => outbox.postpone(key, error)),
	};
}

/** @param {unknown} key @param {string} text */
function rowName(key, text) {
	return `${String(key)} ${text}`;
}

/**
 * Returns where a history has recorded an event, or undefined if there is nothing to keep.
 * @param {{key: unknown, text: string, marked: boolean}} event @param {api.Ack | ExonodeError | undefined} result
 * @param {string | undefined} history
 */
function placeOf({ key, text, marked }, result, history) {
	if (!result || !history) return undefined;
	if (!(result instanceof ExonodeError)) return { key: String(key), history, sequence: result.sequence };
	const sequence = marked ? erasedAt(result) : undefined;
	return sequence === undefined ? undefined : { key: String(key), history, sequence, event: stripped(text) };
}

/**
 * An event also counts as delivered if it was recorded and has been erased since, or if a relay has it on disk.
 * A marked event was acknowledged before, so any entry with its ID counts.
 * @param {{marked: boolean}} event @param {api.Ack | ExonodeError | undefined} result
 */
function isDelivered({ marked }, result) {
	if (marked && isRecorded(result)) return true;
	if (result instanceof ExonodeError) return result.reason === "event_erased" || result instanceof Queued;
	return result !== undefined;
}

/** @param {unknown} error */
function warnOfError(error) {
	const what = error instanceof ExonodeError && error.id ? `the event ${error.id} stays` : "events stay";
	warn(`${what} in the outbox: ${error}`);
}
