// What a search by person may have got wrong: spellings that it misses, and subjects that may be the person's own IDs.

import { h, visible } from "../dom.js";
import { plural } from "../format.js";

/** How many other subjects are offered. */
const fewSubjects = 3;

/** @param {Map<string, number>} counts */
export const mostFrequent = (counts) => [...counts].sort((a, b) => b[1] - a[1] || (a[0] < b[0] ? -1 : 1));

/** Returns an object that adds up what the pages of a histogram say about people. */
export function peopleCounts() {
	/** @type {Map<string, number>[]} */
	const [spellings, subjects] = [new Map(), new Map()];
	return {
		spellings,
		subjects,
		/** @param {Counted} page */
		add({ near_misses = [], other_subjects = [] }) {
			for (const { name, count } of near_misses) spellings.set(name, (spellings.get(name) ?? 0) + count);
			for (const { name, count } of other_subjects) subjects.set(name, (subjects.get(name) ?? 0) + count);
		},
	};
}

/** @param {[name: string, count: number][]} values @param {(value: string) => void} add */
const addButtons = (values, add) =>
	values.map(([name, count]) =>
		h(
			"button",
			{ type: "button", class: "add", "data-key": name, onclick: () => add(name) },
			"Add “",
			h("bdi", null, visible(name)),
			`” (${plural(count, "entry")})`,
		),
	);

/** @param {Map<string, number>} spellings @param {(value: string) => void} add */
export const spellingOffer = (spellings, add) =>
	spellings.size > 0 &&
	h(
		"div",
		{ class: "additions" },
		h("p", null, h("b", null, `The search misses ${plural(spellings.size, "similar spelling")}.`), " Add any that means the same person."),
		h("div", { class: "offers" }, addButtons(mostFrequent(spellings), add)),
	);

/**
 * @param {string} lead  The first sentence. @param {Map<string, number>} subjects
 * @param {(value: string) => void} add @param {Child} [choices]
 */
export const subjectOffer = (lead, subjects, add, choices) =>
	h(
		"div",
		{ class: "additions" },
		h("p", null, lead, subjects.size > 0 && " If a subject is this person's own ID, add it."),
		addButtons(mostFrequent(subjects).slice(0, fewSubjects), add),
		choices,
	);
