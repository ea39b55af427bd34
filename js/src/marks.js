// @ts-check
// Marks events that are sent again, and strips erased ones. docs/decisions/0041-resent-events.md has the rules.
// The ledger compares a payload's bytes, so these functions leave the text of all other members unchanged.

/** @import * as api from "../types/index.js" */

import { ExonodeError, Unauthorized } from "./errors.js";

const markName = "exonoderesent";

/** The members that an erasure deletes, or that describe those. An event in JSON has no salt or signature. */
const erasable = ["data", "data_base64", "datacontenttype", "subject", "authid", "effect"];

/**
 * Returns an event with a new mark.
 * @param {string} event @param {string} epoch  Of the history that has acknowledged it. @param {string} millis  When it did so.
 */
export function marked(event, epoch, millis) {
	return withMembers(event, { [markName]: `${epoch} ${millis}` });
}

/**
 * Returns the epoch in an event's mark, or undefined if it has none.
 * @param {Record<string, unknown>} members
 */
export function markedEpoch(members) {
	return /^(\d+) \d+$/.exec(String(members[markName]))?.[1];
}

/**
 * Returns what may stay of an erased event.
 * @param {string} event
 */
export function stripped(event) {
	const removed = Object.fromEntries([...erasable, markName].map((name) => [name, undefined]));
	return withMembers(event, { ...removed, exonodeerased: true });
}

/**
 * Replaces members of a JSON object, and removes those that are undefined.
 * @param {string} object @param {Record<string, string | boolean | undefined>} changes
 */
export function withMembers(object, changes) {
	const added = JSON.stringify(changes).slice(1, -1);
	const others = [...membersOf(object)].filter(({ name }) => !Object.hasOwn(changes, name)).map(({ text }) => text);
	return `{${[added, ...others].filter(Boolean).join(",")}}`;
}

/**
 * Yields the members of a valid JSON object, each with its text.
 * @param {string} object @returns {Generator<{name: string, text: string}>}
 */
function* membersOf(object) {
	let inString = false;
	let depth = 0;
	let start = object.indexOf("{") + 1;
	let name = "";
	for (const { 0: token, index } of object.matchAll(/\\.|["{}[\]:,]/g)) {
		if (token === '"') inString = !inString;
		if (inString) continue;
		if (depth === 1 && token === ":") name = JSON.parse(object.slice(start, index));
		if (depth === 1 && (token === "," || token === "}")) {
			yield { name, text: object.slice(start, index) };
			start = index + 1;
		}
		if (token === "{" || token === "[") depth++;
		if (token === "}" || token === "]") depth--;
	}
}

/**
 * Reports whether a refusal shows that the ledger has an event with the ID, though in another form, or erased.
 * @param {api.Ack | ExonodeError | undefined} result
 */
export function isRecorded(result) {
	return result instanceof ExonodeError && ["event_sealed", "event_erased"].includes(result.reason);
}

/**
 * Returns the sequence of the entry that has an event without its payload, or undefined for any other result.
 * @param {api.Ack | ExonodeError | undefined} result
 */
export function erasedAt(result) {
	const erased = result instanceof ExonodeError && result.code === "not_comparable" && result.reason === "event_erased";
	return erased ? result.sequence : undefined;
}

/**
 * Reports whether a marked event must wait: for a decision about an erasure, or for a kind or role that a restore has lost.
 * @param {ExonodeError} refusal
 */
export function mustWait(refusal) {
	const lacksRole = refusal instanceof Unauthorized && !refusal.reason;
	return lacksRole || refusal.reason === "resend_later" || refusal.code === "unknown_kind";
}
