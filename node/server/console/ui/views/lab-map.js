// The lab's map. It shows the sides of a split, and lets the reader draw a line or choose nodes and links.

import { canvas, svg } from "../dom.js";
import { number } from "../format.js";
import { nodeShape, places } from "../map.js";
import { runs } from "./lab-api.js";
import { between, clip, distance, divide, length, through } from "./lab-geometry.js";
import { brief, cut, withApp } from "./lab-story.js";

export const words = { leads: "leads", follows: "follows", leaderless: "no leader", paused: "paused", down: "down", silent: "no answer" };
const kinds = /** @type {const} */ ({
	leads: "leads",
	follows: "follows",
	leaderless: "alone",
	paused: "down",
	down: "down",
	silent: "alone",
});

/** @param {Point} a @param {Point} b @param {string} [kind] */
const segment = (a, b, kind) => svg("line", { class: kind, x1: a.x, y1: a.y, x2: b.x, y2: b.y });

/**
 * Returns the attributes that make a shape a button.
 * @param {Offer | undefined} offer
 */
const button = (offer) =>
	offer && {
		role: "button",
		tabindex: offer.tabbable === false ? -1 : 0,
		"aria-label": offer.label,
		"aria-pressed": offer.pressed?.toString(),
		onclick: offer.run,
		onkeydown: (/** @type {KeyboardEvent} */ event) => {
			if (event.key !== "Enter" && event.key !== " ") return;
			event.preventDefault();
			offer.run();
		},
	};

/**
 * Returns a shape, placed on a link and turned along it.
 * @param {Point} a @param {Point} b @param {number} part @param {string} kind @param {string} d
 */
function mark(a, b, part, kind, d) {
	const { x, y } = between(a, b, part);
	return svg("path", { class: kind, d, transform: `translate(${x} ${y}) rotate(${(Math.atan2(b.y - a.y, b.x - a.x) * 180) / Math.PI})` });
}

const [arrow, cross] = ["M-4-5 3 0-4 5", "M-5-5 5 5M5-5-5 5"];

/** @param {Scene} scene @param {LabNode} a @param {LabNode} b @param {Point} p @param {Point} q @param {boolean} divided  A line crosses it. */
function link({ live, story, onLink, oneWay }, a, b, p, q, divided) {
	const [forth, back] = [cut(live, a, b), cut(live, b, a)];
	const off = forth || back || !runs(a) || !runs(b);
	const feeds = !off && [a, b].some((n) => n === story.leader) && [a, b].every((n) => story.serving.includes(n));
	const slow = !off && (live.bad?.[a.name]?.includes(b.name) || live.bad?.[b.name]?.includes(a.name));
	const flows = feeds && live.probes.on && live.probes.seconds.slice(-2).some((s) => s.acknowledged);
	const middle = between(p, q, 0.5);
	/** @param {LabNode} from @param {LabNode} to @param {Point} start @param {Point} end */
	const target = (from, to, start, end) => {
		const offer = onLink(from, to);
		return (
			offer &&
			svg(
				"g",
				{ class: "target", ...button(offer) },
				svg("title", null, offer.label),
				segment(start, end, "reach"),
				segment(start, end, "lit"),
				oneWay && mark(start, end, 0.97, "lit", arrow),
			)
		);
	};
	return svg(
		"g",
		null,
		svg("g", { class: `link ${off ? "off" : feeds ? "feeds" : ""} ${slow ? "slow" : ""}` }, segment(p, q)),
		svg(
			"g",
			null,
			flows && (a === story.leader ? segment(p, q, "flow") : segment(q, p, "flow")),
			forth && back && !divided && mark(p, q, 0.5, "sign", cross),
			forth !== back &&
				(forth ? [[p, q]] : [[q, p]]).flatMap(([from, to]) => [
					mark(from, to, 0.5 - 16 / length(p, q), "sign", `M-28 0H2${arrow}`),
					mark(from, to, 0.5, "sign", cross),
				]),
		),
		oneWay ? [target(a, b, p, middle), target(b, a, q, middle)] : target(a, b, p, q),
	);
}

/** @param {Scene} scene @param {LabNode} node @param {Point} at @param {number} height */
function nodeOf({ live, story, onNode }, node, at, height) {
	const behind = (story.leader?.size ?? 0) - (node.size ?? Infinity);
	const notes = live.faults
		.filter((f) => ["disk", "clock"].includes(f.verb) && f.groups.flat().includes(node.name))
		.map((f) => `${f.verb} ${brief(f.action).split(" ").slice(2).join(" ").replace(/^\d/, "+$&")}`);
	if (withApp(live.cut, node) || withApp(live.bad, node)) notes.push(withApp(live.cut, node) ? "app cut off" : "app link slow");
	if (node.damaged) notes.push("damaged");
	if (behind > 2 * live.nodes.length) notes.unshift(`${number(behind)} behind`); // nodes aren't sampled at the same instant
	const word = node.state === "leads" ? `leads, term ${node.term}` : words[node.state];
	const offer = onNode(node);
	const above = at.y < height / 2 - 1;
	return svg(
		"g",
		{ class: story.possible && story.sides[0].includes(node) ? "place" : "place shaded" },
		nodeShape({ name: node.name, kind: kinds[node.state], word }, at, height),
		svg(
			"g",
			{ class: "node" },
			notes.map((note, i) => svg("text", { class: "word", x: at.x, y: at.y + (above ? -46 - 16 * i : 54 + 16 * i) }, note)),
		),
		offer && svg("circle", { class: "ring", cx: at.x, cy: at.y, r: 25, ...button(offer) }, svg("title", null, offer.label)),
	);
}

/**
 * Shades the sides that accept no writes. A side that no straight line separates gets a patch around each node.
 * @param {Scene} scene @param {(node: LabNode) => Point} at @param {Point[]} corners
 */
function sides({ live, story }, at, corners) {
	const lines = story.sides.slice(1).map((side) => divide(side.map(at), live.nodes.filter((n) => !side.includes(n)).map(at)));
	const parts = lines.flatMap((line) => (line ? [{ line, ...clip(line, corners) }] : []));
	const main = story.leader ? "accepts writes" : story.possible ? "electing a leader" : "accepts no writes";
	/**
	 * Writes along a line, near the end that is furthest from the nodes.
	 * @param {{line: Line, ends: Point[]}} part
	 */
	const captions = ({ line, ends: [a, b] }) => {
		const room = (/** @type {Point} */ p) => Math.min(...live.nodes.map((n) => length(p, at(n))));
		const slanted = Math.abs(line.x * line.y) > 0.01; // the map's edge would cut off the text
		const inset = Math.min(0.5, (slanted ? 160 : 68) / length(a, b));
		const { x, y } = [between(a, b, inset), between(b, a, inset)].reduce((p, q) => (room(q) > room(p) + 1 ? q : p));
		const flip = line.y < 0.01; // keeps the text upright
		const degrees = (Math.atan2(line.y, line.x) * 180) / Math.PI + (flip ? 90 : -90);
		return svg(
			"g",
			{ transform: `translate(${x} ${y}) rotate(${degrees})` },
			svg("text", { class: "caption tick mid", y: flip ? -10 : 19 }, "accepts no writes"),
			parts.length === 1 && svg("text", { class: "caption tick mid", y: flip ? 19 : -10 }, main),
		);
	};
	return {
		divided: lines.length > 0 && lines.every(Boolean),
		below: [
			!story.possible && svg("rect", { class: "stopped", width: "100%", height: "100%" }),
			...parts.map(({ area }) => svg("polygon", { class: "stopped", points: area.map((p) => `${p.x},${p.y}`).join(" ") })),
			...story.sides
				.slice(1)
				.flatMap((side, i) => (lines[i] ? [] : side.map((n) => svg("circle", { class: "stopped", cx: at(n).x, cy: at(n).y, r: 64 })))),
		],
		above: parts.flatMap((part) => [segment(part.ends[0], part.ends[1], "split-line"), captions(part)]),
	};
}

/**
 * Returns the map, and a function that draws it again.
 * @param {() => Scene} current @param {AbortSignal} signal
 */
export function labMap(current, signal) {
	/**
	 * The pointer's path, while it is down.
	 * @type {{from: Point, to?: Point} | undefined}
	 */
	let drag;
	/** @type {Point[]} */
	let points = [];
	/** @param {PointerEvent} event @returns {Point} */
	const pointer = (event) => {
		const { x, y } = element.getBoundingClientRect();
		return { x: event.clientX - x, y: event.clientY - y };
	};
	/** @param {boolean} done */
	const report = (done) => {
		const { live, onLine } = current();
		const line = drag?.to && through(drag.from, drag.to);
		const [one, other] = [true, false].map((side) =>
			live.nodes.filter((_, i) => line && distance(line, points[i]) > 0 === side).map((n) => n.name),
		);
		if (done) drag = undefined;
		onLine?.(one.length <= other.length ? one : other, done);
	};
	const cancel = () => {
		if (!drag?.to) return;
		drag = undefined;
		report(true);
	};
	const element = svg("svg", {
		class: "map",
		role: "group",
		"aria-label": "Map of the nodes",
		onpointerdown: (event) => void (drag = event.button === 0 && current().onLine ? { from: pointer(event) } : undefined),
		onpointermove: (event) => {
			if (!drag || !event.buttons || length(drag.from, pointer(event)) < 16) return;
			element.setPointerCapture(event.pointerId); // the release is then no click on a node or link
			drag.to = pointer(event);
			report(false);
		},
		onpointerup: () => (drag?.to ? report(true) : (drag = undefined)),
		onpointercancel: cancel,
	});
	addEventListener("keydown", (event) => event.key === "Escape" && cancel(), { signal });

	const redraw = canvas(element, signal, (width, height) => {
		const scene = current();
		const { nodes } = scene.live;
		points = places(nodes.length, width, height, Math.max(56, (width - 2.3 * (height - 160)) / 2), 80);
		const corners = [
			{ x: 0, y: 0 },
			{ x: width, y: 0 },
			{ x: width, y: height },
			{ x: 0, y: height },
		];
		const { divided, below, above } = sides(scene, (node) => points[nodes.indexOf(node)], corners);
		const apart = (/** @type {LabNode[]} */ ...pair) => !scene.story.sides.some((side) => pair.every((n) => side.includes(n)));
		const ends = drag?.to ? clip(through(drag.from, drag.to), corners).ends : [];
		return [
			svg("g", null, below),
			svg(
				"g",
				null,
				nodes.flatMap((a, i) => nodes.slice(i + 1).map((b, k) => link(scene, a, b, points[i], points[i + 1 + k], divided && apart(a, b)))),
			),
			svg(
				"g",
				{ class: "overlay" },
				above,
				drag?.to && ends.length > 1 && [segment(ends[0], ends[1], "sketch"), segment(drag.from, drag.to, "split-line")],
			),
			svg(
				"g",
				null,
				nodes.map((node, i) => nodeOf(scene, node, points[i], height)),
			),
		];
	});
	return { element, redraw };
}
