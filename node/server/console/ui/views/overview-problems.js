// Lists the cluster's problems, each with its remedy.

import { command, h, icon, prose, visible } from "../dom.js";
import { plural } from "../format.js";
import { capitalised, statement } from "../statement.js";

/** The codes that can have a problem per token or sender, with the words for the fold that holds most of those. */
const repeating = new Map([
	["running_out", "about what runs out"],
	["events_refused", "about refused events"],
	["events_slowed", "about slowed events"],
]);

/** How many notices of such a code stand above its fold. The node lists the most pressing ones first. */
const unfolded = 2;

/** @param {Problem[] | undefined} all */
export function problems(all) {
	if (!all) return null;
	const folds = [...repeating].map(([code, about]) => {
		const notices = all.filter((p) => p.code === code && p.severity === "notice");
		return { code, about, rest: notices.length > unfolded + 1 ? notices.slice(unfolded) : [] };
	});
	const rows = all.map((p) => {
		const fold = folds.find(({ rest }) => rest.includes(p));
		if (!fold) return row(p);
		if (p !== fold.rest[0]) return null;
		const summary = h("summary", null, `${plural(fold.rest.length, "more notice")} ${fold.about}`);
		return h("li", { class: "fold", "data-key": fold.code }, h("details", null, summary, h("ul", null, fold.rest.map(row))));
	});
	return h("ul", { class: "problems", "aria-label": "Problems" }, rows);
}

/** @param {Problem} problem */
function row({ code = "", severity, problem, remedy = "" }) {
	const { claim, details } = repeating.has(code) ? statement(problem) : { claim: prose(capitalised(problem)), details: "" };
	// A final sentence that ends with a command stands apart, with the command ready to copy.
	const [, advice = remedy, lead, last] = /^(.*\.) ([^.`]+) \(`(exonode [^`]+)`\)\.$/s.exec(remedy) ?? [];
	return h(
		"li",
		{ class: severity },
		h(
			"div",
			null,
			h("h2", null, icon("warn"), h("span", null, h("span", { class: "unseen" }, `${severity}: `), claim)),
			details && h("p", null, details),
			h("p", null, prose(advice)),
			code && h("p", null, "Code: ", h("code", null, visible(code))),
		),
		last && h("div", null, h("p", null, prose(`${lead}:`)), command(visible(last))),
	);
}
