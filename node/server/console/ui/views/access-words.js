// The words for the entries of an access request. The screen and the page share them.

import { h, visible } from "../dom.js";
import { owner } from "../owner.js";

/** @type {Record<Showing, string>} */
export const showings = { full: "With payload", brief: "Without payload", none: "Left out" };

const timeFormat = new Intl.DateTimeFormat("en-GB", { dateStyle: "medium", timeStyle: "medium" });

/**
 * Turns "patient_name" or "items[0].unitPrice" into words.
 * @param {string} name
 */
export function inWords(name, separator = " › ") {
	const words = name
		.replace(/\[(\d+)\]/g, (_, i) => ` ${Number(i) + 1}`)
		.replace(/(\p{Ll})(\p{Lu})(?=\p{Ll})/gu, (_, last, first) => `${last} ${first.toLowerCase()}`)
		.replaceAll("_", " ")
		.replaceAll(".", separator)
		.trim();
	return words.charAt(0).toUpperCase() + words.slice(1);
}

/**
 * The browser keeps the words for kinds for the same officer's next request.
 * @param {string} kind
 */
const wordingKey = (kind) => `wording ${owner()} ${kind}`;

/** @param {string} kind */
export const wordingOf = (kind) => localStorage.getItem(wordingKey(kind)) || inWords(kind, " ");

/** @param {string} kind @param {string} words */
export const reword = (kind, words) => localStorage.setItem(wordingKey(kind), words.trim());

/**
 * Is like visible, but keeps what ordinary writing needs: line ends from Windows, soft hyphens, and the marks of Persian or Hebrew.
 * @param {string} text
 */
export const readable = (text) => text.replaceAll("\r\n", "\n").replace(/[^\u00ad\u200c\u200e\u200f]+/g, visible);

/** @param {Item} item */
export const whenOf = ({ when }) => timeFormat.format(when);

/** @param {Item} item */
export const whatOf = ({ kind, role }) => visible(wordingOf(kind) + (role ? ` (${role})` : ""));

/** @param {ItemField} field */
export const fieldLine = ({ path, text }) => [path && h("span", null, visible(`${inWords(path)}: `)), h("bdi", null, readable(text))];
