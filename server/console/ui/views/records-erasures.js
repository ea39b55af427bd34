// Lists erasures with their results, and offers to erase what they had to leave.

import { get } from "../api.js";
import { offer } from "../deletion.js";
import { fill, openDialog } from "../dialog.js";
import { h, patch, visible } from "../dom.js";
import { followErasure } from "../erasure.js";
import { entryLink, number, plural, time } from "../format.js";
import { failure } from "../states.js";
import { rowButton, table } from "../table.js";

/**
 * Reads the newest erasures, other than those that wait for approval.
 * @param {number} pages @param {AbortSignal} signal
 */
export async function readErasures(pages, signal) {
	/** @type {v1.ErasureSummary[]} */
	const all = [];
	/** @type {number | undefined} */
	let to;
	for (let i = 0; i < pages; i++) {
		const page = await get("/v1/erasures", { to }, signal);
		all.push(...page.erasures);
		to = page.next;
		if (!to) break;
	}
	return { erasures: all.filter((e) => e.sequence), more: Boolean(to) };
}

/**
 * Returns an offer for each erasure whose remaining payloads can be erased now.
 * @param {v1.ErasureSummary[]} erasures @param {AbortSignal} signal
 */
export async function rests(erasures, signal) {
	const offers = [];
	for (const { sequence, reason } of erasures.filter((e) => e.state === "done" && e.remaining > 0)) {
		/** @type {import("../erasure.js").Erasure} */
		const { rest } = await get(`/v1/erasures/${sequence}`, {}, signal);
		const text = `Erasure ${number(sequence)} (“${reason}”) had to leave ${plural(rest, "payload")}, which can be erased now.`;
		if (rest) offers.push(offer({ text, erasure: { rest_of: sequence, reason } }));
	}
	return offers;
}

/**
 * Returns an element that fills itself with those offers, for all erasures.
 * @param {AbortSignal} signal
 */
export function restOffers(signal) {
	const element = h("div", { class: "report", "data-key": Math.random() });
	readErasures(Infinity, signal)
		.then(({ erasures }) => rests(erasures, signal))
		.catch((error) => failure(error, "Unfinished erasures couldn't be looked for"))
		.then((content) => patch(element, content));
	return element;
}

/** @param {v1.ErasureSummary[]} erasures */
export const erasureTable = (erasures) =>
	table(
		["Erasure", "Reason", "Started", "Result", ""],
		erasures.map((e) => [
			entryLink(e.sequence),
			visible(e.reason),
			time(e.time),
			result(e),
			rowButton("Show result", `Show the result of erasure ${e.sequence}`, () => resultDialog(e)),
		]),
	);

/** @param {v1.ErasureSummary} e */
function result({ state, entries, remaining }) {
	if (state !== "done") return `erasing ${plural(entries, "payload")}`;
	if (remaining === 0) return `${plural(entries, "payload")} erased`;
	return h("b", null, `${number(entries - remaining)} of ${plural(entries, "payload")} erased`);
}

/** @param {v1.ErasureSummary} e */
function resultDialog({ sequence = 0, reason }) {
	const dialog = openDialog(`Erasure ${number(sequence)}`);
	fill(dialog, h("p", { class: "selection" }, visible(`Reason: ${reason}`)), followErasure(sequence, dialog.signal));
}
