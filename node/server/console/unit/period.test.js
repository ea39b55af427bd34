import assert from "node:assert/strict";
import { test } from "node:test";
import { preset } from "../ui/views/events-period.js";

test("yesterday lasts from midnight to midnight, also when the clocks change", () => {
	process.env.TZ = "Europe/Berlin";
	for (const [now, from, to] of [
		["2026-03-30T00:10+02:00", "2026-03-28T23:00:00.000Z", "2026-03-29T22:00:00.000Z"],
		["2026-10-26T23:50+01:00", "2026-10-24T22:00:00.000Z", "2026-10-25T23:00:00.000Z"],
	]) {
		const of = (/** @type {string} */ query) => preset(new URLSearchParams(query), new Date(now));
		assert.deepEqual(of("last=yesterday"), { event_time_from: from, event_time_to: to });
		assert.deepEqual(of("last=yesterday&clock=recorded"), { time_from: from, time_to: to });
		assert.equal(of("last=today").event_time_from, to);
	}
});

test("the node gets a preset that the page can't read", () => {
	assert.deepEqual(preset(new URLSearchParams("last=constructor")), { last: "constructor" });
});
