// Lists the requests about records that wait, and those that ended without effect.

import { retentionActs } from "../acts.js";
import { get, local, rpc } from "../api.js";
import { h, visible } from "../dom.js";
import { ago, sentence, time } from "../format.js";
import { remarks } from "../states.js";
import { table } from "../table.js";
import { titleOf } from "../wording.js";
import { docket, rivalsOf } from "./inbox-docket.js";

const requestKinds = [...retentionActs, "chain.erase", "chain.redact", "chain.expire.resume", "chain.loss"];

/** How many of the newest requests, of any kind, are looked at. */
const lookBack = 50;

export const waitingRequests = () =>
	docket.requests.filter((r) => r.workspace === "system" && r.state !== "over" && requestKinds.includes(r.kind));

/** @param {v1.Request} r */
const link = (r) => h("a", { href: `#inbox/${r.sequence}` }, visible(titleOf(r)));

/** @param {v1.Request} r */
export const requestLine = (r) => h("li", null, link(r), h("span", null, `${r.actor} asked ${ago(r.openedUnixNano)}. `, prospect(r)));

/** @param {v1.Request} r */
function prospect(r) {
	if (rivalsOf(r).length > 0) return h("b", { class: "alarm" }, "Only one of these changes of the policy can take effect.");
	if (r.commitsUnixNano) return ["It is approved, and takes effect after ", time(r.commitsUnixNano), "."];
	return r.awaitsCaller ? "It waits for you." : "It is not in effect yet.";
}

/**
 * Returns the function that lists the recent requests that were rejected, expired or failed otherwise. It describes
 * each request once, since that reads its event.
 * @param {AbortSignal} signal
 */
export function failedRequests(signal) {
	/** @type {Map<number, Child[] | null>} */
	const rows = new Map();

	/** @param {number} sequence @returns {Promise<Child[] | null>} */
	async function rowOf(sequence) {
		/** @type {v1.Description} */
		const { request: r, ending, eventSequence } = await rpc("GovernanceService/DescribeRequest", { sequence, ...local }, signal);
		if (!ending && r.state !== "over") return null;
		const row = eventSequence
			? null
			: [link(r), r.actor, time(r.openedUnixNano), visible(sentence(`it ${ending ?? "expired, or circumstances changed"}`))];
		rows.set(sequence, row);
		return row;
	}

	return async () => {
		/** @type {{entries?: Entry[], next_page_token?: string}} */
		const page = await get(
			"/v1/entries",
			{ workspace: "system", kind: "governance.escalate", reverse: true, limit: lookBack, consistency: "stale" },
			signal,
		);
		const waiting = new Set(waitingRequests().map((r) => Number(r.sequence)));
		const found = [];
		for (const { sequence, payload } of page.entries ?? []) {
			if (!requestKinds.includes(payload.data?.kind) || waiting.has(sequence)) continue;
			const row = rows.has(sequence) ? rows.get(sequence) : await rowOf(sequence);
			if (row) found.push(row);
		}
		return (
			found.length > 0 && [
				table(["Request", "By", "Asked", "Reason"], found),
				remarks([page.next_page_token && `This covers the cluster's last ${lookBack} requests.`]),
			]
		);
	};
}
