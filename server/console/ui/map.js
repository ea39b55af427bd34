// Draws the cluster: a map of its nodes and their links, and a value over time. A node has the same place on every map.

import { svg } from "./dom.js";
import { number } from "./format.js";

/**
 * Sorts n2 before n10.
 * @param {{name: string}} a @param {{name: string}} b
 */
export const byName = (a, b) => Number(padded(a.name) > padded(b.name)) - Number(padded(a.name) < padded(b.name));

/** @param {string} name */
const padded = (name) => name.replace(/\d+/g, (digits) => digits.padStart(20, "0"));

/**
 * Returns the places of n nodes: the corners of a polygon that fills the map, counterclockwise from the upper left.
 * @param {number} n @param {number} width @param {number} height @returns {Point[]}
 */
export function places(n, width, height, marginX = 56, marginY = 52) {
	const angles = Array.from({ length: n }, (_, i) => Math.PI + (2 * Math.PI * (i - 0.5)) / n);
	/** @param {number[]} values @param {number} size @param {number} margin */
	const spread = (values, size, margin) => {
		const [low, high] = [Math.min(...values), Math.max(...values)];
		return values.map((v) => (high - low < 1e-6 ? size / 2 : margin + ((v - low) / (high - low)) * (size - 2 * margin)));
	};
	const ys = spread(
		angles.map((a) => -Math.sin(a)),
		height,
		marginY,
	);
	return spread(angles.map(Math.cos), width, marginX).map((x, i) => ({ x, y: ys[i] }));
}

/**
 * Returns a node's circle with its name, and its state on the side away from the links.
 * @param {MapNode} node @param {Point} at @param {number} height
 */
export function nodeShape({ name, kind, word }, { x, y }, height) {
	const fits = name.length <= 4;
	const short = name.length > 18 ? `${name.slice(0, 8)}…${name.slice(-8)}` : name;
	const above = y < height / 2 - 1;
	return svg(
		"g",
		{ class: `node ${kind}` },
		svg("title", null, `${name}: ${word}`),
		svg("circle", { cx: x, cy: y, r: fits ? 20 : 12 }),
		fits ? svg("text", { class: "name", x, y: y + 5 }, name) : svg("text", { class: "word caption", x, y: above ? y - 36 : y + 28 }, short),
		svg("text", { class: "word", x, y: above ? y - (fits ? 30 : 20) : y + (fits ? 38 : 44) }, word),
	);
}

/**
 * Returns a map to look at. Thick links carry the log, and dotted ones are broken.
 * @param {MapNode[]} nodes @param {(a: number, b: number) => boolean} reaches @param {number} width @param {number} height
 */
export function map(nodes, reaches, width, height) {
	const at = places(nodes.length, width, height);
	const links = nodes.flatMap((a, i) =>
		nodes.slice(0, i).map((b, j) => {
			const kinds = [a.kind, b.kind];
			const kind = !reaches(i, j) ? "link off" : kinds.includes("leads") && kinds.includes("follows") ? "link feeds" : "link";
			return svg("g", { class: kind }, svg("line", { x1: at[i].x, y1: at[i].y, x2: at[j].x, y2: at[j].y }));
		}),
	);
	return [links, nodes.map((node, i) => nodeShape(node, at[i], height))];
}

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
