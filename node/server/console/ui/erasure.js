// Describes the entries of an erasure, and what it leaves of them.

import { h, prose, visible } from "./dom.js";
import { entryLink, number, plural, time } from "./format.js";
import { tableHead } from "./table.js";

/** The most kinds that are shown. */
const maxKinds = 50;

/**
 * Shortens the lists in the payload of an erasure, which may have a megabyte.
 * @param {string} json
 */
export const abridged = (json) => json.replace(/("(?:entries|kept)":"[\d,*]{60})[\d,*]+"/g, '$1…"');

/** @param {string} title @param {Child[]} items */
export const points = (title, items) =>
	items.length > 0 &&
	h(
		"div",
		null,
		h("h4", null, title),
		h(
			"ul",
			null,
			items.map((item) => h("li", null, item)),
		),
	);

/** @param {Note} note */
const noteText = ({ text, count, sequences }) =>
	h(
		"span",
		null,
		plural(count, "entry"),
		count <= 5 && [" (", sequences.map((s, i) => [i > 0 && ", ", entryLink(s)]), ")"],
		": ",
		prose(text),
	);

/** @param {v1.KindCount[]} kinds */
export function kindTable(kinds) {
	const happened = kinds.some((k) => k.first_happened);
	const rows = kinds
		.slice(0, maxKinds)
		.map((k) =>
			h(
				"tr",
				null,
				h("td", null, k.kind ? [h("code", null, k.kind), h("small", null, ` in ${k.workspace}`)] : "Kinds that you may not read"),
				h("td", { class: "num" }, number(k.count)),
				h("td", null, k.first && time(k.first_happened ?? k.first)),
				h("td", null, k.last && time(k.last_happened ?? k.last)),
			),
		);
	return [
		h(
			"table",
			{ class: "plain-table" },
			tableHead(
				h("th", null, "Kind"),
				h("th", { class: "num" }, "Entries"),
				h("th", null, happened ? "Happened from" : "First recorded"),
				h("th", null, happened ? "To" : "Last recorded"),
			),
			h("tbody", null, rows),
		),
		kinds.length > maxKinds && h("p", null, `${plural(kinds.length - maxKinds, "rarer kind")} not shown.`),
	];
}

/**
 * Returns the kinds and times of an erasure's entries, and what remains of them.
 * @param {Erasure} e
 */
export function particulars(e) {
	return [
		e.left.length > 0 &&
			h(
				"p",
				null,
				`The table counts the whole selection of ${plural(e.entries, "entry")}, including what ${e.state === "done" ? "was not" : "won't be"} erased.`,
			),
		...kindTable(e.kinds),
		e.erasable_names &&
			h("p", null, `Actors and subjects go with their payloads${e.kept_names ? `, except for ${plural(e.kept_names, "entry")}` : ""}.`),
		points("Stays in the chain", [
			"of every entry: its workspace, source, ID, kind, times, principal and extensions, with any name in them",
			...e.stays.map(noteText),
			...(e.own ? [`${plural(e.own, "entry")} of the cluster's own, which match but have no event's payload`] : []),
		]),
	];
}

/**
 * Lists what an erasure leaves. For payloads, it gives the causes, such as a hold.
 * @param {Erasure} e
 */
export const remainders = (e) =>
	points(
		e.state === "done" ? "What is left" : "What will be left",
		e.remainders?.map((r) => [
			r.text,
			r.code === "payloads" &&
				h(
					"ul",
					null,
					e.left.map((note) => h("li", null, noteText(note))),
				),
		]) ?? e.left.map(noteText),
	);

/** @param {Child[]} content */
export const folded = (...content) => h("details", null, h("summary", null, "Details"), h("div", { class: "report" }, ...content));

/**
 * Returns what the officer and the approver must know before they decide.
 * @param {Erasure} e @param {Child} [choices]  What the reader can do about other people's entries.
 */
export function prospect(e, choices) {
	const { others = 0, other_subjects } = e.search ?? {};
	const examples =
		e.common_subjects && visible(` Most often: ${e.common_subjects.join(", ")}. If one is this person, add it to the search.`);
	const whose = `This includes ${plural(others, "entry")} about someone or something else`;
	return [
		others > 0 &&
			h(
				"div",
				{ class: "offer warning" },
				h("p", null, h("b", null, whose), ` (${plural(other_subjects, "other subject")}).`, examples),
				choices,
			),
		e.selector_until &&
			h(
				"p",
				null,
				"The ledger keeps the search terms, encrypted, until ",
				time(e.selector_until),
				". If a sender restores a matching event that a recovery has lost, it is recorded without its payload and names.",
			),
		remainders(e),
		points("Without this erasure", (e.retained ?? []).map(noteText)),
	];
}
