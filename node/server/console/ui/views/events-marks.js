// Highlights what a search looked for. The node decides which entries match. It knows more spellings than these patterns
// do, so a row may have no highlight.

import { h, visible } from "../dom.js";

/** The most characters before a match, once it has been brought into view. */
const lead = 16;

/** @param {string} text */
export const literal = (text) =>
	text
		.normalize()
		.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")
		.replace(/\s+/g, "\\s+");

/**
 * Reports whether a value of the filter person is an ID other than an email address or a UUID.
 * @param {string} value
 */
export const isID = (value) => /[\d/\\:_|#=+@]/.test(value) && !/^\S+@\S+\.\S+$|^[\da-f-]{36}$/i.test(value);

/**
 * Matches a whole ID or name. As in the node, case matters only in IDs. A text that was cut may go on after its ellipsis.
 * @param {string} value
 */
function personPattern(value) {
	const letter = "[\\p{L}\\p{N}…]";
	return new RegExp(`(?<!${letter}[-_.@]?)${literal(value)}(?![-_.@]?${letter})`, isID(value) ? "gu" : "giu");
}

/**
 * Returns the patterns for a search's text, its person, and the fields in its condition.
 * @param {URLSearchParams} search
 */
export function patternsOf(search) {
	const text = search.getAll("text").at(-1)?.trim();
	const people = search
		.getAll("person")
		.flatMap((values) => values.split("\n"))
		.map((value) => value.trim());
	const paths =
		search
			.getAll("where")
			.at(-1)
			?.match(/(?<=\bdata\.)[\w.]+/g) ?? [];
	return [
		...(text ? [new RegExp(literal(text), "giu")] : []),
		...people.filter(Boolean).map(personPattern),
		...[...paths].map((path) => new RegExp(`(?<=(?:^|, )${literal(path)}: )[^,]+`, "gu")),
	];
}

/**
 * Returns where the first match begins, or -1.
 * @param {string} text @param {RegExp[]} patterns
 */
export function firstMatch(text, patterns) {
	const found = patterns.map((pattern) => text.search(pattern)).filter((at) => at >= 0);
	return found.length > 0 ? Math.min(...found) : -1;
}

/**
 * Cuts the start of a text, if its first match would be out of sight.
 * @param {string} text @param {RegExp[]} patterns
 */
export function fromMatch(text, patterns) {
	const at = firstMatch(text, patterns);
	if (at <= lead) return text;
	const before = text.slice(at - lead, at).replace(/^\S*(?=\s)|^\p{Cs}/u, ""); // no part of a word or of a character
	return `…${before}${text.slice(at)}`;
}

/**
 * Returns a text with its matches in mark elements.
 * @param {string} text @param {RegExp[]} patterns
 */
export function marked(text, patterns) {
	const shown = (/** @type {string} */ part) => visible(part).replace(/\s+/g, " ");
	const matches = patterns.flatMap((pattern) => [...text.matchAll(pattern)]);
	const ranges = matches.map(({ index = 0, 0: match }) => [index, index + match.length]).sort((a, b) => a[0] - b[0]);
	const parts = [];
	let done = 0;
	for (const [from, to] of ranges) {
		if (to <= done) continue;
		parts.push(shown(text.slice(done, from)), h("mark", null, shown(text.slice(Math.max(from, done), to))));
		done = to;
	}
	return [...parts, shown(text.slice(done))];
}
