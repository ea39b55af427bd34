// Writes the page for the person who asked: one file of HTML, without scripts or links.

import { h, visible } from "../dom.js";
import { fullTime, plural } from "../format.js";
import { withHeading } from "../letter.js";
import { fieldLine, readable, whatOf, whenOf } from "./access-words.js";
import { anyOf } from "./events-filter.js";

export const defaultTitle = "Your access request";

/** It looks like an erasure's confirmation. */
const head = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<title></title>
<style>
body { max-width: 56rem; margin: 3rem auto; padding: 0 1.25rem; font: 15px/1.5 system-ui, sans-serif; color: #15191c; background: #fff; }
main { overflow-wrap: anywhere; }
h1 { margin: 0.25rem 0; font-size: 1.75rem; line-height: 1.25; }
h2 { margin: 1.75rem 0 0.5rem; font-size: 1rem; break-after: avoid; }
p, ul { margin: 0.5rem 0; }
ul { padding-left: 1.25rem; }
hgroup { margin-bottom: 1rem; }
header { margin-bottom: 1rem; padding-bottom: 0.75rem; border-bottom: 2px solid; }
table { width: 100%; border-collapse: collapse; }
tr { break-inside: avoid; }
th, td { padding: 0.4rem 1rem 0.4rem 0; border-bottom: 1px solid #d5dade; text-align: left; vertical-align: baseline; }
td { min-width: 6.5rem; white-space: pre-wrap; }
td:first-child { white-space: nowrap; font-variant-numeric: tabular-nums; }
th, td :is(span, i), small { font-weight: 400; color: #56616a; }
th, small { font-size: 0.85rem; }
@media screen and (max-width: 40rem) {
  body { margin-block: 1.5rem; }
  thead { display: none; }
  tr { display: block; padding: 0.5rem 0; border-bottom: 1px solid #d5dade; }
  td { display: block; padding: 0; border: 0; }
  td:nth-child(2) { font-weight: 600; }
  .by::before { content: "By whom: "; color: #56616a; }
}
@page { margin: 0; } /* leaves no room for the browser's footer, which has the file's path */
@media print { body { margin: 0 auto; padding: 18mm; font-size: 10pt; box-decoration-break: clone; } }
</style>
`;

/** @param {string} day  Such as "2026-03-01". */
export const longDay = (day) => new Date(`${day}T00:00`).toLocaleDateString("en-GB", { dateStyle: "long" });

/** @param {URLSearchParams} search */
function scope(search) {
	const [workspace, from, until] = ["workspace", "from", "until"].map((name) => search.get(name));
	const period = [from && `from ${longDay(from)}`, until && `up to and including ${longDay(until)}`].filter(Boolean).join(" ");
	return [workspace && visible(` It covers only “${workspace}”.`), period && ` It covers only what happened ${period}.`];
}

/**
 * Says what the page lacks, to the officer and to the person alike.
 * @param {Findings} found @param {import("./access-choices.js").Choices} choices
 */
export function omissions({ items, undecided, partial }, choices) {
	const leftOut = items.filter((item) => choices.showing(item) === "none").length;
	const shortened = items.filter((item) => choices.showing(item) !== "none" && choices.fields(item).length < item.fields.length).length;
	const are = (/** @type {number} */ n) => `${plural(n, "entry")} ${n === 1 ? "is" : "are"}`;
	return [
		leftOut > 0 && `${are(leftOut)} left out, although the search found ${leftOut === 1 ? "it" : "them"}.`,
		shortened > 0 && `${are(shortened)} listed without some or all of what was recorded.`,
		!choices.namesActors && "The column “By whom” is left out.",
		undecided > 0 && `${are(undecided)} left out because the search couldn't tell whether they match.`,
		partial && "The search covered only the entries that its author may read.",
	].flatMap((text) => (text ? [text] : []));
}

/**
 * @param {URLSearchParams} search @param {Findings} found @param {import("./access-choices.js").Choices} choices
 * @param {Heading} heading
 */
export function accessPage(search, found, choices, heading) {
	const listed = found.items.filter((item) => choices.showing(item) !== "none");
	const detailed = listed.some((item) => item.group === "other" || item.gone || choices.fields(item).length > 0);
	const titles = ["When", "What", choices.namesActors && "By whom", detailed && "What was recorded"];
	/** @param {Item} item */
	const isWithheld = (item) => item.group !== "other" && !item.gone && item.fields.length > 0 && choices.fields(item).length === 0;
	const rows = listed.map((item) =>
		h(
			"tr",
			null,
			h("td", null, whenOf(item)),
			h("td", null, whatOf(item)),
			choices.namesActors && h("td", { class: "by" }, h("bdi", null, readable(item.by))),
			detailed &&
				h(
					"td",
					null,
					item.group === "other" && h("i", null, "You appear in an entry about someone or something else."),
					choices.fields(item).map((field) => h("div", null, fieldLine(field))),
					item.gone && h("div", null, h("i", null, item.gone)),
					isWithheld(item) && h("i", null, "Not shown"),
				),
		),
	);
	const lacking = omissions(found, choices).map((text) => h("li", null, text));
	const columns = titles.map((title) => title && h("th", null, title));
	const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
	const sought = readable(anyOf(search.getAll("person").join("\n")));
	const body = h(
		"main",
		null,
		h(
			"header",
			null,
			h("p", null, `We searched our ledger for ${sought}. This page lists ${plural(listed.length, "entry")}.`, scope(search)),
			h("small", null, `As of ${fullTime(found.at).textContent}. Times are in the zone ${zone}.`),
		),
		rows.length > 0 && h("table", null, h("thead", null, h("tr", null, columns)), h("tbody", null, rows)),
		lacking.length > 0 && [h("h2", null, "Not on this page"), h("ul", null, lacking)],
		h(
			"p",
			null,
			h(
				"small",
				null,
				"The ledger is a log with one entry per event. The system that sent an event states when it happened, and who acted. ",
				"The search can't find an entry from which your name and ID have been erased.",
			),
		),
	);
	return withHeading(`${head}${body.outerHTML}\n</html>\n`, { ...heading, title: heading.title || defaultTitle });
}
