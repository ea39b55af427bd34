// The period and the clock of a search. Its address names a preset as last=7d or last=yesterday, so that a link stays relative. Times are
// those at which events happened, unless it has clock=recorded.

import { dayStart } from "../calendar.js";
import { h, patch } from "../dom.js";
import { plural } from "../format.js";

/** The parameters that limit the time by each clock. */
export const bounds = { event: ["event_time_from", "event_time_to"], recorded: ["time_from", "time_to"] };

/** @type {Record<string, number>} */
const units = { m: 60e3, h: 3600e3, d: 86400e3 };

/** The presets that are days of the calendar, by their distance from today. */
const days = new Map([
	["today", 0],
	["yesterday", -1],
]);

const presets = {
	today: "Today",
	yesterday: "Yesterday",
	"15m": "Last 15 minutes",
	"1h": "Last hour",
	"24h": "Last 24 hours",
	"7d": "Last 7 days",
	"30d": "Last 30 days",
	"90d": "Last 90 days",
	"365d": "Last 365 days",
};

/**
 * Returns the clock of a search. One that limits only the time of recording uses that.
 * @param {URLSearchParams} search @returns {keyof typeof bounds}
 */
export function clockOf(search) {
	const has = (/** @type {string[]} */ names) => names.some((name) => search.has(name));
	return search.get("clock") === "recorded" || (has(bounds.recorded) && !has([...bounds.event, "last"])) ? "recorded" : "event";
}

/**
 * Returns the API's parameters for a search's preset, as of now. It passes on one that it can't read, for the node to refuse.
 * @param {URLSearchParams} search @param {Date} now @returns {Record<string, string>}
 */
export function preset(search, now = new Date()) {
	const last = search.get("last") ?? "";
	const day = days.get(last);
	if (day !== undefined) return Object.fromEntries(bounds[clockOf(search)].map((name, i) => [name, dayStart(now, day + i).toISOString()]));
	const [, n, unit] = /^(\d{1,4})([mhd])$/.exec(last) ?? [];
	if (!unit) return last ? { last } : {};
	const at = (/** @type {number} */ offset) => new Date(now.getTime() + offset).toISOString();
	// A sender's clock can be years ahead. The end is a day away, so that new events still appear.
	return clockOf(search) === "event"
		? { event_time_from: at(-Number(n) * units[unit]), event_time_to: at(units.d) }
		: { time_from: at(-Number(n) * units[unit]) };
}

/**
 * Returns "7 days" or "hour" for a search's preset, or "" if it has none, that is a day, or dates override it.
 * @param {URLSearchParams} search
 */
export function presetLength(search) {
	const [, n, unit] = /^(\d{1,4})([mhd])$/.exec(search.get("last") ?? "") ?? [];
	if (!unit || bounds[clockOf(search)].some((name) => search.has(name))) return "";
	return plural(n, { m: "minute", h: "hour" }[unit] ?? "day").replace(/^1 /, "");
}

/**
 * Returns the values that give a search another period.
 * @param {URLSearchParams} search
 */
export function period(search, from = "", to = "", last = "", clock = clockOf(search)) {
	const [old, next] = [bounds[clockOf(search)], bounds[clock]];
	return { [old[0]]: "", [old[1]]: "", [next[0]]: from, [next[1]]: to, last, clock: clock === "event" ? "" : clock };
}

/**
 * Fills an element with the choices of period and clock.
 * @param {HTMLElement} root @param {URLSearchParams} search
 * @param {(values: Record<string, string>) => void} change @param {(field: string) => void} edit  Opens a field of the form.
 */
export function periodChoices(root, search, change, edit) {
	const clock = clockOf(search);
	const [from, to, last] = [...bounds[clock], "last"].map((name) => search.get(name) ?? "");
	const chosen = from || to ? "dates" : last;
	const periods = {
		"": "All times",
		...(last && !(last in presets) && { [last]: `Last ${presetLength(search) || last}` }),
		...presets,
		dates: "Between dates…",
	};
	/** @param {string} label @param {Record<string, string>} options @param {(value: any) => void} choose */
	const select = (label, options, choose) =>
		h(
			"select",
			{ "aria-label": label, onchange: (event) => choose(event.target.value) },
			Object.entries(options).map(([value, words]) => h("option", { value }, words)),
		);
	const show = () => root.querySelectorAll("select").forEach((element, i) => (element.value = [chosen, clock][i]));
	patch(
		root,
		select("Period", periods, (value) => (value === "dates" ? (show(), edit(bounds[clock][0])) : change(period(search, "", "", value)))),
		select("Clock", { event: "When it happened", recorded: "When it was recorded" }, (value) =>
			change(period(search, from, to, last, value)),
		),
	);
	show();
}

/**
 * Explains an empty period by the time of recording, and links to the same period by the events' own times.
 * @param {URLSearchParams} search
 */
export function importedHint(search) {
	const [from, to] = bounds.recorded.map((name) => search.get(name) ?? "");
	if (clockOf(search) !== "recorded" || !to) return null;
	const values = period(search, from, to, "", "event");
	const kept = [...search].filter(([name]) => !(name in values));
	const other = new URLSearchParams([...kept, ...Object.entries(values).filter(([, value]) => value)]);
	return h(
		"p",
		null,
		"Like an audit report, this period goes by when entries were recorded. Imported events count on the day of the import. ",
		h("a", { href: `#events?${other}` }, "Search by when they happened"),
	);
}
