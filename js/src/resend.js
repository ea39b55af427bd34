// @ts-check
// Sends kept events again once the ledger has begun a new epoch. docs/decisions/0037-sending-again.md has the rules,
// and 0041-resent-events.md those for erased events.

/** @import * as api from "../types/index.js" */
/** @import { Encoded } from "./events.js" */
/** @import { Place } from "./kept.js" */
/** @import { Row } from "./keys.js" */
/** @import { Internals } from "./postgres.js" */
/** @import { Transport } from "./transport.js" */
/** @import { Writer } from "./writer.js" */

import { EncodingError, ExonodeError, Queued } from "./errors.js";
import { errorOf, warn } from "./failures.js";
import { askHistory, askShared, epochOf, inEpoch, OtherHistory, sameChain, unreachable } from "./history.js";
import { decodeObject } from "./json.js";
import { erasedAt, isRecorded, marked, markedEpoch, mustWait, stripped, withMembers } from "./marks.js";
import { abortable } from "./waiting.js";
import { outside } from "./workspaces.js";

/**
 * @typedef {object} Round  One catching up.
 * @property {api.CallOptions} options
 * @property {(error: ExonodeError) => unknown} onSetAside
 * @property {api.Restored} report
 *
 * @typedef {Encoded & Row & {probe: boolean, shared: number}} Resent  If it is a probe, its text differs from its event.
 */

const rowsPerRead = 500;
const checkEveryMs = 5000;
const unchecked =
	"the ledger doesn't say which delivered events it has, so lost ones can't be sent again: " +
	"grant the sender its role again, or let /exonode.v1.LedgerService/Head pass";

export class Resender {
	#kept;
	#deferred;
	#erasures;
	#outbox;
	#transport;
	#writer;
	#workspace;
	/** @type {string | undefined} The history that has all kept events. It is "" if the address doesn't say. */
	#history;
	/** The history in which the causes of the outbox's marked events were last checked. */
	#doubtedIn = "";
	#nextCheckAt = 0;
	/** @type {api.Restored} What has been done since the last report. A failure doesn't reset it. */
	#report = emptyReport();

	/**
	 * @param {Internals} internals @param {api.Outbox<any>} outbox @param {Transport} transport @param {Writer} writer
	 * @param {string | undefined} workspace  The client's limit.
	 */
	constructor({ kept, deferred, erasures }, outbox, transport, writer, workspace) {
		this.#kept = kept;
		this.#deferred = deferred;
		this.#erasures = erasures;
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
				this.#report = emptyReport();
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
	 * Keeps events that the outbox is about to remove. If a place has a text, that is kept instead of the row's.
	 * @param {(Place & {history: string, event?: string})[]} placed
	 */
	async keep(placed) {
		if (placed.length > 0 && this.#history === "") {
			warnOnce("delivered events are not kept, so a takeover or restore can lose them: let /exonode.v1.LedgerService/Head pass");
			return;
		}
		for (const history of new Set(placed.map((place) => place.history))) {
			const own = placed.filter((place) => place.history === history);
			const whole = own.filter((place) => !place.event);
			const copies = own.flatMap(({ key, sequence, event }) => (event ? [{ key, sequence, event }] : []));
			if (whole.length > 0) await this.#kept.add(history, whole);
			if (copies.length > 0) await this.#kept.addCopies(history, copies);
		}
	}

	/**
	 * Reports whether it has found events of an earlier epoch.
	 * @param {Round} round
	 */
	async #catchUp(round) {
		const histories = await this.#kept.histories();
		if (histories.length === 0 && (await this.#deferred.count()) === 0) return false;
		const { current, others } = await this.#transport.retry((send) => survey(send, histories), round.options, { size: 0 });
		this.#history = current;
		round.report.history = current;
		if (!current) warnOnce(unchecked);
		if (current && current !== this.#doubtedIn) {
			await this.#doubtWaiting(undefined, round); // their epoch may have no kept event left
			this.#doubtedIn = current;
		}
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
			this.#erasures.rewind();
		}
		await this.#kept.trim(confirmed);
		if (current) await this.#erasures.follow(current, this.#transport, round.options);
		return others.some(({ shared }) => shared !== undefined) || round.report.setAside > 0;
	}

	/**
	 * Sets the outbox's events aside if their causes are lost. A marked event names the epoch to which its causes belong.
	 * @param {number | undefined} shared  The surviving entries for the other events, or undefined to leave those alone.
	 * @param {Round} round
	 */
	async #doubtWaiting(shared, round) {
		/** @type {Map<string, number | undefined>} */
		const sharedByEpoch = new Map();
		for (let after = ""; ; ) {
			const rows = await this.#kept.waitingWithCauses(after, rowsPerRead, shared === undefined);
			const last = rows.at(-1);
			if (!last) return;
			after = last.key;
			const probes = [];
			for (const row of rows) {
				const epoch = markedEpoch(decodeObject(row.event));
				if (epoch && !sharedByEpoch.has(epoch)) sharedByEpoch.set(epoch, await this.#sharedWith(epoch, round));
				const surviving = epoch ? sharedByEpoch.get(epoch) : shared;
				const event = surviving === undefined ? undefined : this.#encode(row, surviving);
				if (event?.probe) probes.push(event);
			}
			await this.#probeWaiting(probes, round);
		}
	}

	/**
	 * Returns how many entries of an epoch the ledger still has, or undefined if it isn't an earlier one.
	 * @param {string} epoch @param {Round} round
	 */
	async #sharedWith(epoch, { report, options }) {
		const earlier = inEpoch(report.history, epoch);
		if (earlier === report.history) return undefined;
		return this.#transport.retry((send) => askShared(send, earlier, report.history), options);
	}

	/** @param {Resent[]} probes  For rows of the outbox. @param {Round} round */
	async #probeWaiting(probes, round) {
		const { results, failure } = await this.#writer.write(probes, round.options, { guard: this.#guard });
		if (failure) throw failure;
		for (const probe of probes) {
			const result = results.get(probe);
			if (isRecorded(result)) {
				const copy = strippedCopy(probe, result);
				if (copy) await this.#kept.addCopies(round.report.history, [copy]);
				await this.#outbox.remove([probe.key]);
				continue;
			}
			const error = lostCause(probe);
			await this.#kept.hold(probe.key, error);
			round.report.setAside++;
			round.onSetAside(error);
		}
	}

	/** @param {string} history @param {number} shared @param {Round} round */
	async #resend(history, shared, round) {
		for (;;) {
			const rows = await this.#kept.from(history, shared, rowsPerRead);
			if (rows.length === 0) return;
			const events = [];
			for (const { key, event, millis } of rows) {
				if (typeof decodeObject(event).id !== "string") await this.#setDamagedAside({ key, event }, round);
				else events.push(this.#encode({ key, event: marked(event, epochOf(history), millis) }, shared));
			}
			const { results, failure } = await this.#writer.write(events, round.options, { guard: this.#guard });
			const places = [];
			const copies = [];
			for (const event of events) {
				const result = results.get(event);
				const copy = strippedCopy(event, result);
				if (copy) {
					copies.push(copy);
				} else if (result instanceof ExonodeError) {
					await this.#settleRefusal(event, result, round);
				} else if (result) {
					places.push({ key: event.key, sequence: result.sequence });
					if (!result.duplicate) round.report.restored++;
				}
			}
			// After a crash here, the events are sent once more, and the cluster recognises their IDs.
			await this.#kept.move(round.report.history, places);
			await this.#kept.replace(round.report.history, copies);
			if (failure) throw failure;
		}
	}

	/**
	 * Marking a text that is cut off would drop its last members, and might leave a valid event in another workspace.
	 * @param {Row} row @param {Round} round
	 */
	async #setDamagedAside(row, round) {
		const remedy = "repair its row in the outbox and drain with retryRefused, or delete it";
		const error = new EncodingError(`a kept event is damaged, and can't be sent again: ${remedy}`);
		await this.#kept.setAside(row, error, "never");
		round.report.setAside++;
		round.onSetAside(error);
	}

	/**
	 * The event keeps its mark in the outbox, so that the ledger screens each later attempt too.
	 * @param {Resent} event @param {ExonodeError} refusal @param {Round} round
	 */
	async #settleRefusal(event, refusal, round) {
		if (isRecorded(refusal) || refusal instanceof Queued) return this.#kept.forget(event.key);
		if (!event.probe && mustWait(refusal)) {
			await this.#kept.setAside(event, this.#deferred.note(refusal), "deferred");
			round.report.waiting++;
			return;
		}
		const error = event.probe ? lostCause(event) : refusal;
		await this.#kept.setAside(event, error, event.probe ? "never" : "later");
		round.report.setAside++;
		round.onSetAside(error);
	}

	/**
	 * Returns a row's event, or a probe for it if one of its causes is lost.
	 * @param {Row} row @param {number} shared @returns {Resent}
	 */
	#encode({ key, event }, shared) {
		const { id, workspace = "default", causes } = decodeObject(event);
		if (this.#workspace !== undefined && workspace !== this.#workspace) throw outside(this.#workspace);
		const sequences = causes === undefined ? [] : String(causes).split(",");
		const probe = sequences.some((cause) => Number(cause) >= shared);
		return { key, event, id, workspace, shared, probe, text: probe ? withMembers(event, { causes: unreachable }) : event };
	}
}

/** @returns {api.Restored} */
function emptyReport() {
	return { history: "", restored: 0, waiting: 0, setAside: 0 };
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
 * Returns what to keep of an event if the ledger has it without its payload. Lost causes go too.
 * @param {Resent} resent @param {api.Ack | ExonodeError | undefined} result
 */
function strippedCopy({ key, event, probe }, result) {
	const sequence = erasedAt(result);
	if (sequence === undefined) return undefined;
	return { key, sequence, event: stripped(probe ? withMembers(event, { causes: undefined }) : event) };
}

/** @param {Resent} event */
function lostCause({ id, shared }) {
	const message = `a restore or recovery has replaced the entries from ${shared} on, so a cause may now be another entry`;
	const error = errorOf({
		code: "precondition",
		field: "causes",
		message,
		hint: "to deliver it without its causes, drain with retryRefused",
	});
	return Object.assign(error, { id });
}

/** @param {api.Restored} report */
export function warnOfRestored({ history, restored, waiting, setAside }) {
	const unfinished = waiting > 0 ? `, ${waiting} waiting` : "";
	warn(`the outbox has caught up with a new epoch, ${history}: ${restored} restored, ${setAside} set aside${unfinished}`);
}
