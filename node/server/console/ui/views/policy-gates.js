// Shows a policy's gates: all of them as a table, and the chosen one with its kinds.

import { h, icon, visible } from "../dom.js";
import { sentence } from "../format.js";
import { exceeded, position, scale, scales, value } from "../scales.js";
import { state } from "../states.js";
import { tableHead } from "../table.js";

const dimensions = ["risk", "fairness", "privacy", "novelty", "security", "norm"];

/** @type {Record<string, [string, Sign]>} The decisions, the strictest first. */
const decisions = {
	refuse: ["refused", "cross"],
	deny: ["denied", "cross"],
	escalate: ["waits", "wait"],
	emergency: ["reviewed", "warn"],
	warn: ["warned", "warn"],
	permit: ["permitted", "check"],
};

/**
 * Returns the strictest decision among some cases, and says if it doesn't apply to all of them.
 * @param {Case[]} cases
 */
function outcome(cases) {
	const strictest = Object.keys(decisions).find((d) => cases.some((c) => c.decision === d)) ?? "permit";
	const [word, symbol] = decisions[strictest];
	const some = cases.some((c) => c.decision !== strictest);
	return h("span", { class: `outcome ${strictest}` }, icon(symbol), some ? `some ${word.replace("waits", "wait")}` : word);
}

/**
 * Moves the focus through the table's links with the arrow keys.
 * @param {KeyboardEvent} event
 */
function move(event) {
	const row = /** @type {Element} */ (event.target).closest("tr");
	const link = { ArrowUp: row?.previousElementSibling, ArrowDown: row?.nextElementSibling }[event.key]?.querySelector("a");
	if (link) event.preventDefault();
	link?.focus();
	if (event.key === "Escape") /** @type {HTMLElement | null} */ (document.querySelector(".policy .close"))?.click();
}

/** @param {Gate[]} gates @param {string} chosen @param {string} query  Selects the policy in links. */
export function gateTable(gates, chosen, query) {
	const cell = (/** @type {Gate} */ gate, /** @type {string} */ name) => {
		const s = gate.scores.find((score) => score.name === name);
		return h(
			"td",
			{ class: s ? (exceeded(s) === undefined ? "score" : "score over") : "zero", "data-name": name },
			s && h("div", null, value(s), h("span", { class: "unseen" }, `, ${position(s)}`), scale(s)),
		);
	};
	return h(
		"section",
		null,
		h("h2", null, "Gates"),
		h(
			"p",
			null,
			"Each bar is the minimum effect of an event. Past the first mark, the event needs approval. Past the second, it is denied.",
		),
		h(
			"table",
			{ class: "gates" },
			tableHead(
				h("th", null, "Gate"),
				dimensions.map((name) => h("th", null, name)),
				h("th", null, "Verdict"),
			),
			h(
				"tbody",
				{ onkeydown: move },
				gates.map((g) =>
					h(
						"tr",
						{ "aria-current": g.name === chosen && "true" },
						h("th", { scope: "row" }, h("a", { href: `#policy/${g.name}${query}` }, h("code", null, g.name))),
						dimensions.map((name) => cell(g, name)),
						h("td", null, outcome(g.kinds.flatMap((k) => k.cases))),
					),
				),
			),
		),
	);
}

/** @param {Gate[]} gates @param {string} name @param {string} query @param {string[]} unused */
export function gatePanel(gates, name, query, unused) {
	const gate = gates.find((g) => g.name === name);
	const close = h("a", { class: "close", href: `#policy${query}`, "aria-label": "Close" }, icon("cross"));
	if (!gate) return h("header", null, state(`No kind passes a gate named ${visible(name)}`), close);
	return [
		h("header", null, h("h2", null, gate.name), close, h("p", null, gate.purpose)),
		h(
			"section",
			null,
			h("h3", null, "Effect"),
			h(
				"p",
				null,
				gate.scores.length
					? "Submitters can raise these scores, but not lower them."
					: "This gate has no effect of its own. Submitters can declare one.",
				gate.overridden && " An override sets the thresholds.",
			),
			scales(gate.scores),
		),
		h("section", null, h("h3", null, "Kinds that pass this gate"), kindLists(gate, unused)),
	];
}

/**
 * Folds the unused kinds away, unless the gate has no others.
 * @param {Gate} gate @param {string[]} unused
 */
function kindLists(gate, unused) {
	const list = (/** @type {GatedKind[]} */ kinds) =>
		h(
			"ul",
			{ class: "kinds" },
			kinds.map((k) => kind(k, gate)),
		);
	const shown = gate.kinds.filter((k) => !unused.includes(k.kind));
	const folded = gate.kinds.filter((k) => unused.includes(k.kind));
	if (!shown.length || !folded.length) return list(gate.kinds);
	return [list(shown), h("details", null, h("summary", null, "Other built-in kinds"), list(folded))];
}

/** @param {GatedKind} k @param {Gate} gate */
function kind(k, gate) {
	const detail = (/** @type {Case} */ c) => {
		const result = c.asks ? `needs ${c.asks.join(", and ")}` : c.when && decisions[c.decision][0];
		const why = c.why?.filter((reason) => !gate.protect_items?.includes(reason)).join("; ");
		return [result && h("p", null, visible(sentence(c.when ? `${c.when}: ${result}` : result))), why && h("small", null, sentence(why))];
	};
	return h("li", null, h("a", { href: `#events?kind=${k.kind}` }, h("code", null, k.kind)), outcome(k.cases), k.cases.map(detail));
}
