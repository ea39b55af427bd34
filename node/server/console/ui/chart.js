// Draws a value over time as one line.

import { svg } from "./dom.js";
import { number } from "./format.js";

/**
 * Returns the smallest round number that is at least n, and whose half is round too.
 * @param {number} n
 */
function ceiling(n) {
	const power = 10 ** Math.floor(Math.log10(n));
	return power * ([1, 2, 4, 6, 8].find((step) => step * power >= n) ?? 10);
}

/**
 * Returns a chart. A value that is undefined leaves a gap.
 * @param {{at: number, value: number | undefined}[]} points  In order, with times in milliseconds.
 * @param {string} unit @param {number} width @param {number} height
 */
export function chart(points, unit, width, height) {
	if (points.length < 2) return [];
	const top = ceiling(Math.max(1, ...points.map((p) => p.value ?? 0)));
	const [first, last, left, base] = [points[0].at, points[points.length - 1].at, 60, height - 22];
	const x = (/** @type {number} */ at) => left + ((width - 2 - left) * (at - first)) / (last - first);
	const y = (/** @type {number} */ value) => base - ((base - 8) * value) / top;
	const minutes = [];
	for (let at = Math.ceil(first / 60_000) * 60_000; x(at) < width - 16; at += 60_000) minutes.push(at);
	// "h0" gives a single value a dot.
	const path = points.map(({ at, value }, i) =>
		value === undefined ? "" : `${points[i - 1]?.value === undefined ? "M" : "L"}${x(at).toFixed(1)} ${y(value).toFixed(1)}h0`,
	);
	return [
		[0, top / 2, top].map((value) => [
			svg("line", { class: value ? "grid" : "axis", x1: left, x2: width, y1: y(value), y2: y(value) }),
			svg("text", { x: 0, y: y(value) + 4 }, number(value) + (value ? unit : "")),
		]),
		minutes.map((at) => svg("text", { class: "tick mid", x: x(at), y: height - 4 }, new Date(at).toTimeString().slice(0, 5))),
		svg("path", { class: "line", d: path.join("") }),
	];
}
