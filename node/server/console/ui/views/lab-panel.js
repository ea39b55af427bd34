// The column beside the lab's map: faults in effect, probe writes, the equivalent command, and the timeline.

import { h, visible } from "../dom.js";
import { duration, number, plural, sentence, time } from "../format.js";
import { tableHead } from "../table.js";
import { runs } from "./lab-api.js";
import { brief, names } from "./lab-story.js";

const effectLabels = { effective: "Measured", none: "No effect so far", contradicted: "The lab has failed to inject this" };

/** @param {LabEffect} effect */
const measured = ({ state, text }) => h("small", { class: state === "contradicted" && "alarm" }, `${effectLabels[state]}: ${brief(text)}`);

/** @param {Live} live @param {boolean} allowed @param {(action: string) => void} send */
export function effects({ faults, nodes, now }, allowed, send) {
	const damaged = nodes
		.filter((n) => n.damaged)
		.map((n) => h("li", { "data-key": n.name }, h("span", null, `${n.name} is damaged`, h("small", null, "until it has repaired itself"))));
	const since = (/** @type {string} */ at) => Date.parse(now) - Date.parse(at);
	return [
		h("h2", null, "In effect"),
		faults.length + damaged.length === 0
			? h("p", { class: "none" }, "No faults.")
			: h(
					"ul",
					{ class: "effects" },
					damaged,
					faults.map((f) =>
						h(
							"li",
							{ "data-key": f.id },
							h(
								"span",
								null,
								brief(f.text),
								h("small", null, f.until ? `heals in ${duration(-since(f.until))}` : `for ${duration(since(f.since))}`),
								f.effect && measured(f.effect),
							),
							h(
								"button",
								{ type: "button", disabled: !allowed, "aria-label": `Heal: ${f.text}`, onclick: () => send(`heal ${f.id}`) },
								"Heal",
							),
						),
					),
				),
	];
}

/** @param {Live} live @param {Story} story @param {boolean} allowed @param {(on: boolean) => void} turn */
export function writes({ nodes, faults, probes, now }, story, allowed, turn) {
	const main = story.sides[0].filter(runs);
	const columns = [nodes.filter((n) => !main.includes(n)), main]
		.filter((column) => column.length)
		.sort((a, b) => nodes.indexOf(a[0]) - nodes.indexOf(b[0]));
	const unchecked = probes.acknowledged - probes.found - probes.lost;
	/** @param {string} title @param {keyof Counts} key @param {string} meaning */
	const row = (title, key, meaning) =>
		h(
			"tr",
			null,
			h("th", { scope: "row", title: meaning }, title),
			columns.map((column) => h("td", { class: "num" }, number(column.reduce((sum, n) => sum + (probes.nodes[n.name]?.[key] ?? 0), 0)))),
		);
	return [
		h(
			"header",
			null,
			h("h2", null, "Probe writes"),
			h(
				"button",
				{ type: "button", class: !probes.on && !faults.length && "main", disabled: !allowed, onclick: () => turn(!probes.on) },
				probes.on ? "Stop writing" : "Start writing",
			),
		),
		probes.problem && h("p", { class: "alarm", role: "alert" }, visible(sentence(probes.problem))),
		!probes.on &&
			h(
				"p",
				{ class: "none" },
				"While you watch, the lab can write through every node and check that nothing is lost. The events stay in your chain, in the workspace ",
				h("code", null, probes.workspace),
				".",
			),
		probes.on &&
			h(
				"table",
				{ class: "plain-table sides" },
				tableHead(
					h("th", { scope: "col" }, `last ${duration(Date.parse(now) - Date.parse(probes.since ?? now))}`),
					columns.map((column) => h("th", { class: "num", scope: "col" }, columns.length > 1 ? names(column).join(", ") : "all nodes")),
				),
				h(
					"tbody",
					null,
					row("Acknowledged", "acknowledged", "A quorum has these on disk."),
					row("Refused", "refused", "These were not written."),
					row("Unconfirmed", "unconfirmed", "These got no clear answer within a second, and may have been written."),
				),
			),
		probes.acknowledged > 0 &&
			h(
				"p",
				{ class: probes.lost ? "losses alarm" : "losses" },
				h("b", null, `${plural(probes.lost, "acknowledged write")} lost`),
				h("small", null, `${number(probes.found)} found in the chain, ${number(unchecked)} still to check`),
			),
	];
}

/** @param {Live} live @param {string} action */
export function shellCommand(live, action) {
	const words = action.startsWith("corrupt ")
		? action
				.replace(/ (flip|zero|cut|remove)(?= seed |$)/, " --kind $1")
				.replace(" seed ", " --seed ")
				.replace(/\S*[*?[]\S*/, "'$&'")
		: brief(action).replace(/ for (\S+)$/, " --for $1");
	return `${live.command} ${words}`;
}

/** @param {Live} live */
export function happened({ timeline }) {
	return [
		h("h2", null, "What happened"),
		h(
			"ol",
			{ class: "steps", reversed: true },
			timeline
				.slice(-40)
				.reverse()
				.map(({ at, kind, text }) => {
					const when = time(at);
					when.append(`.${Math.floor(new Date(at).getMilliseconds() / 100)}`);
					return h("li", { class: `is-${kind}` }, when, h("span", null, brief(text)));
				}),
		),
	];
}
