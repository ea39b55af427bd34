// Counts a histogram's matches by actor. The node must read each match for that, so a wide search waits until the reader asks.

import { get } from "../api.js";

/** The most matches that are read without being asked. */
const unasked = 20_000;

/**
 * @param {Filter} filter @param {AbortSignal} signal @param {(page: Counted) => void} receive  Gets pages that have actors.
 * @param {() => void} changed  Is told when state() changes.
 */
export function actorCounter(filter, signal, receive, changed) {
	/**
	 * The ranges of sequences whose matches aren't counted yet.
	 * @type {{from: number, to: number}[]}
	 */
	let ranges = [];
	let matches = 0;
	let [asked, busy, failed] = [false, false, false];

	async function run() {
		if (busy) return;
		busy = true;
		try {
			while (ranges.length > 0 && !failed && (asked || matches <= unasked)) {
				const range = ranges[0];
				/** @type {Counted} */
				const page = await get("/v1/histogram", { ...filter, ...range, actors: true, consistency: "stale" }, signal);
				if (range !== ranges[0]) continue; // the chart has started again
				receive(page);
				range.to = page.from;
				if (page.complete) ranges.shift();
				else changed();
			}
		} catch {
			failed = true;
		}
		busy = false;
		changed();
	}

	return {
		/** @returns {"done" | "busy" | "waiting" | "failed"} */
		state: () => (ranges.length === 0 ? "done" : failed ? "failed" : busy ? "busy" : "waiting"),
		/** @param {Counted} page @param {number} total  Its matches. */
		add(page, total) {
			if (page.top?.actors) return receive(page);
			if (total === 0 || !page.top) return;
			matches += total;
			const last = ranges.at(-1);
			if (!busy && last?.to === page.from) last.to = page.to;
			else ranges.push({ from: page.from, to: page.to });
			run();
		},
		clear() {
			ranges = [];
			matches = 0;
		},
		start() {
			asked = true;
			failed = false;
			run();
			changed();
		},
	};
}
