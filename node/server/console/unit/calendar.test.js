import assert from "node:assert/strict";
import { test } from "node:test";
import { barEnd, barStart, dayStart } from "../ui/calendar.js";

/** They change their clocks at midnight, by half an hour or two hours, across a bar's edge, or not at all. */
const zones = [
	"Europe/Berlin",
	"America/New_York",
	"America/Santiago",
	"America/Havana",
	"Australia/Lord_Howe",
	"Pacific/Chatham",
	"Antarctica/Troll",
	"Africa/Casablanca",
	"Asia/Kathmandu",
];

/** @param {string} text */
const seconds = (text) => Date.parse(text) / 1000;

test("a year of bars agrees with the clocks", () => {
	const [first, step] = [seconds("2026-01-01T00:00Z"), 900];
	for (const zone of zones) {
		process.env.TZ = zone;
		for (const n of [3600, 10800, 86400, 604800, 31449600]) {
			/** @param {number} t */
			const label = (t) => {
				const offset = -60 * new Date(t * 1000).getTimezoneOffset();
				return `${Math.floor((t + offset - 4 * 86400) / n)} ${n > 3600 || offset}`;
			};
			let [start, end] = [barStart(first, n), barEnd(first, n)];
			for (let t = first + step; t < first + 366 * 86400; t += step) {
				if ((label(t - 1) !== label(t)) !== (t === end)) assert.fail(`${zone}, ${n} s: at ${t}, the bar ends at ${end}`);
				if (t !== end) continue;
				assert.equal(barStart(t - 1, n), start, zone);
				[start, end] = [t, barEnd(t, n)];
				assert.equal(barStart(t, n), t, zone);
			}
		}
	}
});

test("half past midnight in July belongs to its own day", () => {
	process.env.TZ = "Europe/Berlin";
	assert.equal(barStart(seconds("2026-07-15T00:30+02:00"), 86400), seconds("2026-07-15T00:00+02:00"));
});

test("the day after one without a midnight starts at midnight", () => {
	process.env.TZ = "America/Santiago";
	const short = new Date("2026-09-06T00:00");
	assert.equal(dayStart(short).getTime(), Date.parse("2026-09-06T01:00-03:00"));
	assert.equal(dayStart(short, 1).getTime(), Date.parse("2026-09-07T00:00-03:00"));
});
