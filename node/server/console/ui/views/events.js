// The Events view: a search, a histogram, a live list, and the chosen entry. Its address is #events/SEQUENCE?FILTER.

import { h, patch, visible } from "../dom.js";
import { readers } from "../entries.js";
import { list as inWords } from "../format.js";
import { hasFullRole, hasRole, workspaces } from "../session.js";
import { narrowed, notAllowed } from "../states.js";
import { columnsDialog, columnsOf } from "./events-columns.js";
import { accessAddress, downloadDialog } from "./events-download.js";
import { showEntry } from "./events-entry.js";
import { anyOf, browses, filterForm, parameters, selection } from "./events-filter.js";
import { histogram } from "./events-histogram.js";
import { entryList } from "./events-list.js";
import { period, periodChoices } from "./events-period.js";
import { eraseDialog } from "./records-erase.js";
import { holdDialog } from "./records-hold.js";

/** @type {Show} */
export function show(root, route, signal) {
	if (!hasRole(...readers)) return void root.append(notAllowed("see events", ["reader", "auditor"]));
	root.classList.add("events");
	let [listEnd, chartEnd, entryEnd] = [0, 1, 2].map(() => new AbortController());
	signal.addEventListener("abort", () => [listEnd, chartEnd, entryEnd].forEach((end) => end.abort()));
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
	const [times, chart, note] = ["period", "histogram", "scope"].map((name) => h("div", { class: name }));
	/** @param {string} label @param {() => unknown} onclick */
	const rare = (label, onclick) => h("button", { class: "rare", type: "button", onclick }, label);
	const buttons = [
		pause,
		rare("Columns…", () => columnsDialog(columnsOf(filter ?? route.query), list.payloads(), showColumns)),
		rare("Download…", () => downloadDialog(asked)),
		rare("Access request…", () => (location.hash = accessAddress(asked))),
		hasFullRole("operator", "judge") && rare("Hold…", () => holdDialog(selection(asked))),
		hasFullRole("operator") && rare("Erase…", () => eraseDialog({ selection: selection(asked) })),
	];
	const fields = filterForm((search) => (location.hash = address("", search)), buttons);
	const [scroller, panel] = [h("div", { class: "list" }), h("article", { class: "entry", tabindex: -1, "aria-label": "Entry" })];
	root.append(h("h1", { class: "unseen" }, "Events"), h("div", { class: "search" }, fields.form, times, chart, note), scroller, panel);

	/** @param {string[]} paths */
	function showColumns(paths) {
		const search = changed(filter, { column: "" });
		for (const path of paths) search.append("column", path);
		location.hash = address(item, search);
	}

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

	/** @param {Route} to */
	function update(to) {
		if (String(to.query) !== filter?.toString()) {
			const change = (/** @type {Record<string, string>} */ values) => (location.hash = address("", changed(to.query, values)));
			fields.set((filter = to.query));
			periodChoices(times, filter, change, fields.edit);
			asked = parameters(filter);
			setPaused(false);
			chartEnd.abort();
			chartEnd = new AbortController();
			histogram(chart, asked, filter, chartEnd.signal, (from, before) => change(period(to.query, from, before)), change);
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
	if (search.get("user_events") === "true")
		return h("p", null, "The cluster's own entries are left out. ", link("Show all entries", { user_events: "" }));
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
