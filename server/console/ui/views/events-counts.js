// The counts below the histogram: its matches by kind and by workspace. Choosing a name narrows the search to it.

import { h, icon, patch, visible } from "../dom.js";
import { number, plural } from "../format.js";

/** How many names a list shows at first, and at most. */
const [few, most] = [4, 50];

/** @param {{count: number}[]} list */
const sum = (list) => list.reduce((total, { count }) => total + count, 0);

/**
 * Returns an element that adds up the pages of a histogram.
 * @param {Filter} filter @param {(values: Filter) => void} change  Changes the search. "" removes a filter.
 */
export function breakdown(filter, change) {
	const kinds = nameList("kind", "Kinds", filter, change);
	const workspaces = nameList("workspace", "Workspaces", filter, change);
	const note = h("p", { class: "about-others" });
	let others = 0;
	return {
		element: h("div", { class: "breakdown" }, kinds.element, workspaces.element, note),
		clear() {
			kinds.clear();
			workspaces.clear();
			others = 0;
		},
		/** @param {Counted} page */
		add(page) {
			const total = sum(page.buckets);
			kinds.add(total, page.top?.kinds, page.top?.complete);
			workspaces.add(total, page.top?.workspaces, page.top?.complete);
			others += page.others ?? 0;
			patch(note, others > 0 && !filter.others && aboutOthers(others, change));
		},
	};
}

/** @param {number} count @param {(values: Filter) => void} change */
function aboutOthers(count, change) {
	/** @param {string} label @param {string} others */
	const choice = (label, others) => h("button", { type: "button", class: "as-link", onclick: () => change({ others }) }, label);
	return [
		h("span", null, `${number(count)} of these ${count === 1 ? "is" : "are"} about someone or something else.`),
		choice("Leave them out", "omit"),
		choice("Show only them", "only"),
	];
}

/** @param {string} field @param {string} title @param {Filter} filter @param {(values: Filter) => void} change */
function nameList(field, title, filter, change) {
	const element = h("div", { class: "by-name", role: "group", "aria-label": `Matches by ${field}` });
	/** The number of pages whose lists left matches out. A name's count is exact only if each of them had it in full. */
	let shortPages = 0;
	/** @type {Map<string, NameCount & {exactIn: number}>} */
	const names = new Map();
	let expanded = false;

	/** @param {string} name */
	function choose(name) {
		if (filter[field] === name) return change({ [field]: "", user_events: "" });
		// A search includes the cluster's own entries, so these names would find more than their counts.
		const wouldWiden = filter.user_events && (name === "system" || name.startsWith("governance."));
		change({ [field]: name, ...(wouldWiden && { user_events: "true" }) });
	}

	/** @param {NameCount & {exactIn: number}} counted */
	function button({ name, count, exactIn }) {
		const exact = exactIn === shortPages;
		const chosen = filter[field] === name;
		const label = `${visible(name)}: ${exact ? "" : "at least "}${plural(count, "entry")}`;
		return h(
			"button",
			{ type: "button", "data-key": name, title: label, "aria-label": label, "aria-pressed": String(chosen), onclick: () => choose(name) },
			h("bdi", null, visible(name)),
			h("span", { class: "nums" }, number(count), !exact && "+"),
			chosen && icon("cross"),
		);
	}

	function toggle() {
		expanded = !expanded;
		draw();
		/** @type {HTMLElement | null} */ (element.querySelector(".as-link"))?.focus({ preventScroll: true });
	}

	function draw() {
		if (names.size === 0) return patch(element);
		const sorted = [...names.values()].sort((a, b) => b.count - a.count || (a.name < b.name ? -1 : 1));
		const omits = shortPages > 0 || names.size > most;
		const label = `${expanded ? "Fewer" : "More"} ${field}s`;
		patch(
			element,
			h("span", null, title),
			h(
				"div",
				null,
				sorted.slice(0, expanded ? most : few).map(button),
				expanded && omits && h("span", null, "Narrow the search to see others."),
				names.size > few &&
					h("button", { type: "button", class: "as-link", "aria-label": label, onclick: toggle }, expanded ? "Fewer" : "More…"),
			),
		);
	}

	return {
		element,
		clear() {
			names.clear();
			shortPages = 0;
		},
		/** @param {number} total  A page's matches. @param {NameCount[]} list  An older node sends none. */
		add(total, list = [], complete = false) {
			const short = sum(list) < total;
			if (short) shortPages++;
			for (const { name, count } of list) {
				const known = names.get(name) ?? { name, count: 0, exactIn: 0 };
				known.count += count;
				if (short && complete) known.exactIn++;
				names.set(name, known);
			}
			draw();
		},
	};
}
