// Writes numbers, times and names as the console shows them.

import { h, prose } from "./dom.js";

// The first view avoids Intl, whose first use takes tens of milliseconds.

/**
 * Returns "1,204,891". RPCs return 64-bit numbers as strings, and omit 0.
 * @param {number | string | undefined} n
 */
export const number = (n) => String(Number(Number(n ?? 0).toFixed(3))).replace(/(?<!\.\d*)\B(?=(\d{3})+\b)/g, ",");

/**
 * Returns "1 entry" or "2 entries".
 * @param {number | string | undefined} n @param {string} one @param {string} many
 */
export function plural(n, one, many = one.replace(/(?<![aeiou])y$/, "ie") + "s") {
	return `${number(n)} ${Number(n) === 1 ? one : many}`;
}

/**
 * Returns "a, b and c".
 * @param {string[]} words @param {string} last
 */
export function list(words, last = "and") {
	return words.length < 2 ? words.join("") : `${words.slice(0, -1).join(", ")} ${last} ${words.at(-1)}`;
}

/**
 * Returns text with a capital letter and a full stop. Use capital false if it may start with a name.
 * @param {string} text
 */
export function sentence(text, capital = true) {
	return (capital ? text.replace(/^[a-z]/, (c) => c.toUpperCase()) : text).replace(/([^.?!])$/, "$1.");
}

/**
 * Shortens a hash in the middle.
 * @param {string} hash
 */
export const short = (hash) => (hash.length > 16 ? `${hash.slice(0, 8)}…${hash.slice(-4)}` : hash);

/**
 * Converts RFC 3339, or a string of Unix nanoseconds.
 * @param {Date | string} when
 */
export function date(when) {
	return typeof when === "string" && /^\d+$/.test(when) ? new Date(Number(when) / 1e6) : new Date(when);
}

/** @param {Date} d */
const isToday = (d) => d.toDateString() === new Date().toDateString();

/**
 * Returns a time in the reader's zone, with UTC on hover. The date is shown unless it is today.
 * @param {Date | string} when @param {boolean} dated  Show today's date too.
 */
export function time(when, dated = false) {
	const [d, now] = [date(when), new Date()];
	const year = d.getFullYear() === now.getFullYear() ? "" : ` ${d.getFullYear()}`;
	const prefix = isToday(d) && !dated ? "" : `${d.getDate()} ${d.toDateString().slice(4, 7)}${year}, `;
	return h(
		"time",
		{ datetime: d.toISOString(), title: d.toISOString().replace("T", " ").replace("Z", " UTC") },
		prefix + d.toTimeString().slice(0, 8),
	);
}

/**
 * Returns the two ends of a period. If one needs a date, both have theirs.
 * @param {Date[]} ends
 */
export const times = (...ends) => ends.map((d) => time(d, !ends.every(isToday)));

/**
 * Returns "38 s", "12 min", "23 h" or "6 days".
 * @param {number} ms
 */
export function duration(ms) {
	const s = Math.max(0, Math.round(ms / 1000));
	if (s < 90) return `${s} s`;
	if (s < 90 * 60) return `${Math.round(s / 60)} min`;
	return s < 48 * 3600 ? `${Math.round(s / 3600)} h` : `${Math.round(s / 86400)} days`;
}

/**
 * Returns "12 min ago".
 * @param {Date | string} when
 */
export const ago = (when) => `${duration(Date.now() - date(when).getTime())} ago`;

/** @param {number | string | undefined} sequence */
export const entryLink = (sequence) => h("a", { class: "nums", href: `#events/${Number(sequence ?? 0)}` }, number(sequence));

/**
 * Returns a time with its full date and the reader's zone, for a selection that the reader confirms.
 * @param {Date | string} when
 */
export function fullTime(when) {
	const element = time(when);
	element.textContent = date(when).toLocaleString("en-GB", { dateStyle: "medium", timeStyle: "long" });
	return element;
}

/**
 * Returns a sentence of the API with its times in the reader's zone, like those in the tables beside it.
 * @param {string} text
 */
export function localProse(text) {
	const parts = text.split(/(\d{4}-\d\d-\d\d \d\d:\d\d:\d\d UTC)/);
	return parts.flatMap((part, i) => {
		const iso = part.replace(" UTC", "Z").replace(" ", "T");
		return i % 2 && Date.parse(iso) ? [fullTime(iso)] : prose(part);
	});
}

/** Returns 12 random hex digits. */
export const randomId = () => [...crypto.getRandomValues(new Uint8Array(6))].map((b) => b.toString(16).padStart(2, "0")).join("");
