// Finds out what became of the event that an entry tells about. The entry itself can't say: it was written before.

import { get, local, rpc } from "../api.js";
import { concerns } from "../entries.js";
import { list } from "../format.js";
import { summaryOf } from "../wording.js";
import { oneLine } from "./events-summary.js";
import { unsettled } from "./inbox-parts.js";
import { textOf } from "./inbox-text.js";

/** @type {Record<string, Says>} */
export const verdicts = {
	permit: ["check", "permitted", true],
	warn: ["warn", "warned"],
	escalate: ["wait", "needed approval"],
	deny: ["cross", "denied"],
	emergency: ["warn", "emergency"],
};

/**
 * Reports whether an entry's verdict says more than that its event was permitted at once.
 * @param {Entry} e
 */
export const notable = ({ kind, verdict }) =>
	kind === "governance.call" || Boolean(verdict && (verdict.decision !== "permit" || verdict.request || verdict.permit));

/**
 * The outcomes of an operation that got its permit.
 * @type {Record<string, Says>}
 */
const outcomes = {
	approved: ["wait", "not run yet"],
	permitted: ["wait", "no outcome yet"],
	started: ["wait", "started"],
	succeeded: ["check", "succeeded"],
	failed: ["warn", "failed"],
	expired: ["cross", "not run"],
	"not-run": ["cross", "not run"],
	unknown: ["warn", "may have run"],
	unreported: ["warn", "may have run"],
};

/**
 * Adds an operation's outcome to the words about its permit.
 * @param {Says} says @param {string} state @returns {Says}
 */
const andThen = (says, state) =>
	outcomes[state] ? [outcomes[state][0], `${says[1]}; ${outcomes[state][1]}`, says[2] && state === "succeeded"] : says;

/**
 * Summarises a request's event like any other, if it is JSON. The node's summary doesn't take nested values apart.
 * @param {v1.Event | undefined} event
 */
function eventSummary(event) {
	const text = event?.data && event.workspace !== "system" && textOf(event.data)?.trim();
	try {
		return text && JSON.parse(text) ? oneLine(text) : "";
	} catch {
		return "";
	}
}

/** @param {number} sequence @param {AbortSignal} signal @returns {Promise<Outcome>} */
async function ofRequest(sequence, signal) {
	/** @type {v1.Description} */
	const {
		request: r,
		event,
		ending,
		eventSequence,
		decisions = [],
		outcome,
	} = await rpc("GovernanceService/DescribeRequest", { sequence: String(sequence), ...local }, signal);
	const approvers = [
		...new Set(
			ending ? decisions.filter((x) => x.approved).map((x) => x.principal) : r.approvals?.filter((a) => !a.void).map((a) => a.principal),
		),
	];
	const [approved, state] = [`approved${approvers.length ? ` by ${list(approvers)}` : ""}`, outcome?.state ?? ""];
	/** @type {Says} */
	const says = !ending
		? ["wait", !approvers.length ? "waits for approval" : `${approved}; ${r.state === "open" ? "waits for more" : "not in effect yet"}`]
		: eventSequence
			? andThen(["check", approved], state)
			: ["cross", ending.replace(/^(was|has) /, "").split(": ")[0]];
	return {
		says,
		event: concerns(r),
		summary: eventSummary(event) || summaryOf(r),
		request: r.sequence,
		pending: !ending || unsettled.includes(state),
	};
}

/** @param {number} sequence @param {AbortSignal} signal @returns {Promise<Outcome>} */
async function ofCall(sequence, signal) {
	/** @type {{calls: v1.Call[]}} */
	const {
		calls: [call],
	} = await get("/v1/calls", { from: sequence, to: sequence + 1, consistency: "stale" }, signal);
	if (!call) return {};
	const { verdict, outcome: { state = "" } = {} } = call;
	const summary = summaryOf(call);
	if (verdict?.decision === "escalate") return ofRequest(verdict.sequence, signal);
	return { says: verdict ? andThen(verdicts[verdict.decision], state) : outcomes[state], summary, pending: unsettled.includes(state) };
}

/** @param {number} sequence @param {AbortSignal} signal @returns {Promise<Outcome>} */
async function ofPermit(sequence, signal) {
	// A listing leaves out a permit that the caller may not see. Asking for the entry would record a refusal.
	/** @type {{entries?: Entry[]}} */
	const { entries: [permit] = [] } = await get("/v1/entries", { from: sequence, to: sequence + 1, consistency: "stale" }, signal);
	const call = /^entry (\d+)$/.exec(permit?.payload.data?.args_hash)?.[1];
	return permit?.verdict?.request ? ofRequest(permit.verdict.request, signal) : call ? ofCall(Number(call), signal) : {};
}

/**
 * Finds the reason for a denial. Its payload has only codes, such as "forbidden".
 * @param {number} sequence @param {AbortSignal} signal @returns {Promise<Outcome>}
 */
async function ofDenial(sequence, signal) {
	/** @type {Verdict} */
	const { protect, why } = await get(`/v1/entries/${sequence}/verdict`, { consistency: "stale" }, signal);
	return { summary: protect?.find((item) => item.deny && item.applies !== "no")?.deny ?? why };
}

/**
 * Returns the function that asks for an entry's outcome, unless the entry says it all.
 * @param {Entry} e @returns {((signal: AbortSignal) => Promise<Outcome>) | undefined}
 */
export function inquiry({ workspace, kind, sequence, verdict, payload }) {
	const { request, permit, decision } = verdict ?? {};
	if (workspace !== "system") {
		if (kind === "governance.call") return (signal) => ofCall(sequence, signal);
		// The summary of an event is always that of its own payload.
		if (request) return async (signal) => ({ says: (await ofRequest(request, signal)).says });
		return permit && decision === "permit" ? async (signal) => ({ says: (await ofPermit(permit, signal)).says }) : undefined;
	}
	if (kind === "governance.escalate") return (signal) => ofRequest(sequence, signal);
	if (kind === "governance.deny") return (signal) => ofDenial(sequence, signal);
	// These entries decide a request or use a permit. They name its event, and keep their own verdict and summary.
	const decided = payload.data?.request_seq ?? (kind === "governance.veto" && Number(payload.data?.target));
	if (decided) return async (signal) => ({ event: (await ofRequest(decided, signal)).event });
	if (/^governance\.(start|forgo)$/.test(kind))
		return async (signal) => ({ event: (await ofPermit(payload.data?.permit_seq, signal)).event });
	return request ? async (signal) => ({ ...(await ofRequest(request, signal)), event: undefined }) : undefined;
}
