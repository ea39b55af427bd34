// The lab's tools. They turn clicks on the map into actions, in the words of `exonode chaos`.

import { h } from "../dom.js";
import { list } from "../format.js";
import { runs, stays } from "./lab-api.js";
import { cut, names } from "./lab-story.js";

/** @type {Tool[]} */
const tools = [
	{ name: "Partition", verb: "partition", hint: "Draw a line through the map, or choose nodes." },
	{ name: "Cut a link", verb: "link", hint: "Click a link.", setting: "Direction", choices: { both: "both ways", one: "one way" } },
	{ name: "Pause", verb: "pause", label: "Pause", hint: "Click a node to freeze its process." },
	{ name: "Kill", verb: "kill", label: "Kill", hint: "Click a node to kill its process." },
	{
		name: "Slow disk",
		verb: "disk",
		label: "Slow the disk of",
		hint: "Click a node.",
		setting: "Delay",
		choices: { "slow 200ms": "200 ms", "slow 50ms": "50 ms", "slow 1s": "1 s" },
	},
	{
		name: "Damage a file",
		verb: "corrupt",
		label: "Damage a file of",
		hint: "Click a node. It repairs itself.",
		setting: "Damage",
		choices: {
			"ledger/entries/*.data flip": "flip a bit in an entry",
			"ledger/db/MANIFEST-* cut": "cut the index short",
			"raft/raft.db remove": "remove the vote",
			flip: "flip a bit in any file",
			zero: "zero a page of any file",
			cut: "cut any file short",
			remove: "remove any file",
		},
	},
	{
		name: "Shift clock",
		verb: "clock",
		label: "Shift the clock of",
		hint: "Click a node.",
		setting: "Offset",
		choices: { "1h": "1 h ahead", "-1h": "1 h behind", "30s": "30 s ahead", "-30s": "30 s behind" },
	},
	{
		name: "Break app link",
		verb: "app",
		label: "Break the application's link to",
		hint: "Click a node. This page and probe writes still reach it.",
		setting: "Fault",
		choices: { "partition app NODE": "cut", "slow app NODE 500ms": "500 ms slower", "reset app NODE": "reset" },
	},
];

/** @param {string} label @param {Record<string, string>} choices @param {string} value @param {(value: string) => void} set */
function select(label, choices, value, set) {
	return h(
		"label",
		{ "data-key": label },
		label,
		h(
			"select",
			{ onchange: (event) => set(event.currentTarget.value) },
			Object.entries(choices).map(([key, text]) => h("option", { value: key, selected: key === value }, text)),
		),
	);
}

/** @param {(action: string) => void} send @param {() => void} redraw */
export function toolbox(send, redraw) {
	let [tool, setting, lasts] = [tools[0], "", ""];
	/**
	 * The nodes on one side of the next partition.
	 * @type {string[]}
	 */
	let chosen = [];
	let drawing = false;

	/** @param {string} action */
	const inject = (action, duration = lasts) => send(duration ? `${action} for ${duration}` : action);
	/** @param {Live} live */
	const others = (live) => names(live.nodes).filter((name) => !chosen.includes(name));
	/** @param {Live} live */
	const partition = (live) => {
		if (chosen.length && others(live).length)
			inject(`partition ${names(live.nodes).filter((name) => chosen.includes(name))} ${others(live)}`);
		chosen = [];
		redraw();
	};
	/** @param {Fault} fault @returns {Offer} */
	const heal = (fault) => ({ label: `Heal: ${fault.text}`, run: () => send(`heal ${fault.id}`) });
	const oneWay = () => tool.verb === "link" && setting === "one";

	/** @param {Live} live @param {LabNode} node @returns {Offer | undefined} */
	function onNode(live, node) {
		const { name } = node;
		if (tool.verb === "partition") {
			const pressed = chosen.includes(name);
			return {
				label: `Choose ${name}`,
				pressed,
				run: () => ((chosen = pressed ? chosen.filter((n) => n !== name) : [...chosen, name]), redraw()),
			};
		}
		if (tool.verb === "corrupt") return { label: `${tool.label} ${name}`, run: () => send(`corrupt ${name} ${setting}`) };
		if (!runs(node)) return { label: `${node.state === "paused" ? "Resume" : "Start"} ${name}`, run: () => send(`start ${name}`) };
		const fault = live.faults.find(
			(f) => (f.groups.flat().includes("app") ? "app" : f.verb) === tool.verb && f.groups.flat().includes(name),
		);
		if (fault || !tool.label) return fault && heal(fault);
		// Without a running node, this page couldn't heal anything.
		const last = ["kill", "pause"].includes(tool.verb) && !live.nodes.some((n) => n !== node && stays(n));
		const action = tool.verb === "app" ? setting.replace("NODE", name) : `${tool.verb} ${name} ${setting}`.trim();
		return { label: `${tool.label} ${name}${last && !lasts ? " for 5 s" : ""}`, run: () => inject(action, lasts || (last ? "5s" : "")) };
	}

	/** @param {Live} live @param {LabNode} from @param {LabNode} to @returns {Offer | undefined} */
	function onLink(live, from, to) {
		const tabbable = tool.verb === "link";
		const pair = [from.name, to.name];
		if (!cut(live, from, to) || (!oneWay() && !cut(live, to, from))) {
			const label = oneWay() ? `Cut what ${from.name} sends to ${to.name}` : `Cut the link between ${list(pair)}`;
			return { label, tabbable, run: () => inject(`${oneWay() ? "oneway" : "partition"} ${pair.join(" ")}`) };
		}
		const own = live.faults.find(
			(f) => [pair, [to.name, from.name]].some((p) => f.action === `partition ${p.join(" ")}`) || f.action === `oneway ${pair.join(" ")}`,
		);
		return own && { ...heal(own), tabbable };
	}

	return {
		/** @param {Live} live @param {boolean} allowed */
		offers: (live, allowed) => ({
			oneWay: oneWay(),
			onNode: (/** @type {LabNode} */ node) => (allowed ? onNode(live, node) : undefined),
			onLink: (/** @type {LabNode} */ from, /** @type {LabNode} */ to) => (allowed ? onLink(live, from, to) : undefined),
			onLine: !allowed
				? undefined
				: (/** @type {string[]} */ side, /** @type {boolean} */ done) => {
						[tool, setting, chosen, drawing] = [tools[0], "", side, !done];
						done ? partition(live) : redraw();
					},
		}),

		/** @param {Live} live @param {boolean} allowed */
		controls(live, allowed) {
			const split = chosen.length > 0 && others(live).length > 0 && `${list([...chosen].sort())} from ${list(others(live))}`;
			const hint = drawing
				? split
					? `Release to cut ${split}.`
					: "Draw the line between nodes."
				: oneWay()
					? "Click a link near the node whose messages should be lost."
					: tool.hint;
			return [
				h(
					"div",
					{ class: "tools", role: "group", "aria-label": "Faults", "data-tool": tool.verb },
					tools.map((t) =>
						h(
							"button",
							{
								type: "button",
								"aria-pressed": String(t === tool),
								disabled: !allowed,
								onclick: () => (([tool, setting, chosen] = [t, Object.keys(t.choices ?? {})[0] ?? "", []]), redraw()),
							},
							t.name,
						),
					),
					h(
						"button",
						{ type: "button", class: live.faults.length ? "all main" : "all", disabled: !allowed, onclick: () => send("heal") },
						"Heal all",
					),
				),
				allowed &&
					h(
						"div",
						{ class: "options" },
						h(
							"p",
							{ class: "hint" },
							split && !drawing ? h("button", { type: "button", onclick: () => partition(live) }, `Cut ${split}`) : hint,
						),
						tool.choices && select(tool.setting ?? "", tool.choices, setting, (value) => ((setting = value), redraw())),
						tool.verb !== "corrupt" &&
							select(
								"Lasts",
								{ "": "until healed", "5s": "5 s", "15s": "15 s", "1m": "1 min" },
								lasts,
								(value) => ((lasts = value), redraw()),
							),
					),
			];
		},
	};
}
