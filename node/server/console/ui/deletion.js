// Shows what a change would delete. The node computes that, so the proposer and the approver see the same.

import { post } from "./api.js";
import { tick } from "./dialog.js";
import { h, patch, visible } from "./dom.js";
import { kindTable } from "./erasure.js";
import { localProse, number, sentence, time } from "./format.js";
import { failure, loading, remarks } from "./states.js";
import { table } from "./table.js";
import { offer } from "./views/records-erasures.js";

/**
 * Asks what a change would delete. If the node can't say, the preview says that, and counts as deleting.
 * @param {DeletionCause} change @param {AbortSignal} signal
 * @param {string[]} given  Warnings about periods as they were typed. They replace those about the stored periods.
 * @returns {Promise<Preview>}
 */
export async function previewDeletion(change, signal, given = []) {
	try {
		/** @type {v1.Deletion} */
		const d = await post("/v1/deletion-preview", change, signal, true);
		const warnings = given.length >= d.warnings.length ? given : d.warnings;
		return { content: describe({ ...d, warnings }), deletes: d.payloads > 0, warnings };
	} catch (error) {
		const problem = failure(error, "This may erase payloads for good, and their number is unknown");
		return { content: h("div", { class: "report" }, remarks(given, "warning"), problem), deletes: true, warnings: given };
	}
}

/**
 * Returns a section that fills itself with a preview. It is busy until then.
 * @param {Promise<Preview>} preview
 */
export function deletionSection(preview) {
	const title = h("h3", null, "What would be erased");
	const section = h("section", { class: "deletion", "data-key": Math.random() }, title, loading("Counting the payloads"));
	preview.then(({ content }) => patch(section, title, content));
	return section;
}

/**
 * Returns the question that a preview's warnings call for.
 * @param {Preview} preview
 */
export const question = ({ warnings }) => warnings.length > 0 && tick("I have read the warning, and mean this period");

/** @param {v1.Deletion} d */
function describe(d) {
	const rows = d.periods.map((p) => [selected(p.what), p.for, ...periodCounts(p)]);
	const unused = d.periods.filter((p) => p.for !== "forever" && !p.payloads && !p.later && !p.held);
	const offers = d.warnings.length > 0 ? [] : d.offers; // a mistaken period would offer to erase nearly everything
	return h(
		"div",
		{ class: "report" },
		remarks(d.warnings, "warning"),
		h("p", { class: d.payloads > 0 && "alarm" }, h("b", null, localProse(d.summary))),
		table(["Events", "Kept for", "#Expire at once", "#Expire later", "#Held", "Next expiry"], rows),
		unused.map((p) =>
			h(
				"p",
				{ class: "warning" },
				"No payload was found for the period of ",
				selected(p.what),
				". If you expected some, check the spelling.",
			),
		),
		d.kinds.length > 0 && kindTable(d.kinds),
		remarks(d.notes),
		// A hold still covers the rest of an erasure, so that has no button yet.
		offers.map((o) => (o.erasure.rest_of ? remarks([`${sentence(o.text)} Records offers that after the release.`]) : offer(o))),
	);
}

/**
 * Returns the workspace and the kind that a period selects. "" stands for all.
 * @param {string} what
 */
export function partsOf(what) {
	const [kind, workspace = ""] = what.split("/").reverse();
	return { workspace, kind: kind === "*" ? "" : kind };
}

/**
 * Says which events a period selects.
 * @param {string} what
 */
export function selected(what) {
	const { workspace, kind } = partsOf(what);
	return h("span", null, kind ? h("code", null, visible(kind)) : "all kinds", workspace && visible(` in ${workspace}`));
}

/**
 * Returns the cells with a period's counts and its next expiry. The node doesn't count payloads that stay for ever.
 * @param {v1.Period} p
 */
export const periodCounts = (p) =>
	p.for === "forever" ? ["", "", "", "never"] : [number(p.payloads), number(p.later), number(p.held), p.next && time(p.next)];
