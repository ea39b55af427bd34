// Lists the causes of the cluster's problems, each with its remedy.

import { command, h, icon, prose, visible } from "../dom.js";
import { plural } from "../format.js";
import { capitalised, statement } from "../statement.js";

/** The codes whose texts are too long for a heading. */
const wordy = ["running_out", "events_refused", "events_slowed"];

/** The codes of absent members. Their remedies begin with a start, and go on with steps that can't be undone. */
const absent = ["node_down", "quorum_lost", "standby_behind"];

/** @param {Health} health */
export function problems({ items, problems: all = [] }) {
	if (all.length === 0) return null;
	const rows = (items ?? all).map(row); // a node of the previous release folds nothing
	if (items?.some((item) => item.count > 1) || rows.length < all.length) {
		const summary = h("summary", null, `All ${plural(all.length, "problem")}, one by one`);
		rows.push(h("li", { class: "fold", "data-key": "all" }, h("details", null, summary, h("ul", null, all.map(row)))));
	}
	return h("ul", { class: "problems", "aria-label": "Problems" }, rows);
}

/** @param {Problem & Partial<HealthItem>} item */
function row({ code = "", severity, problem, remedy = "", now, past }) {
	const { claim, details } = wordy.includes(code) ? statement(problem) : { claim: prose(capitalised(problem)), details: "" };
	const label = now ? h("span", null, "Refusing now: ") : h("span", { class: "unseen" }, `${past ? "earlier" : severity}: `);
	const { advice, beside } = absent.includes(code) ? startFirst(remedy) : commandApart(remedy);
	return h(
		"li",
		{ class: now ? "warning" : severity },
		h(
			"div",
			null,
			h("h2", null, icon(past ? "check" : "warn"), h("span", null, label, claim)),
			details && h("p", null, details),
			advice,
			code && h("p", null, "Code: ", h("code", null, visible(code))),
		),
		beside,
	);
}

/**
 * Folds the part of a remedy that is for a member that won't return.
 * @param {string} remedy
 */
function startFirst(remedy) {
	const [, first = remedy, rest] = /^(.*?\.) (If [^.,]*\b(?:lost|gone)\b.*)$/s.exec(remedy) ?? [];
	const otherwise = rest && h("details", null, h("summary", null, "If that is impossible"), h("p", null, prose(rest)));
	return { advice: [h("p", null, prose(first)), otherwise], beside: null };
}

/**
 * Sets a final sentence that ends with a command apart, with the command ready to copy.
 * @param {string} remedy
 */
function commandApart(remedy) {
	const [, advice = remedy, lead, last] = /^(.*\.) ([^.`]+) \(`(exonode [^`]+)`\)\.$/s.exec(remedy) ?? [];
	return {
		advice: advice && h("p", null, prose(advice)),
		beside: last && h("div", null, h("p", null, prose(`${lead}:`)), command(visible(last))),
	};
}
