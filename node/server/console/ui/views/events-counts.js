// The counts below the histogram: its matches by actor, kind and workspace. Choosing a name narrows the search to it.

import { h, icon, patch, visible } from "../dom.js";
import { number, plural } from "../format.js";
import { actorCounter } from "./events-actors.js";
import { peopleCounts, spellingOffer, subjectOffer } from "./events-people.js";

/** The most names in a list. */
const most = 50;

/** @param {{count: number}[]} list */
const sum = (list) => list.reduce((total, { count }) => total + count, 0);

/**
 * Returns an element that adds up the pages of a histogram.
 * @param {Filter} filter @param {(values: Filter) => void} change  Changes the search. "" removes a filter.
 * @param {AbortSignal} signal @param {() => void} drawn  Is told when actors have arrived.
 */
export function breakdown(filter, change, signal, drawn) {
	const actors = nameList("actor", "Actors", 8, filter, change);
	const kinds = nameList("kind", "Kinds", 4, filter, change);
	const workspaces = nameList("workspace", "Workspaces", 4, filter, change);
	const counter = actorCounter(filter, signal, addActors, drawActors);
	const note = h("div", { class: "about-others" });
	let people = peopleCounts();
	let others = 0;
	const add = (/** @type {string} */ value) => change({ person: `${filter.person}\n${value}` });
	/** @param {string} label @param {() => void} onclick */
	const link = (label, onclick) => h("button", { type: "button", class: "as-link", onclick }, label);

	/** @param {Counted} page */
	function addActors(page) {
		actors.add(sum(page.buckets), page.top?.actors, page.top?.complete);
	}

	function drawActors() {
		const remark = {
			done: null,
			busy: h("span", null, "Counting…"),
			waiting: link("Count by actor", counter.start),
			failed: link("Not counted. Try again", counter.start),
		};
		actors.setUnfinished(remark[counter.state()]);
		drawn();
	}

	return {
		element: h("div", { class: "breakdown" }, actors.element, kinds.element, workspaces.element, note),
		spellings: () => spellingOffer(people.spellings, add),
		clear() {
			for (const part of [counter, actors, kinds, workspaces]) part.clear();
			people = peopleCounts();
			others = 0;
		},
		/** @param {Counted} page */
		add(page) {
			const total = sum(page.buckets);
			counter.add(page, total);
			kinds.add(total, page.top?.kinds, page.top?.complete);
			workspaces.add(total, page.top?.workspaces, page.top?.complete);
			people.add(page);
			others += page.others ?? 0;
			const choices = [link("Leave them out", () => change({ others: "omit" })), link("Show only them", () => change({ others: "only" }))];
			const lead = `${number(others)} of these ${others === 1 ? "has" : "have"} a subject that you didn't search for.`;
			patch(note, others > 0 && !filter.others && subjectOffer(lead, people.subjects, add, choices));
		},
	};
}

/**
 * @param {string} field @param {string} title @param {number} few  How many names it shows at first.
 * @param {Filter} filter @param {(values: Filter) => void} change
 */
function nameList(field, title, few, filter, change) {
	const element = h("div", { class: "by-name", role: "group", "aria-label": `Matches by ${field}` });
	/** The number of pages whose lists left matches out. A name's count is exact only if each of them had it in full. */
	let shortPages = 0;
	/** @type {Map<string, NameCount & {exactIn: number}>} */
	const names = new Map();
	let expanded = false;
	/**
	 * Says why some matches aren't counted yet.
	 * @type {HTMLElement | null}
	 */
	let unfinished = null;

	/** @param {string} name */
	function choose(name) {
		if (filter[field] === name) return change({ [field]: "", user_events: "" });
		// A search includes the cluster's own entries, so these names would find more than their counts.
		const wouldWiden = filter.user_events && (name === "system" || name.startsWith("governance."));
		change({ [field]: name, ...(wouldWiden && { user_events: "true" }) });
	}

	/** @param {NameCount & {exactIn: number}} counted */
	function button({ name, count, exactIn }) {
		const exact = exactIn === shortPages && !unfinished;
		const chosen = filter[field] === name;
		const digits = number(count) + (exact ? "" : "+");
		if (!name) return h("span", { class: "nameless" }, `none stated: ${digits}`);
		const title = `${visible(name)}: ${exact ? "" : "at least "}${plural(count, "entry")}`;
		return h(
			"button",
			{ type: "button", "data-key": name, title, "aria-pressed": String(chosen), onclick: () => choose(name) },
			h("bdi", null, visible(name)),
			" ",
			h("span", { class: "nums" }, digits),
			chosen && icon("cross"),
		);
	}

	function toggle() {
		expanded = !expanded;
		draw();
		/** @type {HTMLElement | null} */ (element.querySelector(".as-link"))?.focus({ preventScroll: true });
	}

	function draw() {
		const named = [...names.keys()].some(Boolean);
		if (!named && !unfinished) return patch(element);
		const sorted = [...names.values()].sort((a, b) => Number(!a.name) - Number(!b.name) || b.count - a.count || (a.name < b.name ? -1 : 1));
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
					h("button", { type: "button", class: "as-link", "aria-label": label, onclick: toggle }, expanded ? "Fewer" : "More"),
				unfinished,
			),
		);
	}

	return {
		element,
		/** @param {HTMLElement | null} remark */
		setUnfinished(remark) {
			unfinished = remark;
			draw();
		},
		clear() {
			names.clear();
			shortPages = 0;
		},
		/** @param {number} total  A page's matches. @param {NameCount[]} list  A page lists actors only on request. */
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
