// The dialog that erases the entries of a search: a preview, a confirmation, and then the request or the result.

import { ApiError, post } from "../api.js";
import { h, icon, patch, visible } from "../dom.js";
import { followErasure, survey } from "../erasure.js";
import { number, plural } from "../format.js";
import { failure, loading, state } from "../states.js";
import { described, selection } from "./events-filter.js";
import { refresh } from "./inbox-docket.js";

/**
 * Opens the dialog. It keeps the selection with which it was opened, and closes when end is aborted.
 * @param {HTMLElement} root @param {Record<string, string>} filter @param {AbortController} end
 * @param {() => void} reload  Is called when the dialog closes, if payloads on screen may be gone.
 */
export async function eraseDialog(root, filter, end, reload) {
	const chosen = selection(filter);
	const body = h("div", { class: "erasure" }, loading("Reading the entries"));
	const dialog = h("dialog", { class: "erase", "aria-label": "Erase payloads", onclose: () => end.abort() },
		h("header", null, h("h2", null, "Erase payloads"), h("button", { type: "button", class: "plain", "aria-label": "Close", onclick: () => end.abort() }, icon("cross"))),
		h("dl", { class: "facts" }, described(chosen).map(([label, value]) => [h("dt", null, label), h("dd", null, typeof value === "string" ? visible(value) : value)])), body);
	root.appendChild(dialog).showModal();
	end.signal.addEventListener("abort", () => (dialog.close(), dialog.remove()));
	if (Object.keys(chosen).length === 0) return patch(body, state("Search first", "An erasure covers the entries that match the search, such as those of one subject."));

	/** @type {import("../erasure.js").Erasure} */
	let e;
	try {
		e = await post("/v1/erasure-preview", { selection: chosen }, end.signal, true);
	} catch (error) {
		return patch(body, failure(error, "These entries can't be erased"));
	}
	if (e.entries === 0) return patch(body, state("No event matches", "The cluster's own entries are permanent, and a search in payloads doesn't find those that are already erased."));
	const pinned = { ...chosen, to: String(Math.min(Number(chosen.to ?? Infinity), e.chain_size)) }; // later entries aren't covered

	const [reason, result] = [h("input", { autocomplete: "off", required: true, placeholder: "A ticket, without personal data" }), h("div")];
	const sure = h("input", { type: "checkbox", required: true });
	// There is no form element, so Enter in a field erases nothing.
	const controls = h("fieldset", { class: "confirm" },
		h("label", null, h("span", null, "Reason, which the chain keeps for ever"), reason),
		h("label", { class: "stay" }, sure, "I understand that this can't be undone"), result,
		h("div", { class: "buttons" }, h("button", { type: "button", class: "danger", "data-writes": true, onclick: erase }, `Erase ${plural(e.to_erase, "payload")}`),
			h("button", { type: "button", onclick: () => end.abort() }, "Cancel")));
	patch(body, h("p", null, `${plural(e.entries, "entry")}, with their requests and calls: `, h("b", null, `${number(e.to_erase)} to erase`),
		e.erased > 0 && `, ${number(e.erased)} already erased`, ". Entries that arrive later aren't covered."), survey(e), e.to_erase > 0 && controls);

	async function erase() {
		reason.value = reason.value.trim();
		if (!reason.reportValidity() || !sure.reportValidity()) return;
		controls.disabled = true;
		patch(result, loading("Starting the erasure"));
		try {
			patch(body, followErasure(await post("/v1/erasures", { selection: pinned, at_most: e.to_erase, reason: reason.value }, end.signal), end.signal));
			end.signal.addEventListener("abort", reload);
		} catch (error) {
			controls.disabled = false;
			if (!(error instanceof ApiError && error.code === "escalated")) return patch(result, failure(error));
			patch(body, h("div", { role: "status" }, state("This needs approval",
				h("p", null, "The cluster erases the payloads once ", h("a", { href: `#inbox/${error.sequence}` }, `request ${error.sequence}`), " is approved. That page then shows the result."))));
			refresh();
		}
	}
}
