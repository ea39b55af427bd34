// The entries around one entry: its causes, its request with the decisions, and its effects.

import { ApiError, aborted, get } from "../api.js";
import { h, patch, visible } from "../dom.js";
import { about, pages } from "../entries.js";
import { entryLink, time } from "../format.js";
import { failure } from "../states.js";
import { reasonOf } from "../wording.js";

/** The most effects that are shown for one entry. */
const maxEffects = 20;

/**
 * What the principal of an act did.
 * @type {Record<string, string>}
 */
const deeds = {
	"governance.escalate": "asked for approval",
	"governance.approve": "approved",
	"governance.reject": "rejected",
	"governance.veto": "vetoed",
	"governance.withdraw": "withdrew the request",
	"governance.permit": "got a permit",
	"governance.warn": "got a permit, with a warning",
	"governance.start": "took the permit",
	"governance.forgo": "gave the permit back",
	"chain.emergency": "declared an emergency",
	"chain.erase": "started an erasure",
	"governance.retract": "took the rejection back",
};

/**
 * Returns a section that fills itself. It stays empty if no entry is related.
 * @param {Entry} e @param {AbortSignal} signal
 */
export function history(e, signal) {
	const section = h("section");
	related(e, signal).then(
		({ entries, request, more }) =>
			entries.size > 1 &&
			patch(
				section,
				h("h3", null, "Causes and effects"),
				h(
					"ol",
					{ class: "steps" },
					[...entries]
						.sort(([a], [b]) => a - b)
						.map(([sequence, other]) =>
							h(
								"li",
								{ "aria-current": other === e && "true" },
								other ? time(other.time) : h("time"),
								h("span", null, other ? describe(other) : "an entry that you may not read"),
								other === e ? h("span", { class: "nums" }, entryLink(sequence).textContent) : entryLink(sequence),
							),
						),
				),
				h(
					"p",
					{ class: "buttons" },
					request && h("a", { href: `#inbox/${request}` }, "Show the request"),
					more && h("a", { href: `#events?cause=${e.sequence}` }, "Show all effects"),
				),
			),
		(error) => patch(section, failure(error, "Related entries can't be shown")),
	);
	return section;
}

/** @param {Entry} e */
function describe(e) {
	const deed = e.workspace === "system" && deeds[e.kind];
	const reason = deed && reasonOf(e.kind, e.payload.data);
	return deed
		? visible(`${e.principal} ${deed}${reason ? `: “${reason}”` : ""}`)
		: [h("code", null, e.kind), visible(` ${about(e)} by ${e.principal}`)];
}

/** @param {Entry} e @param {AbortSignal} signal */
async function related(e, signal) {
	/**
	 * By sequence. Entries that the caller may not read are null.
	 * @type {Map<number, Entry | null>}
	 */
	const entries = new Map([[e.sequence, e]]);
	/** @param {(number | undefined)[]} sequences */
	const read = (sequences) =>
		Promise.all(
			sequences.map(async (sequence) => {
				if (sequence === undefined || entries.has(sequence)) return;
				entries.set(sequence, null);
				entries.set(
					sequence,
					await get(`/v1/entries/${sequence}`, { consistency: "stale" }, signal).catch((error) => {
						if (aborted(error) || !(error instanceof ApiError) || error.code !== "unauthorized") throw error;
						return null;
					}),
				);
			}),
		);
	/**
	 * Adds the first entries that match a filter, and reports whether there are more.
	 * @param {Query} filter
	 */
	const find = async (filter) => {
		let found = 0;
		for await (const { texts, last } of pages({ ...filter, limit: maxEffects }, signal)) {
			for (const other of texts.map((text) => JSON.parse(text))) if (other.sequence !== e.sequence) entries.set(other.sequence, other);
			if ((found += texts.length) >= maxEffects) return !last;
		}
		return false;
	};
	await read([...(e.causes ?? []), e.verdict?.permit, e.verdict?.emergency]);
	// The request of an operation is that of its permit.
	const permit = entries.get(e.verdict?.permit ?? -1);
	const asked = [...entries.values()].find((other) => other?.workspace === "system" && other.kind === "governance.escalate");
	const decided = e.workspace === "system" ? e.payload.data?.request_seq : undefined;
	const request = e.verdict?.request ?? permit?.verdict?.request ?? decided ?? asked?.sequence;
	const effects = (/** @type {number} */ cause) => find({ cause, from: cause });
	const [more] = await Promise.all([
		effects(e.sequence),
		...(request === undefined
			? []
			: [
					read([request]),
					request !== e.sequence && effects(request),
					find({ workspace: "system", kind: "governance.*", subject: request, from: request }), // decisions name their request as the subject
				]),
	]);
	return { entries, request, more };
}
