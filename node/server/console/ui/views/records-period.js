// The dialogs that propose a retention period, remove one, and resume expiry.

import { post, rpc } from "../api.js";
import { partsOf, previewDeletion, question, selected } from "../deletion.js";
import { askFirst, confirmation, field, fill, openDialog, outcome, textInput } from "../dialog.js";
import { h } from "../dom.js";
import { entryLink, randomId } from "../format.js";
import { failure, loading } from "../states.js";
import { suggestions } from "../suggest.js";
import { amendments } from "./inbox-docket.js";

/** @param {v1.Period} [current]  The period to change. @param {Draft} [draft]  The changes so far. */
export function periodDialog(current, draft) {
	const parts = partsOf(current?.what ?? "*");
	const readonly = Boolean(current);
	const kind = textInput({ placeholder: "all", value: parts.kind, readonly });
	const workspace = textInput({ placeholder: "all", value: parts.workspace, readonly });
	const period = textInput({ placeholder: "such as 3 months", value: current?.for, required: true });
	const fields = [
		field("Kind", kind, suggestions(kind, "kind")),
		field("Workspace", workspace, suggestions(workspace, "workspace")),
		field("Keep for", period),
	];
	const help =
		"Write 90 days, 3 months, 7 years or forever. A period counts from when an event was recorded, and also applies to existing events.";
	const title = draft ? "Add a period to the proposal" : current ? "Change a period" : "Set a period";
	askFirst(openDialog(title), fields, help, (part) => {
		const what = [workspace.value.trim(), kind.value.trim() || "*"].filter(Boolean).join("/");
		preview(part, { what, for: period.value.trim() }, draft);
	});
}

/** @param {v1.Period} period */
export const removalDialog = ({ what }) => preview(openDialog("Remove a period"), { what, remove: true });

/** @param {Draft | undefined} draft @param {PeriodChange} change @param {AbortSignal} signal @returns {Promise<Draft>} */
async function withChange(draft, change, signal) {
	/** @type {{policy: string, canonical: string, from_revision: number, for?: string, warning?: string}} */
	const next = await post("/v1/policy/retain", { ...change, policy: draft?.policy }, signal, true);
	const others = draft?.changes.filter((c) => c.what !== change.what) ?? [];
	return {
		policy: next.canonical,
		document: next.policy,
		fromRevision: draft?.fromRevision ?? next.from_revision,
		changes: [...others, { ...change, for: next.for, warning: next.warning }],
	};
}

/** @param {PeriodChange} change */
function inWords(change) {
	if (change.remove) return h("p", null, "Remove the period of ", selected(change.what), ". A wider period then applies, if there is one.");
	return h(
		"p",
		null,
		"Keep the payloads of ",
		selected(change.what),
		" for ",
		h("b", null, change.for === "forever" ? "ever" : change.for),
		".",
	);
}

/** @param {Dialog} dialog @param {PeriodChange} change @param {Draft} [earlier] */
async function preview(dialog, change, earlier) {
	fill(dialog, loading("Counting the payloads"));
	/** @type {Draft} */
	let draft;
	try {
		draft = await withChange(earlier, change, dialog.signal);
	} catch (error) {
		return fill(dialog, failure(error, "This period can't be proposed"));
	}
	const { policy, fromRevision, changes } = draft;
	const deletion = await previewDeletion(
		{ policy: draft.document }, // it spells the periods out, so only the changes can warn of an “m”
		dialog.signal,
		changes.flatMap((c) => c.warning ?? []),
	);
	const id = `period-${randomId()}`; // a retry uses the same

	/** @param {string} reason */
	async function run(reason) {
		const { sequence } = await rpc("PolicyService/Amend", { id, policy, fromRevision, reason }, dialog.signal);
		return outcome("The change is in force", "Entry ", entryLink(sequence), " records it.");
	}
	function addAnother() {
		dialog.close();
		periodDialog(undefined, draft);
	}
	const rivals = amendments().map((r) =>
		h(
			"p",
			{ class: "warning" },
			h("a", { href: `#inbox/${r.sequence}` }, `Request ${r.sequence}`),
			" also changes the policy, and only one of the two can take effect. Wait until that request is in force, or withdraw or reject it there, and propose all periods together.",
		),
	);
	fill(
		dialog,
		h(
			"div",
			{ class: "selection" },
			changes.map(inWords),
			h("button", { type: "button", class: "as-link", onclick: addAnother }, "Add another period"),
		),
		rivals,
		deletion.content,
		confirmation(dialog, { verb: "Propose", deletes: deletion.deletes, fields: question(deletion), run, later: "The policy changes" }),
	);
}

export async function resumeDialog() {
	const dialog = openDialog("Resume expiry");
	fill(dialog, loading("Counting the payloads"));
	const { content, deletes } = await previewDeletion({ resume: true }, dialog.signal);

	/** @param {string} reason */
	async function run(reason) {
		const { sequence } = await rpc("RedactionService/ResumeExpiry", { reason }, dialog.signal);
		return outcome("Expiry has resumed", "Entry ", entryLink(sequence), " records it.");
	}
	fill(
		dialog,
		h("p", null, "Check the nodes' clocks first. After a restore or a recovery, repeat the holds and periods that were lost."),
		content,
		confirmation(dialog, { verb: "Resume expiry", deletes, run, later: "Expiry resumes" }),
	);
}
