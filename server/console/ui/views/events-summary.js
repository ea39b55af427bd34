// The Summary column: a payload on one line, such as "amount: 1500, payee.name: ACME". It leaves out fields that only repeat
// the entry's header, as those of an imported record do.

import { actorOf, content } from "../entries.js";
import { cut, flattened, parts } from "../json.js";
import { firstMatch, fromMatch } from "./events-marks.js";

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
	if (e.payload.redacted) return e.payload.expired ? "(expired)" : "(redacted)";
	if (act && e.kind === "governance.escalate" && (!e.beside || act.workspace === "system")) return ""; // the node describes these
	if (act && e.kind === "governance.deny") return excerpt(act.reasons?.join("; "));
	if (act && /^(governance\.(approve|reject|veto|withdraw|expire)|chain\.erase)$/.test(e.kind)) return excerpt(act.reason ?? "");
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

/**
 * Returns a function that says which part of the header a field repeats, if any. It names each part only once, since a
 * second field with the same value says something new.
 * @param {Entry} e @param {string} time  The time that the row shows.
 * @returns {(path: string, text: string) => string | undefined}
 */
function repeatsOf(e, time) {
	/** @type {Record<string, (path: string, text: string) => boolean>} */
	const tests = {
		subject: sameName(e.subject),
		actor: sameName(actorOf(e)),
		id: sameName(e.id),
		workspace: sameName(e.workspace),
		kind: (_, text) => `.${e.kind}`.endsWith(`.${text.toLowerCase()}`),
		time: (path, text) => sameTime(path, text, Date.parse(time)),
	};
	return (path, text) => {
		const part = Object.keys(tests).find((name) => tests[name](path, text));
		if (part) delete tests[part];
		return part;
	};
}

/**
 * An amount can equal an ID by chance, so a number counts only in a field that is named like an ID.
 * @param {string | undefined} name @returns {(path: string, text: string) => boolean}
 */
const sameName = (name) => (path, text) => text === name && (Number.isNaN(Number(text)) || /(\b|_)(id|no|No)$|I[Dd]$/.test(path));

const timeField = /^@?(event|created|occurred|logged)?[ _]?(time|timestamp|date|datetime|ts|at|when)$/i;
const quarterHour = 15 * 60e3;

/** @param {string} path @param {string} text @param {number} shown  In Unix milliseconds. */
function sameTime(path, text, shown) {
	if (/^\d{10}(\d{3}){0,3}(\.\d+)?$/.test(text)) return Number(text.slice(0, 10)) === Math.floor(shown / 1000);
	if (/^\d{4}-.{12,26}(Z|UTC|[+-]\d\d:?\d\d)$/.test(text)) return Date.parse(text) === shown;
	if (!timeField.test(path) || !/^[\d/.: T-]{8,30}([AP]M)?$/.test(text)) return false;
	// The entry doesn't say in which zone the time was read, nor whether the day came first.
	const readings = [text.replace("T", " "), text.replace(/^(\d\d?)[/.](\d\d?)[/.]/, "$2/$1/")];
	const offsets = readings.map((reading) => Math.abs(Date.parse(`${reading} UTC`) - shown));
	return offsets.some((offset) => offset <= 14 * 3600e3 && offset % quarterHour === 0);
}
