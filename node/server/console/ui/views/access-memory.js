// Keeps the choices of each search in the tab's session storage, so that Back and a reload don't undo them. It stores no payloads.

import { owner } from "../owner.js";
import { Choices } from "./access-choices.js";
import { rivalIDs } from "./access-ids.js";

const prefix = "access ";

/** Choices are stored once they have stayed the same for this many milliseconds. */
const saveDelay = 500;

/** @param {string[][]} origins */
const keyOf = (origins) => prefix + JSON.stringify([...origins].sort());

/** @param {string[]} a @param {string[]} b */
const overlap = (a, b) => a.some((value) => b.includes(value));

/** @param {string[]} a @param {string[]} b */
const nested = (a, b) => a.every((value) => b.includes(value)) || b.every((value) => a.includes(value));

/** @param {SavedSearch} search @param {string[]} values */
const hasOrigin = ({ origins }, values) => origins.some((origin) => origin.join("\n") === values.join("\n"));

/**
 * Returns the stored searches, oldest first.
 * @returns {SavedSearch[]}
 */
function searches() {
	const keys = Object.keys(sessionStorage).filter((key) => key.startsWith(prefix));
	return keys.map((key) => JSON.parse(sessionStorage[key])).sort((a, b) => a.order - b.order);
}

/**
 * Returns the choices with which a search starts, and their origins: the values of each search in which they were made.
 *
 * A search takes over earlier choices if it only adds values to each of their origins, or only removes some. Otherwise, a shared value
 * may be a corrected search, or just a common surname. Such choices pass on only what they withhold.
 * @param {SavedSearch[]} earlier  Oldest first. @param {string[]} values  Sorted.
 */
function inherit(earlier, values) {
	const related = earlier.filter(({ origins }) => overlap(origins.flat(), values));
	const nests = (/** @type {SavedSearch} */ { origins }) => origins.every((origin) => nested(origin, values));
	const rivals = related.filter((search) => !nests(search) && rivalIDs([...search.origins.flat(), ...values]));
	// Once "Smith" has led to patient/7, its choices aren't for patient/8.
	const ledToRival = (/** @type {SavedSearch} */ { origins }) =>
		rivals.some((rival) => origins.every((origin) => hasOrigin(rival, origin)));

	let choices = new Choices();
	let origins = [values];
	for (const search of related) {
		if (nests(search) && !ledToRival(search)) {
			choices = new Choices(search.choices);
			origins = hasOrigin(search, values) ? search.origins : [...search.origins, values];
		} else {
			choices.withholdAs(search.choices);
		}
	}
	return { choices, origins };
}

/**
 * The save that waits for its timer.
 * @type {{timer: ReturnType<typeof setTimeout>, write: () => void} | undefined}
 */
let pending;

function flush() {
	if (!pending) return;
	const { timer, write } = pending;
	pending = undefined;
	clearTimeout(timer);
	write();
}

addEventListener("pagehide", flush);
document.addEventListener("visibilitychange", flush); // a browser can discard a hidden tab without notice

/**
 * Returns the choices for a search, and the function to call when they change.
 * @param {string[]} sought  The person's IDs and names.
 */
export function recall(sought) {
	flush();
	const values = [...new Set(sought.map((value) => value.trim().toLowerCase()))].sort();
	const earlier = searches();
	const { choices, origins } = inherit(earlier, values);
	const order = (earlier.at(-1)?.order ?? 0) + 1;
	const officer = owner();

	function write() {
		if (sessionStorage.getItem("owner") !== officer) return; // the officer has signed out
		store({ origins, order, choices: choices.toJSON() });
	}

	function save() {
		clearTimeout(pending?.timer);
		pending = { timer: setTimeout(flush, saveDelay), write };
	}
	return { choices, save };
}

/**
 * If the storage is full, the oldest searches make room.
 * @param {SavedSearch} search
 */
function store(search) {
	try {
		sessionStorage.setItem(keyOf(search.origins), JSON.stringify(search));
	} catch (error) {
		const [oldest] = searches();
		if (!oldest) throw error;
		sessionStorage.removeItem(keyOf(oldest.origins));
		store(search);
	}
}
