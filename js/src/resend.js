// @ts-check
// Sends kept events again once the ledger has begun a new epoch. docs/decisions/0037-sending-again.md has the rules.

/** @import * as api from "../types/index.js" */
/** @import { Encoded } from "./events.js" */
/** @import { KeptTable, Place } from "./kept.js" */
/** @import { Row } from "./keys.js" */
/** @import { Transport } from "./transport.js" */
/** @import { Writer } from "./writer.js" */

import { ExonodeError, Queued } from "./errors.js";
import { errorOf, warn } from "./failures.js";
import { askHistory, askShared, OtherHistory, sameChain, unreachable } from "./history.js";
import { decodeObject } from "./json.js";
import { abortable } from "./waiting.js";
import { outside } from "./workspaces.js";

/**
 * @typedef {object} Round  One catching up.
 * @property {api.CallOptions} options
 * @property {(error: ExonodeError) => unknown} onSetAside
 * @property {api.Restored} report
 *
 * @typedef {Encoded & {key: string, probe: boolean}} Resent
 */

const rowsPerRead = 500;
const checkEveryMs = 5000;

export class Resender {
	#kept;
	#outbox;
	#transport;
	#writer;
	#workspace;
	/** @type {string | undefined} The history that has all kept events. It is "" if the address doesn't say. */
	#history;
	#nextCheckAt = 0;
	/** @type {api.Restored} What has been done since the last report. A failure doesn't reset it. */
	#report = { history: "", restored: 0, setAside: 0 };

	/**
	 * @param {KeptTable} kept @param {api.Outbox<any>} outbox @param {Transport} transport @param {Writer} writer
	 * @param {string | undefined} workspace  The client's limit.
	 */
	constructor(kept, outbox, transport, writer, workspace) {
		this.#kept = kept;
		this.#outbox = outbox;
		this.#transport = transport;
		this.#writer = writer;
		this.#workspace = workspace;
	}

	/**
	 * Catches up if a check is due. It returns the guard for newer events, or undefined if nothing is kept.
	 * @param {api.CallOptions} options @param {Round["onSetAside"]} onSetAside @param {(report: api.Restored) => unknown} onRestored
	 */
	async prepare(options, onSetAside, onRestored) {
		if (!(await abortable(this.#kept.ready(), options.signal))) return undefined;
		if (performance.now() >= this.#nextCheckAt) {
			const caughtUp = await abortable(this.#catchUp({ options, onSetAside, report: this.#report }), options.signal);
			this.#nextCheckAt = performance.now() + checkEveryMs;
			if (caughtUp) {
				onRestored(this.#report);
				this.#report = { history: "", restored: 0, setAside: 0 };
			}
		}
		return this.#guard;
	}

	/**
	 * Runs before each attempt to send events, at the same node. A retry could otherwise overtake the lost events.
	 * @param {import("./transport.js").Send} send
	 */
	#guard = async (send) => {
		const history = await askHistory(send);
		this.#history ??= history; // nothing is kept
		if (history === this.#history) return history;
		this.#history = history;
		this.#nextCheckAt = 0;
		throw new OtherHistory(`the ledger's history has changed to ${history}`);
	};

	/**
	 * Keeps events that the outbox is about to remove.
	 * @param {(Place & {history: string})[]} placed
	 */
	async keep(placed) {
		if (placed.length > 0 && this.#history === "") {
			warnOnce("delivered events are not kept, so a takeover or restore can lose them: let /exonode.v1.LedgerService/Head pass");
			return;
		}
		for (const history of new Set(placed.map((place) => place.history))) {
			const own = placed.filter((place) => place.history === history);
			await this.#kept.add(history, own);
		}
	}

	/**
	 * Reports whether it has found events of an earlier epoch.
	 * @param {Round} round
	 */
	async #catchUp(round) {
		const histories = await this.#kept.histories();
		if (histories.length === 0) return false;
		const { current, others } = await this.#transport.retry((send) => survey(send, histories), round.options);
		this.#history = current;
		round.report.history = current;
		let confirmed = current;
		for (const { history, shared } of others) {
			if (shared === undefined) {
				warnOnce(`some kept events are not sent to ${current}, since another ledger or a later epoch has acknowledged them`);
				if (sameChain(history, current)) confirmed = ""; // this may be the old site
				continue;
			}
			await this.#doubtWaiting(shared, round);
			await this.#resend(history, shared, round);
			await this.#kept.adopt(history, shared, current);
		}
		await this.#kept.trim(confirmed);
		return others.some(({ shared }) => shared !== undefined);
	}

	/**
	 * Sets waiting events aside if their causes are lost.
	 * @param {number} shared @param {Round} round
	 */
	async #doubtWaiting(shared, round) {
		for (let after = ""; ; ) {
			const rows = await this.#kept.waitingWithCauses(after, rowsPerRead);
			const last = rows.at(-1);
			if (!last) return;
			after = last.key;
			const probes = rows.map((row) => this.#encode(row, shared)).filter((event) => event.probe);
			const { results, failure } = await this.#writer.write(probes, round.options, { guard: this.#guard });
			if (failure) throw failure;
			for (const probe of probes) {
				if (isRecorded(results.get(probe))) {
					await this.#outbox.remove([probe.key]);
					continue;
				}
				const error = lostCause(probe, shared);
				await this.#kept.hold(probe.key, error);
				round.report.setAside++;
				round.onSetAside(error);
			}
		}
	}

	/** @param {string} history @param {number} shared @param {Round} round */
	async #resend(history, shared, round) {
		for (;;) {
			const rows = await this.#kept.from(history, shared, rowsPerRead);
			if (rows.length === 0) return;
			const events = rows.map((row) => this.#encode(row, shared));
			const { results, failure } = await this.#writer.write(events, round.options, { guard: this.#guard });
			const places = [];
			for (const event of events) {
				const result = results.get(event);
				if (result instanceof ExonodeError) {
					await this.#settleRefusal(event, result, shared, round);
				} else if (result) {
					places.push({ key: event.key, sequence: result.sequence });
					if (!result.duplicate) round.report.restored++;
				}
			}
			// After a crash here, the events are sent once more, and the cluster recognises their IDs.
			await this.#kept.move(round.report.history, places);
			if (failure) throw failure;
		}
	}

	/** @param {Resent} event @param {ExonodeError} refusal @param {number} shared @param {Round} round */
	async #settleRefusal(event, refusal, shared, round) {
		if (isRecorded(refusal) || refusal instanceof Queued) return this.#kept.forget(event.key);
		const error = event.probe ? lostCause(event, shared) : refusal;
		await this.#kept.setAside(event.key, error, event.probe);
		round.report.setAside++;
		round.onSetAside(error);
	}

	/**
	 * Returns a row's event, or a probe for it if one of its causes is lost.
	 * @param {Row} row @param {number} shared @returns {Resent}
	 */
	#encode({ key, event }, shared) {
		const members = decodeObject(event);
		const { id, workspace = "default", causes } = members;
		if (this.#workspace !== undefined && workspace !== this.#workspace) throw outside(this.#workspace);
		const sequences = causes === undefined ? [] : String(causes).split(",");
		const probe = sequences.some((cause) => Number(cause) >= shared);
		return { key, id, workspace, probe, text: probe ? JSON.stringify({ ...members, causes: unreachable }) : event };
	}
}

/** @type {Set<string>} The warnings of this process. Each call of drain has a new Resender. */
const warnings = new Set();

/** @param {string} text */
function warnOnce(text) {
	if (!warnings.has(text)) warn(text);
	warnings.add(text);
}

/**
 * Asks one node for its history, and for what it shares with each other one.
 * @param {import("./transport.js").Send} send @param {string[]} histories
 */
async function survey(send, histories) {
	const current = await askHistory(send);
	const others = [];
	const oldestFirst = histories.toSorted((a, b) => a.length - b.length || (a < b ? -1 : 1));
	for (const history of oldestFirst) {
		if (current && history !== current) others.push({ history, shared: await askShared(send, history, current) });
	}
	return { current, others };
}

/**
 * Reports whether a refusal shows that the ledger has an event with the ID, though in another form, or erased.
 * @param {api.Ack | ExonodeError | undefined} result
 */
function isRecorded(result) {
	return result instanceof ExonodeError && ["event_sealed", "event_erased"].includes(result.reason);
}

/** @param {Resent} event @param {number} shared */
function lostCause({ id }, shared) {
	const message = `a restore or recovery has replaced the entries from ${shared} on, so a cause may now be another entry`;
	const error = errorOf({ code: "precondition", field: "causes", message, hint: "look the causes up, and add the event again" });
	return Object.assign(error, { id });
}

/** @param {api.Restored} report */
export function warnOfRestored({ history, restored, setAside }) {
	warn(`the outbox has caught up with a new epoch, ${history}: ${restored} restored, ${setAside} set aside`);
}
