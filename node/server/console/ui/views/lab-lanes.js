// Draws the lab's last minute: each node's state, the probe writes, and the faults and repairs.

import { svg } from "../dom.js";
import { words } from "./lab-map.js";

const [minute, row, bar] = [60_000, 20, 20];

/** @param {Live} live */
export const lanesHeight = (live) => live.nodes.length * row + 2 * bar + 36;

/** @param {Live} live @param {number} width */
export function lanes(live, width) {
	const { nodes, probes, timeline } = live;
	const [now, left, right] = [Date.parse(live.now), 64, width - 72];
	const x = (/** @type {string} */ at) => Math.max(left, right - ((right - left) * (now - Date.parse(at))) / minute);
	/** @param {number} x @param {number} y @param {string} text */
	const label = (x, y, text, kind = "") => svg("text", { class: `tick ${kind}`, x, y }, text);

	const states = nodes.map((node, i) => {
		const y = 8 + i * row;
		return svg(
			"g",
			null,
			label(0, y + 4, node.name),
			label(right + 12, y + 4, words[node.state], node.state === "leads" ? "now" : ""),
			node.states.map(({ state, since }, k) =>
				svg("line", { class: `span ${state}`, x1: x(since), x2: x(node.states[k + 1]?.since ?? live.now), y1: y, y2: y }),
			),
		);
	});

	const base = nodes.length * row + bar + 8;
	const seconds = probes.seconds.filter((s) => now - Date.parse(s.at) >= 1000).map((s) => ({ ...s, failed: s.refused + s.unconfirmed })); // complete ones
	const scale = bar / Math.max(5 * nodes.length, ...seconds.flatMap((s) => [s.acknowledged, s.failed]));
	const last = seconds.find((s) => now - Date.parse(s.at) < 2000);
	const wide = (right - left) / 100;
	const writes = svg(
		"g",
		null,
		label(0, base - 6, "written"),
		label(0, base + 14, "failed"),
		svg("line", { class: "grid", x1: left, x2: right, y1: base + 1, y2: base + 1 }),
		label(right + 12, base - 6, probes.on ? `${last?.acknowledged ?? 0}/s` : "off"),
		label(right + 12, base + 14, probes.on ? `${last?.failed ?? 0}/s` : ""),
		seconds.flatMap((s) => [
			svg("rect", { class: "written", x: x(s.at), y: base - s.acknowledged * scale, width: wide, height: s.acknowledged * scale }),
			svg("rect", { class: "failed", x: x(s.at), y: base + 2, width: wide, height: s.failed && Math.max(2, s.failed * scale) }),
		]),
	);

	// Newer labels come first, and older ones give way.
	const foot = base + bar + 20;
	let free = right - 28;
	const marks = timeline
		.filter((m) => ["fault", "heal"].includes(m.kind) && x(m.at) > left)
		.reverse()
		.map((m) => {
			const word = m.action?.split(" ")[0] ?? "heal";
			const fits = x(m.at) + 3.5 * word.length < free && x(m.at) - 3.5 * word.length > left + 56;
			if (fits) free = x(m.at) - 3.5 * word.length - 4;
			return svg(
				"g",
				null,
				svg("line", { class: m.kind === "fault" ? "split-line" : "event", x1: x(m.at), x2: x(m.at), y1: 0, y2: foot - 14 }),
				fits && label(x(m.at), foot, word, "mid"),
			);
		});
	return [...states, writes, label(left, foot, "60 s ago"), label(right, foot, "now", "end"), ...marks];
}
