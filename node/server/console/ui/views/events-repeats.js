// Recognises the fields of a payload that only repeat its entry's header, as those of an imported record do.

import { actorOf } from "../entries.js";

/**
 * Returns a function that says which part of the header a field repeats, if any. It names each part only once, since a
 * second field with the same value says something new.
 * @param {Entry} e @param {string} time  The time that the row shows.
 * @returns {(path: string, text: string) => string | undefined}
 */
export function repeatsOf(e, time) {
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
