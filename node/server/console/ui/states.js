// The states of a view that has nothing to show. Each says what is the matter, and what to do.

import { ApiError, aborted } from "./api.js";
import { h, prose, visible } from "./dom.js";
import { list, plural, sentence } from "./format.js";
import { roles, session } from "./session.js";
import { withTimes } from "./statement.js";

/**
 * Returns a heading with details, as for an empty list.
 * @param {string} title @param {Child[]} details
 */
export function state(title, ...details) {
	return h("div", { class: "state" }, h("h3", null, title), details.map((d) => (typeof d === "string" ? h("p", null, d) : d)).flat(2));
}

/**
 * Returns words that appear after 300 ms, with a bar if total is known.
 * @param {string} words @param {string} notice  The node's advice about a long search.
 */
export function loading(words = "Loading", done = 0, total = 0, notice = "") {
	return h(
		"div",
		{ class: "state loading", "aria-busy": "true" },
		h("p", null, words),
		h("p", { class: "stalled" }, "This loads when a node answers again."),
		total > 0 && h("progress", { max: total, value: done, "aria-label": words }),
		advice(notice),
	);
}

/**
 * Returns the node's notice of a long search, if there is one.
 * @param {string | undefined} notice
 */
export const advice = (notice) => Boolean(notice) && h("p", { class: "advice" }, prose(String(notice)));

/**
 * Says that the caller needs one of some roles. Check with hasRole before a call: the chain records refused ones.
 * @param {string} what  Such as "see people". @param {string[]} needed
 */
export function notAllowed(what, needed) {
	const own = roles();
	const has = own.length ? `with the ${own.length > 1 ? "roles" : "role"} ${list(own)}` : "without a role";
	return state(
		`To ${what}, you need the role ${list(needed, "or")}`,
		visible(`You are ${session.me?.principal.name}, ${has}. An operator can grant you another role.`),
	);
}

/**
 * Says that the caller's rights may have narrowed a list.
 * @param {string} things  Such as "Entries".
 */
export const narrowed = (things) => h("p", { class: "narrowed" }, `${things} that you may not see are left out.`);

/**
 * Returns an error to show beside what failed, or nothing if the call was cancelled.
 * @param {unknown} error @param {string} title
 */
export function failure(error, title = "That didn't work") {
	if (aborted(error)) return null;
	if (!(error instanceof ApiError)) console.error(error);
	const { message, hint, field } = /** @type {ApiError} */ (error);
	const layOut = field?.endsWith("time_to") ? withTimes : prose; // the reader has typed it in their own zone
	return h(
		"div",
		{ class: "state", role: "alert" },
		h("h3", { class: "alarm" }, title),
		h("p", null, layOut(sentence(message, false)), hint && [" ", prose(sentence(hint))]),
	);
}

/**
 * Returns the node's sentences as paragraphs, without the absent ones. One that starts with a kind or a filter keeps its spelling.
 * @param {(string | false | undefined)[]} texts @param {"remark" | "warning"} style
 */
export const remarks = (texts, style = "remark") =>
	texts.flatMap((text) => (text ? [h("p", { class: style }, prose(sentence(text, /^[a-z]+,? /.test(text))))] : []));

/**
 * Says why a search may not have found what the reader meant.
 * @param {{undecided?: number, hints?: Iterable<string>}} found
 */
export function doubts({ undecided = 0, hints = [] }) {
	return remarks(
		[
			undecided > 0 && `The filters couldn't decide ${plural(undecided, "entry")}, which ${undecided > 1 ? "are" : "is"} left out.`,
			...hints,
		],
		"warning",
	);
}
