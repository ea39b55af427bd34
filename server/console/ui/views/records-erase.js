// The dialog that erases entries: a preview, a confirmation, and then the request or the result.

import { post } from "../api.js";
import { confirmation, fill, openDialog } from "../dialog.js";
import { h } from "../dom.js";
import { followErasure, survey } from "../erasure.js";
import { number, plural } from "../format.js";
import { doubts, failure, loading, state } from "../states.js";
import { askForSelection, selectionFacts } from "./records-selection.js";

/**
 * Opens the dialog. Without a request, it asks for a selection first.
 * @param {v1.ErasureRequest} [request]
 */
export function eraseDialog(request) {
	const dialog = openDialog("Erase payloads");
	if (request) preview(dialog, request);
	else askForSelection(dialog, "Erase…", (part, selection) => preview(part, { selection }));
}

/** @param {import("../dialog.js").Dialog} dialog @param {v1.ErasureRequest} request */
async function preview(dialog, { selection, rest_of, reason }) {
	if (selection && Object.keys(selection).length === 0) {
		return fill(dialog, state("Search first", "An erasure covers the entries that match the search, such as those of one person."));
	}
	const chosen = selection
		? selectionFacts(selection)
		: h("p", { class: "selection" }, `The entries of erasure ${number(rest_of)}, which had to leave some`);
	fill(dialog, chosen, loading("Reading the entries"));
	/** @type {import("../erasure.js").Erasure} */
	let e;
	try {
		e = await post("/v1/erasure-preview", { selection, rest_of }, dialog.signal, true);
	} catch (error) {
		return fill(dialog, chosen, failure(error, "These entries can't be erased"));
	}
	if (e.entries === 0) {
		return fill(
			dialog,
			chosen,
			doubts(e),
			state(
				"No event matches",
				"The cluster's own entries are permanent, and a search in payloads doesn't find those that are already erased.",
			),
		);
	}
	const pinned = selection && { ...selection, to: String(Math.min(Number(selection.to ?? Infinity), e.chain_size)) }; // later entries aren't covered

	/** @param {string} reason */
	async function run(reason) {
		const started = await post("/v1/erasures", { selection: pinned, rest_of, at_most: e.to_erase, reason }, dialog.signal);
		return followErasure(started, dialog.signal);
	}
	fill(
		dialog,
		chosen,
		h(
			"p",
			null,
			plural(e.entries, "entry"),
			h("span", { class: "of-approvals" }, ", with their requests and calls"),
			": ",
			h("b", null, `${number(e.to_erase)} to erase`),
			e.erased > 0 && `, ${number(e.erased)} already erased`,
			". Entries that arrive later aren't covered.",
		),
		doubts(e),
		survey(e),
		e.to_erase > 0 &&
			confirmation(dialog, {
				verb: `Erase ${plural(e.to_erase, "payload")}`,
				deletes: true,
				reason,
				run,
				later: "The cluster erases the payloads",
			}),
	);
}
