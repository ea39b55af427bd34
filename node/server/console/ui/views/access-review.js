// The entries of an access request, in groups. The officer decides what the page has of each.

import { h, patch, visible } from "../dom.js";
import { number, plural } from "../format.js";
import { cut } from "../outline.js";
import { table } from "../table.js";
import { fieldLine, showings, whatOf, whenOf } from "./access-words.js";
import { subjectOffer } from "./events-people.js";

/** How many rows a group shows at first. */
const firstRows = 10;
/** How many more rows one click shows. */
export const moreRows = 200;
/** A payload with more characters is folded. */
const maxUnfolded = 400;

/** @type {[group: Item["group"], title: string, advice: string][]} */
const groups = [
	["own", "About this person", "The person is the subject. A payload can still name others, such as a relative."],
	["shared", "Perhaps about two people", "The person is the subject, but the payload has an ID that may be another person's."],
	["acted", "Done by this person", "The person is the actor. The subject and the payload may be someone else's."],
	["none", "Without a subject", "A payload names the person. Check that it names nobody else before you include it."],
	["other", "With another subject", ""],
];

/**
 * Returns the first entries, and the first of each other sort of payload. A rare sort is the most likely to name somebody else.
 * @param {Item[]} items
 */
function sample(items) {
	const sorts = new Set();
	return items.filter(({ kind, fields }, i) => {
		const sort = JSON.stringify([kind, ...new Set(fields.map(({ path }) => path.replace(/\[\d+\]/g, "")))]);
		const isNew = !sorts.has(sort) && sorts.size < moreRows;
		if (isNew) sorts.add(sort);
		return isNew || i < firstRows;
	});
}

/**
 * Returns the functions that draw the groups, and that bring unseen entries on screen.
 * @param {HTMLElement} root @param {import("./access-choices.js").Choices} choices
 * @param {(value: string) => void} add  Adds an ID to the search.
 * @param {{changed: () => void, scrolled: () => void}} listeners  scrolled hears when more entries have been on screen.
 */
export function review(root, choices, add, { changed, scrolled }) {
	/**
	 * The entries that have a row, by sequence.
	 * @type {Map<string, Item>}
	 */
	const rows = new Map();
	/** @param {Item} item */
	const hasRow = (item) => rows.has(String(item.sequence));
	const viewport = new IntersectionObserver(noteSeen);

	/** @param {Item[]} items */
	function addRows(items) {
		for (const item of items) rows.set(String(item.sequence), item);
	}

	/**
	 * A row counts as seen once it is in the window, and its payload once its end is.
	 * @param {IntersectionObserverEntry[]} observations
	 */
	function noteSeen(observations) {
		if (!root.isConnected) return; // a later search has replaced it
		let seenMore = false;
		for (const { target, isIntersecting } of observations) {
			const item = rows.get(target.closest(".recorded")?.getAttribute("data-key") ?? "");
			if (!item || !isIntersecting || target.closest("details:not([open])")) continue;
			if (choices.see(item, target.matches(".end") ? "full" : "brief")) seenMore = true;
		}
		if (seenMore) scrolled();
	}

	/** @param {string} label @param {Item[]} items */
	function select(label, items) {
		const all = new Set(items.map(choices.showing));
		/** @param {{target: {value: Showing}}} event */
		function onchange({ target }) {
			for (const item of items) choices.choose(item, target.value);
			changed();
		}
		return h(
			"select",
			{ "aria-label": label, "data-value": all.size === 1 ? [...all][0] : "", onchange },
			Object.entries(showings).map(([value, words]) => h("option", { value }, words)),
			all.size > 1 && h("option", { value: "", disabled: true }, "Mixed"),
		);
	}

	/**
	 * The officer needs all fields to decide. If the page lists the entry, those that it lacks are struck out.
	 * @param {Item} item
	 */
	function payload(item) {
		const kept = new Set(choices.fields(item));
		const struck = (/** @type {ItemField} */ field) => choices.showing(item) !== "none" && !kept.has(field);
		const lines = item.fields.map((field) => h("div", null, struck(field) ? h("s", null, fieldLine(field)) : fieldLine(field)));
		if (item.gone) lines.push(h("div", null, h("i", null, item.gone)));
		const text = lines.map((line) => line.textContent).join(", ");
		const end = h("div", { class: "end" });
		if (text.length <= maxUnfolded) return [...lines, end];
		const start = cut(text, 80);
		return h("details", null, h("summary", null, item.fields.every(struck) ? h("s", null, start) : start), lines, end);
	}

	/** @param {Item} item */
	const similarID = (item) => item.similarID && h("small", null, "Perhaps another person: ", h("bdi", null, visible(item.similarID)));

	/** @param {Item} item */
	function row(item) {
		return [
			whenOf(item),
			h("bdi", null, whatOf(item)),
			h(choices.namesActors ? "bdi" : "s", null, visible(item.by)),
			h("div", { class: "recorded", "data-key": item.sequence, tabindex: -1 }, payload(item), similarID(item)),
			select(`Entry ${item.sequence} on the page`, [item]),
		];
	}

	/** @param {Item[]} items */
	function ownIDs(items) {
		/** @type {Map<string, number>} */
		const subjects = new Map();
		for (const { subject } of items) subjects.set(subject, (subjects.get(subject) ?? 0) + 1);
		subjects.delete("");
		return subjectOffer("These may be about other people.", subjects, add);
	}

	/** @param {Item[]} items @param {typeof groups[0]} group */
	function section(items, [group, title, advice]) {
		addRows(sample(items));
		addRows(items.filter((item) => choices.seen(item) !== "none"));
		const shown = items.filter(hasRow);
		const hidden = items.length - shown.length;
		function showMore() {
			addRows(items.filter((item) => !hasRow(item)).slice(0, moreRows));
			changed();
		}
		return h(
			"section",
			{ class: "report", "data-key": group, "aria-label": title },
			h("header", null, h("h3", null, `${title}: ${plural(items.length, "entry")}`), select(`${title}: all entries on the page`, items)),
			advice ? h("p", { class: "remark" }, advice) : ownIDs(items),
			table(["When", "What", "By whom", "Payload", "On the page"], shown.map(row)),
			hidden > 0 &&
				h(
					"p",
					null,
					h(
						"button",
						{ type: "button", onclick: showMore },
						`Show ${hidden > moreRows ? `${moreRows} of ` : ""}the other ${number(hidden)}`,
					),
				),
		);
	}

	/** @param {Item[]} items @param {typeof groups[0]} group */
	function jump(items, [group, title]) {
		function onclick() {
			const target = root.querySelector(`section[data-key="${group}"]`);
			target?.scrollIntoView();
			target?.querySelector("select")?.focus({ preventScroll: true });
		}
		return h("button", { type: "button", class: "as-link", onclick }, `${number(items.length)} ${title.toLowerCase()}`);
	}

	/** @param {Item[]} all */
	function draw(all) {
		const parts = groups.map((group) => ({ group, items: all.filter((item) => item.group === group[0]) }));
		const filled = parts.filter(({ items }) => items.length > 0);
		// After a search by name alone, the person's own entries are in the last group, with the button that adds their ID.
		if (all.every(({ group }) => group === "none" || group === "other")) filled.reverse();
		const jumps = filled.map(({ items, group }) => jump(items, group));
		const sections = filled.map(({ items, group }) => section(items, group));
		patch(root, h("p", { class: "jumps", hidden: jumps.length < 2 }, jumps), sections);
		for (const element of root.querySelectorAll("select")) element.value = element.dataset.value ?? "";
		viewport.disconnect();
		for (const element of root.querySelectorAll(".recorded, .end")) viewport.observe(element);
	}

	/**
	 * Adds rows for the first of some entries, unfolds their payloads, and scrolls to the topmost.
	 * @param {Item[]} items
	 */
	function reveal(items) {
		const first = items.slice(0, moreRows);
		addRows(first);
		changed();
		const keys = new Set(first.map(({ sequence }) => String(sequence)));
		const payloads = /** @type {NodeListOf<HTMLElement>} */ (root.querySelectorAll(".recorded"));
		const revealed = [...payloads].filter(({ dataset }) => keys.has(dataset.key ?? ""));
		for (const element of revealed) element.querySelector("details")?.setAttribute("open", "");
		revealed[0]?.closest("tr")?.scrollIntoView();
		revealed[0]?.focus({ preventScroll: true });
	}
	return { draw, reveal };
}
