// One entry of the Events view: its proof, verdict, history, payload and details.

import { followDeletions } from "../acts.js";
import { ApiError, get, getText, poll } from "../api.js";
import { csvHeader, csvLine } from "../csv.js";
import { command, copyButton, download, h, icon, patch, visible } from "../dom.js";
import { about, actorOf, concerns, content, deletable, happened } from "../entries.js";
import { followErasure } from "../erasure-result.js";
import { abridged } from "../erasure.js";
import { number, plural, short, time } from "../format.js";
import { indent } from "../json.js";
import { outline } from "../outline.js";
import { failure, loading, state } from "../states.js";
import { verdict } from "../verdict.js";
import { pivot } from "./events-filter.js";
import { history } from "./events-history.js";
import { notable } from "./events-outcome.js";
import { proof } from "./events-proof.js";
import { retention } from "./events-retention.js";
import { facts } from "./inbox-parts.js";

/** @param {HTMLElement} panel @param {string} item  Its sequence. @param {URLSearchParams} search  That of the list. @param {AbortSignal} signal */
export async function showEntry(panel, item, search, signal) {
	const close = h("a", { class: "close", href: `#events${String(search) && `?${search}`}`, "aria-label": "Close" }, icon("cross"));
	panel.append(h("header", null, loading(), close));
	let text = "";
	const path = `/v1/entries/${encodeURIComponent(item)}`;
	try {
		// A new entry may not have reached this node yet.
		text = (
			await getText(path, { consistency: "stale" }, signal).catch((error) =>
				error.code === "not_found" ? getText(path, {}, signal) : Promise.reject(error),
			)
		).trim();
	} catch (error) {
		if (!signal.aborted) panel.replaceChildren(h("header", null, failure(error, `Entry ${visible(item)} can't be shown`), close));
		return;
	}
	const withPayload = new AbortController();
	signal.addEventListener("abort", () => withPayload.abort());
	drawEntry(panel, item, text, close, search, withPayload.signal);
	if (!deletable(JSON.parse(text))) return;

	// Drawing the entry again also drops the receipt and the downloads, which have the payload.
	let [deletions, checked] = [0, 0];
	followDeletions(withPayload.signal, ({ affects }) => affects(Number(item)) && deletions++);
	poll(
		500,
		withPayload.signal,
		async () => {
			const known = deletions;
			if (checked === known) return;
			const now = (await getText(path, { consistency: "stale" }, signal)).trim();
			checked = known;
			if (deletable(JSON.parse(now))) return;
			withPayload.abort();
			drawEntry(panel, item, now, close, search, signal);
		},
		() => {},
	); // the next poll tries again
}

/**
 * @param {HTMLElement} panel @param {string} item @param {string} text  The entry's JSON. @param {HTMLElement} close
 * @param {URLSearchParams} search @param {AbortSignal} signal
 */
function drawEntry(panel, item, text, close, search, signal) {
	/** @type {Entry} */
	const e = JSON.parse(text);
	const act = e.kind === "governance.escalate" ? e.payload.data : e;
	const erases = e.workspace === "system" && act?.workspace === "system" && act.kind === "chain.erase";
	const body = h(
		"div",
		null,
		erases && erasure(e, signal),
		deletable(e) && retention(e.sequence, signal),
		h(
			"section",
			null,
			h("h3", null, "Payload ", h("small", null, [plural(e.payload.size, "byte"), e.payload.content_type].filter(Boolean).join(", "))),
			e.payload.lost
				? state("The payload is lost", `Entry ${e.payload.lost} records the loss. Its hash is still in the chain.`)
				: e.payload.redacted
					? state(e.payload.expired ? "The payload has expired" : "The payload was erased", "Its hash is still in the chain.")
					: e.payload.size
						? code(content(text), erases)
						: h("p", null, "The entry has none."),
		),
		e.beside &&
			h(
				"section",
				null,
				h("h3", null, "Payload of the event that waits ", h("small", null, "not covered by the receipt")),
				code(content(text, "beside"), erases),
			),
		e.verdict && h("div", { class: !notable(e) && "of-approvals" }, verdict(e.sequence, signal)),
		history(e, signal),
		details(e, search),
		h(
			"p",
			{ class: "buttons" },
			h("button", { type: "button", onclick: () => download(`entry-${e.sequence}.json`, `${text}\n`) }, "Download JSON"),
			h("button", { type: "button", onclick: (event) => saveCSV(e.sequence, event.currentTarget, signal) }, "Download CSV"),
		),
	);
	const shown = h("div", null, body);
	/** @param {boolean} refuted */
	const onresult = (refuted) => patch(shown, refuted ? h("details", null, h("summary", null, "Show the unverified entry"), body) : body);
	panel.replaceChildren(
		h(
			"header",
			null,
			h("h2", null, visible([concerns(e).kind !== e.kind && concerns(e).kind, about(e)].filter(Boolean).join(": ") || e.kind)),
			close,
			h("p", null, h("code", null, e.kind), `, entry ${number(e.sequence)}`),
			origin(e, search),
		),
		proof(Number(item), text, signal, onresult),
		shown,
	);
}

/**
 * Returns the section about an erasure or its request. The report reads every entry, so it waits for a click.
 * @param {Entry} e @param {AbortSignal} signal
 */
function erasure(e, signal) {
	const onclick = (/** @type {Event} */ event) =>
		/** @type {Element} */ (event.currentTarget).replaceWith(followErasure(e.sequence, signal));
	return h(
		"section",
		null,
		h("h3", null, "Erasure"),
		h("button", { type: "button", onclick }, "Show the summary"),
		command(`exonode list --erasure ${e.sequence} --limit 0`),
	);
}

/** @param {ReturnType<typeof content>} payload @param {boolean} erases */
function code({ text, form }, erases) {
	if (erases) text = abridged(text);
	const block = (/** @type {string} */ shown) => h("pre", { class: "code" }, visible(shown));
	if (form !== "json")
		return [form === "base64" && h("p", null, "It isn't text, so this is base64."), block(text.replaceAll("\r\n", "\n"))];
	// Indenting can make a text forty times as long.
	return [
		h("div", { class: "code outline" }, outline(text)),
		h("details", null, h("summary", null, "Show as JSON"), block(text.length > 100_000 ? text : indent(text))),
	];
}

/**
 * Says who did it and when, and which of that the cluster has checked.
 * @param {Entry} e @param {URLSearchParams} search
 */
function origin(e, search) {
	const [actor, { client_time }] = [actorOf(e), e.extra];
	const claimed = () => h("small", null, "as the sender claims");
	return facts(
		["Actor", actor && [pivot(search, "actor", actor), claimed()]],
		["Sent by", [pivot(search, "principal", e.principal), actor && h("small", null, "checked by the cluster")]],
		["Happened", client_time && [client_time === happened(e) ? time(client_time) : visible(client_time), claimed()]],
		["Recorded", time(e.time)],
	);
}

/** @param {Entry} e @param {URLSearchParams} search */
function details(e, search) {
	const { credential, on_behalf_of, client_key_id, traceparent, extensions } = e.extra;
	return h(
		"section",
		null,
		h("h3", null, "Details"),
		facts(
			["Subject", e.subject && pivot(search, "subject", e.subject)],
			["Workspace", pivot(search, "workspace", e.workspace)],
			["Source", pivot(search, "source", e.source)],
			["ID", e.id],
			["Credential", credential],
			["On behalf of", on_behalf_of],
			["Signed by key", client_key_id],
			["Schema", e.payload.data_schema],
			["Trace", traceparent],
			["Extensions", extensions && h("div", { class: "outline" }, outline(JSON.stringify(extensions)))],
			["Hash", [h("code", { title: e.hash }, short(e.hash)), " ", copyButton(e.hash)]],
		),
	);
}

/** @param {number} sequence @param {HTMLElement} button  An error appears below it. @param {AbortSignal} signal */
async function saveCSV(sequence, button, signal) {
	const buttons = button.parentElement;
	buttons?.parentElement?.querySelector(".unsaved")?.remove();
	try {
		const { columns, rows } = await get("/v1/entries", { from: sequence, to: sequence + 1, rows: true, consistency: "stale" }, signal);
		if (!rows) throw new ApiError("not_found", "This node doesn't list the entry", "try again, or download its JSON");
		download(`entry-${sequence}.csv`, csvHeader(columns), csvLine(rows[0]));
	} catch (error) {
		buttons?.after(h("div", { class: "unsaved" }, failure(error, "The download didn't work")));
	}
}
