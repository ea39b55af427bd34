// The Summary column: a payload on one line, such as "amount: 1500, payee.name: ACME".

import { content } from "../entries.js";
import { cut, flattened, parts } from "../outline.js";
import { reasonOf } from "../wording.js";
import { firstMatch, fromMatch } from "./events-marks.js";
import { repeatsOf } from "./events-repeats.js";

/** The most characters of a summary. No screen shows more on one line. */
const maxSummary = 240;
/** The most fields in which a summary looks for a match. */
const maxFields = 500;

/**
 * Returns an entry's summary. For a request, it is that of the event that waits.
 * @param {Entry} e @param {string} entry  Its JSON.
 * @param {RegExp[]} patterns  What the search looked for. @param {string} time  The time that the row shows.
 */
export function summary(e, entry, patterns, time) {
	const excerpt = (text = "") => cut(fromMatch(text, patterns), maxSummary);
	const act = e.workspace === "system" ? e.payload.data : undefined;
	if (e.payload.lost) return "(lost)";
	if (e.payload.redacted) return e.payload.expired ? "(expired)" : "(erased)";
	if (act && e.kind === "governance.escalate" && (!e.beside || act.workspace === "system")) return ""; // the node describes these
	if (act && e.kind === "governance.deny") return excerpt(act.reasons?.join("; "));
	if (act && /^(governance\.(approve|reject|veto|withdraw|expire)|chain\.erase)$/.test(e.kind)) return excerpt(reasonOf(e.kind, act));
	if (act && /^governance\.(permit|warn)$/.test(e.kind)) return excerpt(act.command?.join(" "));
	const { text, form } = content(entry, e.beside ? "beside" : "payload");
	if (form === "base64") return "(binary data)";
	if (form === "text") return excerpt(text);
	return oneLine(text, patterns, act ? undefined : repeatsOf(e, time));
}

/**
 * Yields a payload's first fields. A command comes first, and hashes last.
 * @param {string} json
 */
function* fields(json) {
	const rank = (/** @type {[unknown, string]} */ [name, value]) => (name === "command" ? 0 : /^"[\w+/=:-]{40,}"$/.test(value) ? 2 : 1);
	let count = 0;
	for (const [name, value] of json[0] === "{" ? parts(json).sort((a, b) => rank(a) - rank(b)) : [["", json]]) {
		for (const field of flattened(String(name), value)) {
			if (count++ === maxFields) return;
			yield field;
		}
	}
}

/**
 * Returns the fields that match, and then those that don't repeat the header.
 * @param {string} json  Without space around it. @param {RegExp[]} patterns @param {ReturnType<typeof repeatsOf>} [repeats]
 */
export function oneLine(json, patterns = [], repeats) {
	const first = [];
	const rest = [];
	let found = false;
	for (const [path, text] of fields(json)) {
		const label = path && `${path}: `;
		const repeated = repeats?.(path, text);
		if (firstMatch(label + text, patterns) >= 0) {
			found = true;
			const markedElsewhere = (repeated === "subject" || repeated === "actor") && firstMatch(text, patterns) >= 0;
			if (!markedElsewhere) first.push(label + fromMatch(text, patterns));
		} else if (!repeated) {
			rest.push(label + text);
		}
		if (patterns.length === 0 && rest.join(", ").length > maxSummary) break;
	}
	// The match may be in a later field, or include JSON's punctuation.
	if (!found && firstMatch(json, patterns) >= 0) return cut(fromMatch(json, patterns), maxSummary);
	return cut([...first, ...rest].join(", "), maxSummary);
}
