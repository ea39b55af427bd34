// Draws the nodes of a cluster, and the links between them. A node has the same place on every map.

import { svg } from "./dom.js";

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
