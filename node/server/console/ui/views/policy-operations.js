// Shows what a policy makes of the API's operations, and which of its items don't do what they say.

import { h, prose } from "../dom.js";
import { sentence } from "../format.js";
import { code } from "../verdict.js";
import { table } from "./policy-lists.js";

/**
 * Reports whether a policy's description can change without an amendment.
 * @param {DescribedPolicy | undefined} p
 */
export const dependsOnMembers = (p) => Boolean(p?.operations?.some((o) => o.guarded));

/** @param {DescribedPolicy} p */
export function gaps(p) {
	return (
		p.gaps &&
		h(
			"section",
			{ class: "gaps" },
			h("h2", null, "Items that don't do what they say"),
			p.gaps.map((g) => h("p", null, h("span", { class: "alarm" }, sentence(g.problem)), " ", prose(g.remedy))),
		)
	);
}

/** @type {Record<string, string>} */
const outcomes = { deny: "denied", refuse: "refused", permit: "no approval", warn: "no approval" };

/** @param {Case} c */
function needs(c) {
	const outcome = c.asks?.join(", and ") ?? outcomes[c.decision];
	return h("div", null, c.when ? `${c.when}: ${outcome}` : outcome);
}

/** @param {DescribedPolicy} p */
export function operations(p) {
	const row = (/** @type {ApiOperation} */ o) => [
		o.action,
		o.name && code(o.name),
		o.cases ? o.cases.map(needs) : `never waits: ${o.reason}`,
	];
	return (
		p.operations &&
		h(
			"details",
			{ class: "operations", "data-key": "operations" },
			h("summary", null, "Operations of the cluster"),
			table(["To", "Name in a policy", "Needs"], p.operations.map(row)),
		)
	);
}

/** @param {string[]} texts  The notes of a policy's check. */
export function notes(texts) {
	return h(
		"details",
		{ class: "notes" },
		h("summary", null, "What one person can do alone"),
		texts.map((text) => h("p", null, sentence(text))),
	);
}
