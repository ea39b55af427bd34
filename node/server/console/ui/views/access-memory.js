// Keeps the choices of each search in the tab's session storage, so that Back and a reload don't undo them. It stores no payloads.

import { Choices } from "./access-choices.js";

const prefix = "access ";

/** @param {string[]} values */
const keyOf = (values) => prefix + JSON.stringify([...values].sort());

/** @param {string[]} a @param {string[]} b */
const overlap = (a, b) => a.some((value) => b.includes(value));

/** @param {string[]} a @param {string[]} b */
const nested = (a, b) => a.every((value) => b.includes(value)) || b.every((value) => a.includes(value));

/**
 * Returns the stored searches, oldest first.
 * @returns {SavedSearch[]}
 */
function searches() {
	const keys = Object.keys(sessionStorage).filter((key) => key.startsWith(prefix));
	return keys.map((key) => JSON.parse(sessionStorage[key])).sort((a, b) => a.order - b.order);
}

/**
 * Returns the choices with which a search starts, and the values with which its request began.
 *
 * A search continues an earlier one if it only adds or removes values, and keeps one of the request's first values. Otherwise, a
 * shared value may be a corrected search, or just a common surname. Such a search passes on only what it withholds.
 * @param {SavedSearch[]} earlier  Oldest first. @param {string[]} values
 */
export function inherit(earlier, values) {
	let choices = new Choices();
	let first = values;
	for (const search of earlier.filter((search) => overlap(search.values, values))) {
		if (nested(search.values, values) && overlap(search.first, values)) {
			choices = new Choices(search.choices);
			first = search.first;
		} else {
			choices.withholdAs(search.choices);
		}
	}
	return { choices, first };
}

/**
 * Returns the choices for a search, and the function that stores them.
 * @param {string[]} sought  The person's IDs and names.
 */
export function recall(sought) {
	const values = sought.map((value) => value.trim().toLowerCase());
	const earlier = searches();
	const { choices, first } = inherit(earlier, values);
	const order = (earlier.at(-1)?.order ?? 0) + 1;
	return { choices, save: () => store({ values, first, order, choices: choices.toJSON() }) };
}

/**
 * If the storage is full, the oldest searches make room.
 * @param {SavedSearch} search
 */
function store(search) {
	try {
		sessionStorage.setItem(keyOf(search.values), JSON.stringify(search));
	} catch (error) {
		const [oldest] = searches();
		if (!oldest) throw error;
		sessionStorage.removeItem(keyOf(oldest.values));
		store(search);
	}
}
