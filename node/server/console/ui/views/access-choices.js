// What the officer has decided about an access request, and the words for its entries. The screen and the page share both.

import { h, visible } from "../dom.js";

/** @type {Record<Showing, string>} */
export const showings = { full: "With payload", brief: "Without payload", none: "Left out" };

/**
 * Until the officer decides, the page has only payloads that are about the person.
 * @type {Record<Item["group"], Showing>}
 */
const defaults = { own: "full", shared: "brief", acted: "brief", none: "brief", other: "none" };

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
 * The words for kinds name nobody, so the browser keeps them for the next request.
 * @param {string} kind
 */
const wordingKey = (kind) => `wording ${kind}`;

/** @param {string} kind */
export const wordingOf = (kind) => localStorage.getItem(wordingKey(kind)) || inWords(kind, " ");

/** @param {string} kind @param {string} words */
export const reword = (kind, words) => localStorage.setItem(wordingKey(kind), words.trim());

export class Choices {
	/** @type {Map<string, Showing>} */
	#byEntry = new Map();
	/**
	 * The names of the payload fields that are left out.
	 * @type {Set<string>}
	 */
	hiddenFields = new Set();
	namesActors = true;

	/**
	 * A choice ends when its entry moves to another group.
	 * @param {Item} item
	 */
	showing = (item) => this.#byEntry.get(`${item.group} ${item.sequence}`) ?? defaults[item.group];

	/** @param {Item} item @param {Showing} showing */
	choose = (item, showing) => this.#byEntry.set(`${item.group} ${item.sequence}`, showing);

	/**
	 * Returns the fields that the page has of an entry.
	 * @param {Item} item
	 */
	fields = (item) => (this.showing(item) === "full" ? item.fields.filter(({ name }) => !this.hiddenFields.has(name)) : []);
}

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
