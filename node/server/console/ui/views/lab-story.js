// Works out what is happening in the lab, and says it in two sentences.

import { list, plural } from "../format.js";
import { runs } from "./lab-api.js";

/**
 * Reports whether the lab drops what one node sends to another.
 * @param {Live} live @param {LabNode} from @param {LabNode} to
 */
export const cut = (live, from, to) => Boolean(live.cut?.[from.name]?.includes(to.name));

/**
 * Reports whether some links include one between a node and the application.
 * @param {Live["cut"]} links @param {LabNode} node
 */
export const withApp = (links, { name }) => Boolean(links?.app?.includes(name) || links?.[name]?.includes("app"));

/**
 * Shortens Go's durations in a text: 1h0m0s becomes 1h.
 * @param {string} text
 */
export const brief = (text) => text.replace(/(\dh)0m0s\b|(\dm)0s\b/g, "$1$2");

/** @param {LabNode[]} nodes */
export const names = (nodes) => nodes.map((n) => n.name);

/** @param {LabNode[]} nodes @param {string} one @param {string} many */
const say = (nodes, one, many) => `${list(names(nodes))} ${nodes.length === 1 ? one : many}`;

/** @param {Live} live @returns {Story} */
export function story(live) {
	const { nodes, faults, probes } = live;
	const quorum = Math.floor(nodes.length / 2) + 1;
	/** @param {LabNode} a */
	const peers = (a) => nodes.filter((b) => !cut(live, a, b) && !cut(live, b, a)); // including itself
	/** @type {LabNode[][]} */
	const sides = [];
	for (const node of nodes) {
		if (sides.flat().includes(node)) continue;
		const side = new Set([node]);
		for (const member of side) peers(member).forEach((peer) => side.add(peer));
		sides.push(nodes.filter((n) => side.has(n)));
	}
	sides.sort((a, b) => b.filter(runs).length - a.filter(runs).length);

	/** @param {LabNode} a */
	const team = (a) => peers(a).filter((n) => n.leader === a.name);
	const leader = nodes.find((n) => n.state === "leads" && team(n).length >= quorum);
	const serving = leader ? team(leader) : [];
	const possible = nodes.some((n) => runs(n) && peers(n).filter(runs).length >= quorum);
	const stopped = nodes.filter((n) => !runs(n));
	const how = new Set(stopped.map((n) => n.state));
	const cause =
		sides.length > 1
			? `Cut in ${["two", "three", "four", "five"][sides.length - 2] ?? sides.length}. `
			: stopped.length
				? `${say(stopped, "is", "are")} ${how.size > 1 ? "stopped" : stopped[0].state}. `
				: "";
	const needed = `A quorum is ${quorum} of ${plural(nodes.length, "node")}`;
	/** @param {string} title @param {string} detail */
	const told = (title, detail) => ({ sides, leader, serving, possible, title, detail });

	if (!possible) return told(`${cause}Writes have stopped.`, `${needed}, and no group has that many. Heal a fault to continue.`);
	if (!leader)
		return told(
			`${cause}${say(sides[0].filter(runs), "is", "are")} electing a leader.`,
			`${needed}. Writes wait until the election is over.`,
		);
	const recent = (/** @type {string} */ at) => Date.parse(live.now) - Date.parse(at) < 3000;
	if (probes.on && !recent(probes.since ?? live.now) && !probes.seconds.some((s) => s.acknowledged && recent(s.at))) {
		return told(
			`${cause}${leader.name} leads, but writes are stalling.`,
			"No probe write was acknowledged in time during the last few seconds.",
		);
	}
	const spare = serving.length - quorum;
	const margin = spare
		? `The cluster can lose ${plural(spare, faults.length ? "more node" : "node")} and still accept writes.`
		: `${needed}, so ${faults.length ? "one more" : "any"} failure stops all writes.`;
	if (serving.length === nodes.length) {
		const hidden = nodes.filter((n) => withApp(live.cut, n));
		if (hidden.length)
			return told(
				`Your application can't reach ${list(names(hidden), "or")}.`,
				`The cluster itself accepts writes, and ${leader.name} leads.`,
			);
		const damaged = nodes.filter((n) => n.damaged);
		if (damaged.length)
			return told(`${say(damaged, "is", "are")} checking and repairing damaged files.`, `${leader.name} leads, and writes continue.`);
		return told(faults.length ? `${leader.name} leads, and writes continue.` : `${leader.name} leads, and nothing is broken.`, margin);
	}
	const apart = nodes.filter((n) => runs(n) && !sides[0].includes(n));
	const behind = sides[0].filter((n) => runs(n) && !serving.includes(n));
	return told(
		`${cause}${say(serving, "continues", "continue")}.`,
		apart.length
			? `${say(apart, "can't reach a quorum, so it accepts", "can't reach a quorum, so they accept")} no writes. ${margin}`
			: behind.length
				? `${say(behind, "isn't", "aren't")} in contact with the leader${faults.length ? "" : " yet"}. ${margin}`
				: margin,
	);
}
