// Lists erasures with their results, and offers to erase what they had to leave.

import { get, pause } from "../api.js";
import { fill, openDialog } from "../dialog.js";
import { h, patch, visible } from "../dom.js";
import { followErasure, numberOf, verdictLine } from "../erasure-result.js";
import { localProse, number, plural, sentence, time } from "../format.js";
import { hasFullRole } from "../session.js";
import { failure } from "../states.js";
import { rowButton, table } from "../table.js";
import { eraseDialog } from "./records-erase.js";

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
	for (const { reason, ...e } of erasures.filter((e) => e.state === "done" && e.remaining > 0)) {
		const sequence = numberOf(e);
		/** @type {Erasure} */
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

/** @param {v1.ErasureSummary[]} erasures @param {AbortSignal} signal */
export function erasureTable(erasures, signal) {
	const results = new Map(erasures.map((e) => [e, h("div", null, e.verdict ? verdictLine(e.verdict) : "Checking…")]));
	followVerdicts(new Map(results), signal).catch(failure);
	return table(
		["Erasure", "Result", "Reason", "Started", ""],
		erasures.map((e) => [
			number(numberOf(e)),
			results.get(e),
			visible(e.reason),
			time(e.time),
			rowButton("Show result", `erasure ${numberOf(e)}`, () => resultDialog(e)),
		]),
	);
}

/**
 * Asks for the verdicts that are missing or pending, one at a time, for as long as their cells are shown.
 * @param {Map<v1.ErasureSummary, HTMLElement>} cells @param {AbortSignal} signal
 */
async function followVerdicts(cells, signal) {
	for (let delay = 250; cells.size > 0; delay = Math.min(2 * delay, 60_000)) {
		await pause(delay, signal);
		let stalled = false; // while a node is down, all erasures are pending, so one question is enough
		for (const [e, cell] of [...cells].reverse()) {
			const settled = e.verdict && e.verdict.outcome !== "pending";
			if (settled || !cell.isConnected) {
				cells.delete(e);
				continue;
			}
			if (stalled && e.verdict) continue;
			try {
				e.verdict = (await get(`/v1/erasures/${e.sequence}`, {}, signal)).verdict;
				stalled = e.verdict?.outcome === "pending";
				patch(cell, verdictLine(e.verdict));
			} catch (error) {
				patch(cell, failure(error, "Unknown"));
			}
		}
	}
}

/** @param {v1.ErasureSummary} e */
function resultDialog(e) {
	const dialog = openDialog(`Erasure ${number(numberOf(e))}`);
	fill(dialog, followErasure(numberOf(e), dialog.signal), h("small", null, visible(`Reason: ${e.reason}`)));
}

/**
 * Returns an erasure that the node suggests, with the button that previews it.
 * @param {v1.Offer} o
 */
export function offer({ text, erasure }) {
	const button = h("button", { type: "button", onclick: () => eraseDialog(erasure) }, erasure.rest_of ? "Erase the rest…" : "Erase these…");
	return h(
		"div",
		{ class: "offer" },
		h("p", null, localProse(sentence(text))),
		hasFullRole("operator") ? button : h("small", null, "An operator can erase them."),
	);
}
