// The Events view: a search, a histogram, a live list, and the chosen entry. Its address is #events/SEQUENCE?FILTER.

import { ApiError, stream } from "../api.js";
import { download, h, patch, visible } from "../dom.js";
import { csvHeader, csvLine, pages, readers } from "../entries.js";
import { list as inWords, number } from "../format.js";
import { hasFullRole, hasRole, workspaces } from "../session.js";
import { doubts, failure, loading, narrowed, notAllowed, state } from "../states.js";
import { showEntry } from "./events-entry.js";
import { anyOf, browses, filterForm, parameters, selection } from "./events-filter.js";
import { histogram } from "./events-histogram.js";
import { entryList } from "./events-list.js";
import { clockOf, period, periodChoices } from "./events-period.js";
import { eraseDialog } from "./records-erase.js";
import { holdDialog } from "./records-hold.js";

/** The limits of a download, which the browser builds in memory. */
const maxEntries = 100_000;
const maxBytes = 200e6;

/** @type {import("../app.js").Show} */
export function show(root, route, signal) {
	if (!hasRole(...readers)) return void root.append(notAllowed("see events", ["reader", "auditor"]));
	root.classList.add("events");
	let [listEnd, chartEnd, entryEnd, saveEnd] = [0, 1, 2, 3].map(() => new AbortController());
	signal.addEventListener("abort", () => [listEnd, chartEnd, entryEnd, saveEnd].forEach((end) => end.abort()));
	/** @type {ReturnType<typeof entryList>} */
	let list;
	/** @type {URLSearchParams | undefined} */
	let filter;
	/**
	 * The API's parameters for it. The list, the histogram, downloads, holds and erasures all use these.
	 * @type {Record<string, string>}
	 */
	let asked = {};
	let item = "";

	/** @type {HTMLButtonElement} */
	const pause = h("button", { type: "button", onclick: () => setPaused(pause.textContent === "Pause") });
	const [times, chart, note, saving] = ["period", "histogram", "scope", "saving"].map((name) => h("div", { class: name }));
	const save = (/** @type {"csv" | "jsonl" | "extract"} */ format) => () => {
		saveEnd.abort();
		saveEnd = new AbortController();
		saveAll(saving, asked, format, saveEnd);
	};
	const buttons = [
		pause,
		h("button", { class: "save", type: "button", "aria-label": "Download all as CSV", onclick: save("csv") }, "CSV"),
		h("button", { class: "save", type: "button", "aria-label": "Download all as JSON", onclick: save("jsonl") }, "JSON"),
		h(
			"button",
			{
				class: "save",
				type: "button",
				"aria-label": "Download extract",
				title: "These entries with their proofs",
				onclick: save("extract"),
			},
			"Extract",
		),
		hasFullRole("operator", "judge") &&
			h("button", { class: "rare", type: "button", onclick: () => holdDialog(selection(asked)) }, "Hold…"),
		hasFullRole("operator") &&
			h("button", { class: "rare", type: "button", onclick: () => eraseDialog({ selection: selection(asked) }) }, "Erase…"),
	];
	const fields = filterForm((search) => (location.hash = address("", search)), buttons);
	const [scroller, panel] = [h("div", { class: "list" }), h("article", { class: "entry", tabindex: -1, "aria-label": "Entry" })];
	root.append(
		h("h1", { class: "unseen" }, "Events"),
		h("div", { class: "search" }, fields.form, times, chart, note, saving),
		scroller,
		panel,
	);

	/**
	 * Resuming starts again at the newest entry.
	 * @param {boolean} paused
	 */
	function setPaused(paused) {
		pause.textContent = paused ? "Resume" : "Pause";
		pause.classList.toggle("main", paused);
		if (paused) return list.pause();
		listEnd.abort();
		listEnd = new AbortController();
		const search = filter ?? new URLSearchParams();
		list = entryList(scroller, search, asked, listEnd.signal, setPaused, (partial) =>
			patch(note, sought(asked.person), scope(search, partial)),
		);
		list.select(parseInt(item));
	}

	/** @param {import("../app.js").Route} to */
	function update(to) {
		if (String(to.query) !== filter?.toString()) {
			const change = (/** @type {Record<string, string>} */ values) => (location.hash = address("", changed(to.query, values)));
			fields.set((filter = to.query));
			periodChoices(times, filter, change, fields.edit);
			asked = parameters(filter);
			setPaused(false);
			chartEnd.abort();
			chartEnd = new AbortController();
			histogram(chart, asked, clockOf(filter), chartEnd.signal, (from, before) => change(period(to.query, from, before)));
		}
		const closed = item && !to.item;
		item = to.item;
		root.classList.toggle("has-item", item !== "");
		list.select(parseInt(item || (closed ? String(scroller.querySelector("[aria-current]")?.getAttribute("data-sequence")) : "")));
		entryEnd.abort();
		entryEnd = new AbortController();
		panel.replaceChildren();
		if (item) showEntry(panel, item, to.query, entryEnd.signal);
		if (item && !scroller.checkVisibility?.()) panel.focus();
		if (closed && !fields.form.contains(document.activeElement)) focus(scroller.querySelector("[aria-current]"));
	}

	/** @param {KeyboardEvent} event */
	function onkeydown(event) {
		const target = /** @type {Element} */ (event.target);
		if (event.ctrlKey || event.metaKey || event.altKey || target.matches("input, select, textarea, dialog, dialog *")) return;
		const row = target.closest(".entries tr");
		if (event.key === "/") fields.form.querySelector("input")?.focus();
		else if (event.key === "Escape" && item) location.hash = address("", filter);
		else if (event.key === "ArrowDown" && row) focus(row.nextElementSibling);
		else if (event.key === "ArrowUp" && row) focus(row.previousElementSibling);
		else return;
		event.preventDefault();
	}

	document.addEventListener("keydown", onkeydown, { signal });
	update(route);
	return update;
}

/** @param {Element | null} row */
const focus = (row) => row?.querySelector("a")?.focus();

/** @param {string} item @param {URLSearchParams | undefined} filter */
const address = (item, filter) => `#events${item && `/${item}`}${filter?.toString() ? `?${filter}` : ""}`;

/**
 * Returns a search with other values. "" removes one.
 * @param {URLSearchParams | undefined} search @param {Record<string, string>} values
 */
function changed(search, values) {
	const copy = new URLSearchParams(search);
	for (const [name, value] of Object.entries(values)) value ? copy.set(name, value) : copy.delete(name);
	return copy;
}

/**
 * Says how the filter person was read.
 * @param {string | undefined} person
 */
const sought = (person) =>
	person &&
	h(
		"p",
		null,
		visible(`Entries with ${anyOf(person)} as their actor, as their subject or in their payload. Separate IDs and names with semicolons.`),
	);

/**
 * Says which entries a search leaves out, and how to see them.
 * @param {URLSearchParams} search @param {boolean} partial  The caller's rights may have narrowed the list.
 */
function scope(search, partial) {
	const own = workspaces();
	if (own) return h("p", null, `Your roles are limited to the ${own.length > 1 ? "workspaces" : "workspace"} ${inWords(own)}.`);
	return [omitted(search), partial && narrowed("Entries")];
}

/** @param {URLSearchParams} search */
function omitted(search) {
	const link = (/** @type {string} */ label, /** @type {Record<string, string>} */ values) =>
		h("a", { href: address("", changed(search, values)) }, label);
	const kind = search.get("kind");
	if (browses(search)) {
		return search.has("all")
			? h("p", null, "The cluster's own entries are included. ", link("Leave them out", { all: "" }))
			: h("p", null, "The cluster's own entries are left out. ", link("Show all entries", { all: "true" }));
	}
	return (
		kind &&
		!kind.startsWith("governance.") &&
		!search.has("text") &&
		h(
			"p",
			{ class: "of-approvals" },
			"Requests and denials have kinds of their own. ",
			link("Show those for this kind", { kind: "governance.*", text: `"kind":"${kind.replace(/\*$|$/, (star) => (star ? "" : '"'))}` }),
		)
	);
}

/**
 * Downloads all entries that match a filter, oldest first. It saves nothing unless the file is complete.
 * @param {HTMLElement} progress @param {Record<string, string>} filter @param {"csv" | "jsonl" | "extract"} format @param {AbortController} end
 */
async function saveAll(progress, filter, format, end) {
	const close = (/** @type {string} */ label) => h("button", { type: "button", onclick: () => (end.abort(), patch(progress)) }, label);
	const parts = format === "csv" ? [csvHeader] : [];
	let [entries, bytes] = [0, 0];
	let left = 0;
	try {
		if (format === "extract") {
			const report = (/** @type {number} */ size) =>
				patch(progress, loading(`Collecting the extract: ${number(Math.round(size / 1e6))} MB so far`), close("Stop"));
			report(0);
			download("extract.jsonl", ...(await stream("/v1/extract", filter, end.signal, (response) => readExtract(response, report))));
			return patch(
				progress,
				h("p", null, "Anyone can check the extract offline, with ", h("code", null, "exonode verify --file extract.jsonl"), "."),
				close("Close"),
			);
		}
		for await (const { texts, scanned, total, notice, undecided } of pages({ ...filter, limit: 1000 }, end.signal)) {
			const part = texts.map(format === "csv" ? csvLine : (text) => `${text}\n`).join("");
			parts.push(part);
			left += undecided;
			[entries, bytes] = [entries + texts.length, bytes + part.length];
			if (entries > maxEntries || bytes > maxBytes) {
				return patch(
					progress,
					state(
						"Too many entries match",
						`A download has at most ${number(maxEntries)} entries and ${maxBytes / 1e6} MB. Narrow the search, or use exonode list.`,
					),
					close("Close"),
				);
			}
			patch(progress, loading(`Collecting entries: ${number(entries)} so far`, scanned, total, notice), close("Stop"));
		}
		download(`entries.${format}`, ...parts);
		patch(progress, left > 0 && [doubts({ undecided: left }), close("Close")]);
	} catch (error) {
		if (!end.signal.aborted) patch(progress, failure(error, "The download didn't work"), close("Close"));
	}
}

/**
 * Returns the parts of an extract. If the node fails, it sends its error as the last line, and breaks the connection.
 * @param {Response} response @param {(size: number) => void} report
 */
async function readExtract(response, report) {
	const reader = /** @type {ReadableStream} */ (response.body).getReader();
	const parts = [];
	for (let size = 0; size <= maxBytes; report(size)) {
		const chunk = await reader.read().catch(() => null);
		if (chunk?.done) return parts;
		if (!chunk) {
			const last = /^{"error":(.*)}\n$/m.exec(await new Blob(parts.slice(-2)).text());
			const {
				code = "interrupted",
				message = "The connection broke before the extract was complete",
				hint = "try again",
			} = JSON.parse(last?.[1] ?? "{}");
			throw new ApiError(code, message, hint);
		}
		parts.push(chunk.value);
		size += chunk.value.length;
	}
	throw new ApiError("too_large", `A download has at most ${maxBytes / 1e6} MB`, "narrow the search, or use `exonode export`");
}
