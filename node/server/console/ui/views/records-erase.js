// The dialog that erases entries: a preview, a confirmation, and then the request or the result.

import { post } from "../api.js";
import { confirmation, fill, openDialog } from "../dialog.js";
import { h } from "../dom.js";
import { followErasure } from "../erasure-result.js";
import { folded, particulars, prospect, remainders } from "../erasure.js";
import { number, plural } from "../format.js";
import { doubts, failure, loading, state } from "../states.js";
import { askForSelection, nearMisses, selectionFacts, withoutSearch } from "./records-selection.js";

/**
 * Opens the dialog. Without a request, it asks for a selection first.
 * @param {v1.ErasureRequest} [request]
 */
export function eraseDialog(request) {
	const dialog = openDialog("Erase payloads");
	if (request) preview(dialog, request);
	else askForSelection(dialog, "Erase…", (part, selection) => preview(part, { selection }));
}

/** @param {Dialog} dialog @param {v1.ErasureRequest} request */
async function preview(dialog, { selection, rest_of, reason }) {
	if (selection && Object.keys(selection).length === 0) {
		return fill(dialog, state("Search first", "An erasure covers the entries that match the search, such as those of one person."));
	}
	const chosen = selection
		? selectionFacts(selection)
		: h("p", { class: "selection" }, `The entries of erasure ${number(rest_of)}, which had to leave some`);
	fill(dialog, chosen, loading("Reading the entries"));
	/** @type {Erasure} */
	let e;
	try {
		e = await post("/v1/erasure-preview", { selection, rest_of }, dialog.signal, true);
	} catch (error) {
		return fill(dialog, chosen, failure(error, "These entries can't be erased"));
	}
	const again = (/** @type {Record<string, string>} */ changed) => preview(dialog, { selection: changed, reason });
	const missed = [...doubts(e), selection && nearMisses(dialog, selection, e.near_misses, again)];
	const remember = Boolean(e.selector_until);
	if (e.entries === 0 && !remember) {
		return fill(
			dialog,
			chosen,
			missed,
			remainders(e),
			state(
				"No event matches",
				"The cluster's own entries are permanent, and a search in payloads doesn't find those that are already erased.",
			),
		);
	}
	const pinned = selection && { ...selection, to: String(Math.min(Number(selection.to ?? Infinity), e.chain_size)) }; // later entries aren't covered

	/** @param {string} reason */
	async function run(reason) {
		const started = await post("/v1/erasures", { selection: pinned, rest_of, at_most: e.to_erase, remember, reason }, dialog.signal);
		return followErasure(started, dialog.signal);
	}

	/** @param {string} reason */
	async function check(reason) {
		if (!selection) return undefined;
		return (await post("/v1/erasure-preview", { selection: withoutSearch(selection), reason }, dialog.signal, true)).name_warning;
	}
	const undecided = e.to_erase > 0 && Boolean(e.search?.others) && !selection?.others && !selection?.subject;
	const byPerson = { ...selection, person: selection?.person ?? selection?.actor ?? "" };
	const choices = h(
		"div",
		{ class: "buttons" },
		h("a", { href: `#events?${new URLSearchParams({ ...byPerson, others: "only" })}` }, "Show them"),
		h("button", { type: "button", onclick: () => again({ ...byPerson, others: "omit" }) }, "Leave them out"),
		undecided && h("button", { type: "button", onclick: () => again({ ...selection, others: "include" }) }, "Erase them too"),
	);
	const share = e.to_erase < e.entries ? `${number(e.to_erase)} of ` : "";
	fill(
		dialog,
		h(
			"h3",
			{ class: "decision" },
			`${share}${plural(e.entries, "entry")} to erase`,
			e.erased > 0 && `, ${number(e.erased)} already erased`,
		),
		chosen,
		missed,
		prospect(e, choices),
		folded(
			h(
				"p",
				null,
				h("span", { class: "of-approvals" }, "The count includes requests and calls. "),
				"Entries that arrive later aren't covered.",
			),
			particulars(e),
		),
		undecided && h("p", null, "First choose what becomes of the entries about someone or something else."),
		(e.to_erase > 0 || remember) &&
			!undecided &&
			confirmation(dialog, {
				verb: e.to_erase > 0 ? `Erase ${plural(e.to_erase, "payload")}` : "Erase what senders restore",
				deletes: true,
				reason,
				check,
				run,
				later: "The cluster erases the payloads",
			}),
	);
	dialog.body.scrollIntoView({ block: "nearest" });
}
