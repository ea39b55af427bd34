// The dialogs that place a hold, list its entries, and release it.

import { ApiError, rpc, slowRpc } from "../api.js";
import { previewDeletion } from "../deletion.js";
import { confirmation, field, fill, openDialog, outcome, textInput } from "../dialog.js";
import { h, visible } from "../dom.js";
import { entryLink, number, plural, randomId } from "../format.js";
import { failure, loading, remarks, state } from "../states.js";
import { entriesDialog } from "./records-entries.js";
import { restOffers } from "./records-erasures.js";
import { askForSelection, nearMisses, selectionFacts, withoutSearch } from "./records-selection.js";

/**
 * Returns "30 entries" or "at least 30 entries".
 * @param {v1.HoldCoverage} coverage
 */
export const covered = ({ entries, exact } = {}) => `${exact ? "" : "at least "}${plural(entries, "entry")}`;

/**
 * Opens the dialog that places a hold. Without a selection, it asks for one first.
 * @param {Record<string, string>} [selection]
 */
export function holdDialog(selection) {
	const dialog = openDialog("Place a hold");
	if (selection) preview(dialog, selection);
	else askForSelection(dialog, "Hold…", preview);
}

/**
 * Opens the dialog that adds entries to a hold's list.
 * @param {v1.Hold} hold
 */
export function extendDialog(hold) {
	askForSelection(openDialog(`Add entries to hold ${visible(hold.id)}`), "Hold…", (part, selection) => preview(part, selection, hold));
}

/** @param {Dialog} dialog @param {Filter} selection @param {v1.Hold} [extended] */
async function preview(dialog, selection, extended) {
	const chosen = selectionFacts(selection);
	fill(dialog, chosen, loading("Reading the entries"));
	/** @type {v1.PlacedHold} */
	let found;
	try {
		found = await slowRpc("RedactionService/PlaceHold", { id: extended?.id, selection, preview: true }, dialog.signal);
	} catch (error) {
		return fill(dialog, chosen, failure(error, "These entries can't be held"));
	}
	const missed = nearMisses(dialog, selection, found.nearMisses, (changed) => preview(dialog, changed, extended));
	if (found.listed && !Number(found.coverage?.entries ?? 0)) {
		return fill(
			dialog,
			chosen,
			remarks(found.hints ?? [], "warning"),
			missed,
			state("There is nothing to hold", "Check the spelling. A hold with these filters needs at least one entry that matches now."),
		);
	}
	const name = textInput({ placeholder: "Such as case-7" });
	const fallback = extended?.id ?? `hold-${randomId()}`; // a retry uses the same
	const tried = new Set([fallback]);

	/** @param {string} reason */
	async function run(reason) {
		const id = name.value.trim() || fallback;
		if (!tried.has(id)) await checkUnused(id, dialog.signal);
		tried.add(id);
		/** @type {v1.PlacedHold} */
		const placed = await slowRpc("RedactionService/PlaceHold", { id, reason, selection }, dialog.signal);
		return [
			outcome(
				`Hold ${visible(id)} covers ${covered(placed.coverage)}`,
				"Their payloads can't be erased, and don't expire, until the hold is released in ",
				h("a", { href: "#records", onclick: dialog.close }, "Records"),
				".",
			),
			caveats(placed),
		];
	}

	/** @param {string} reason */
	async function check(reason) {
		if (!found.listed) return undefined;
		const trial = { id: name.value.trim(), reason, selection: withoutSearch(selection), preview: true };
		return (await slowRpc("RedactionService/PlaceHold", trial, dialog.signal)).nameWarning;
	}
	const adds = Number(found.added ?? 0) > 0 ? `Add ${plural(found.added, "entry")}` : "Cover later matches";
	fill(
		dialog,
		chosen,
		h("p", null, h("b", null, `The hold would cover ${covered(found.coverage)}`, extended && `, ${number(found.added)} of them new`, ".")),
		caveats(found, missed),
		confirmation(dialog, {
			verb: extended ? adds : "Place the hold",
			fields: !extended && field("Name of the hold (optional)", name),
			reason: extended?.reason,
			check,
			run,
			later: "Nothing is held yet. The hold begins",
		}),
	);
}

/**
 * Refuses a name that an active hold has. The node would add the entries to that hold, and one release would free both cases.
 * @param {string} id @param {AbortSignal} signal
 */
async function checkUnused(id, signal) {
	/** @type {v1.Holds} */
	const { holds = [] } = await rpc("RedactionService/ListHolds", { skipCoverage: true }, signal);
	if (holds.some((hold) => hold.id === id)) {
		const hint = "choose another name, or add these entries to that hold in Records";
		throw new ApiError("conflict", `A hold named ${visible(id)} already exists`, hint);
	}
}

/** @param {v1.PlacedHold} placed @param {Leaf} [missed] */
const caveats = ({ coverage, hints = [], notes = [] }, missed) => [
	...remarks([coverage?.warning, ...hints], "warning"),
	missed,
	...remarks([coverage?.limit, ...notes]),
];

/** @param {v1.Hold} hold */
export async function releaseDialog({ id, reason: placedFor }) {
	const dialog = openDialog(`Release hold ${visible(id)}`);
	fill(dialog, loading("Counting the payloads"));
	const { content, deletes } = await previewDeletion({ release: id }, dialog.signal);

	/** @param {string} reason */
	async function run(reason) {
		const { sequence } = await rpc("RedactionService/ReleaseHold", { id, reason }, dialog.signal);
		return [outcome("The hold is released", "Entry ", entryLink(sequence), " records it."), restOffers(dialog.signal)];
	}
	fill(
		dialog,
		h("p", { class: "selection" }, visible(`Placed for: ${placedFor}`)),
		content,
		confirmation(dialog, { verb: "Release the hold", deletes, run, later: "The hold ends" }),
	);
}

/** @param {v1.Hold} hold */
export const heldEntriesDialog = ({ id }) =>
	entriesDialog(`Entries of hold ${visible(id)}`, async (signal) => {
		/** @type {v1.Holds} */
		const { entries = [] } = await rpc("RedactionService/ListHolds", { entriesOf: id, skipCoverage: true }, signal);
		return entries.map(Number);
	});
