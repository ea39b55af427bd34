// @ts-check
// Decides when requests leave a node that keeps them waiting. docs/API.md has the rule, under "Leaving a silent node".
// client/leaving.go and python/exonode/_leaving.py follow it too. Times are milliseconds, as from performance.now.

/**
 * @typedef {object} Answer  A node's answer to a probe.
 * @property {number} asked
 * @property {number} took
 * @property {number} leader  1 if the node has one, -1 if it has none, and 0 if it doesn't say.
 *
 * @typedef {{to: number, reason: string}} Departure
 */

/** How long a node may answer no request before the client sends probes. */
export const overdueAfter = 200;
/** How much longer than expected a node may take to answer a probe. */
const grace = 150;
/** The round trips of a probe on a new connection with TLS. */
const coldTrips = 4;
/** Stands for the round trip to a node that has never answered. */
const farTrip = 300;
/** Bytes per millisecond, for a node that hasn't shown a higher rate. */
const slowUplink = 125;
/** The shortest time over which that rate is measured. */
const rateWindow = 250;
/** After this wait, the nodes no longer disagree about a leader because of an election. */
const electionOver = 1000;

/** What the client knows about the node at one address. */
export class NodeState {
	/** The time since which requests have waited without any answer. */
	quiet = 0;
	/** The time since they became overdue. It counts only the time in which this process has run. */
	overdue = 0;
	/** The part of that time in which a probe has waited too. */
	silent = 0;
	/** @type {number | undefined} When the oldest probe without an answer was sent. */
	unanswered;
	/** @type {Answer | undefined} The result of the last probe, if that had the status 200. */
	last;
	/** At least a round trip, or 0 before the first answer. */
	#trip = 0;
	/** How long the requests may still have needed to reach the node when they became overdue. */
	#upload = 0;
	/** The bytes per millisecond that the node has answered in the last window. */
	#rate = 0;
	/** @type {number | undefined} */
	#windowStart;
	#windowBytes = 0;

	/** One slow answer only doubles the estimate, as it may have waited for an election. @param {number} took */
	noteTrip(took) {
		this.#trip = Math.max(Math.min(took, 2 * this.#trip || Infinity), 1);
	}

	/** @param {number} size @param {number} now */
	noteBytes(size, now) {
		this.#windowBytes += size;
		const window = now - (this.#windowStart ?? now);
		if (window < rateWindow) return;
		this.#rate = this.#windowBytes / window;
		this.#windowStart = now;
		this.#windowBytes = 0;
	}

	/** Begins a new wait for the node's next answer. @param {number} now */
	restart(now) {
		this.quiet = now;
		this.overdue = 0;
		this.silent = 0;
		this.#windowStart ??= now;
	}

	/** Counts a step of time in which requests of this size were overdue. @param {number} step @param {number} size */
	advance(step, size) {
		if (this.overdue === 0) this.#upload = (2 * size) / Math.max(this.#rate, slowUplink) - overdueAfter;
		this.overdue += step;
		if (this.unanswered !== undefined) this.silent += step;
	}

	/** Reports whether the node should have answered its probe by now, given another node's answer. @param {Answer} other */
	isSilentBeside(other) {
		// An earlier answer proves nothing: the client's own network may have failed since.
		if (this.unanswered === undefined || other.asked < this.unanswered) return false;
		const expected = Math.max(3 * other.took, coldTrips * (this.#trip || farTrip));
		return this.silent > expected + grace && this.overdue > this.#upload;
	}

	/** @param {number} since */
	answer(since) {
		return this.last && this.last.asked >= since ? this.last : undefined;
	}
}

/**
 * Returns where the overdue requests at a node should go, or undefined if they stay.
 * @param {NodeState[]} nodes @param {NodeState} own @returns {Departure | undefined}
 */
export function destination(nodes, own) {
	const at = nodes.indexOf(own);
	const others = [...nodes.slice(at + 1), ...nodes.slice(0, at)].flatMap((node) => {
		const answer = node.answer(own.quiet);
		return answer ? [{ ...answer, to: nodes.indexOf(node) }] : [];
	});
	const withLeader = others.find(({ leader }) => leader > 0);
	// During an election, the last node to name a leader may be the lost leader itself.
	const believable = others.reduce((sum, { leader }) => sum + leader, 0) > 0 || own.overdue >= electionOver;
	const leaderless = own.answer(own.quiet)?.leader === -1;
	if (leaderless && withLeader && believable) return { to: withLeader.to, reason: "it has no leader, but another node has" };
	// In the order of the addresses, since one that names a leader could be another cluster's.
	const next = others.find((other) => own.isSilentBeside(other));
	return next && { to: next.to, reason: "it stopped answering" };
}

/** Returns the time between two rounds of probes. @param {number} overdue */
export function probeEvery(overdue) {
	return Math.min(Math.max(overdue / 10, 100), 1000);
}
