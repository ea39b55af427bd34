// Shows an erasure: what it would delete, how far it has come, and which copies are gone.

import { get, pause, rpc } from "./api.js";
import { h, patch, prose, visible } from "./dom.js";
import { entryLink, fullTime, number, plural, time } from "./format.js";
import { failure, loading } from "./states.js";

/**
 * @typedef {{text: string, count: number, sequences: number[]}} Note
 *
 * @typedef {object} Erasure  As the routes under /v1/erasures return it.
 * @property {"preview" | "waiting" | "refused" | "running" | "done"} state
 * @property {number} [sequence]
 * @property {string} [problem]
 * @property {number} chain_size
 * @property {number} entries
 * @property {number} erased
 * @property {number} to_erase
 * @property {v1.KindCount[]} kinds
 * @property {Note[]} stays
 * @property {Note[]} left
 * @property {Note[]} [retained]
 * @property {number} [undecided]
 * @property {string[]} [hints]
 * @property {number} [rest]
 * @property {number} [later]
 * @property {string} [redacted]
 * @property {number} [own_redaction]
 * @property {number} [own]
 * @property {boolean} [erasable_names]
 * @property {number} [kept_names]
 * @property {number} [first_erased]
 * @property {number} [last_redaction]
 *
 * @typedef {object} Purge  GetPurgeResponse.
 * @property {{nodeId: string, name?: string, answers?: boolean, gone?: string, problem?: string}[]} members
 * @property {boolean} [searched]
 * @property {{location: string, done?: boolean, problem?: string}[]} [archives]
 * @property {string[]} [outOfReach]
 */

/** The most kinds that are shown. */
const maxKinds = 50;

/**
 * Shortens the lists in the payload of an erasure, which may have a megabyte.
 * @param {string} json
 */
export const abridged = (json) => json.replace(/("(?:entries|kept)":"[\d,*]{60})[\d,*]+"/g, '$1…"');

/** @param {string} title @param {Child[]} items */
const points = (title, items) =>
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
	const rows = kinds
		.slice(0, maxKinds)
		.map((k) =>
			h(
				"tr",
				null,
				h("td", null, k.kind ? [h("code", null, k.kind), h("small", null, ` in ${k.workspace}`)] : "Kinds that you may not read"),
				h("td", { class: "num" }, number(k.count)),
				h("td", null, k.first && time(k.first)),
				h("td", null, k.last && time(k.last)),
			),
		);
	return [
		h(
			"table",
			{ class: "plain-table" },
			h(
				"thead",
				null,
				h(
					"tr",
					null,
					h("th", null, "Kind"),
					h("th", { class: "num" }, "Entries"),
					h("th", null, "First recorded"),
					h("th", null, "Last recorded"),
				),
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
export function survey(e) {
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
		points("Without this erasure", (e.retained ?? []).map(noteText)),
		points(e.state === "done" ? "Not erased" : "Not to be erased now", e.left.map(noteText)),
		points("Stays in the chain", [
			"of every entry: its workspace, source, ID, kind, times, principal and extensions",
			...e.stays.map(noteText),
			...(e.own ? [`${plural(e.own, "entry")} of the cluster's own, which match but have no event's payload`] : []),
		]),
	];
}

/**
 * Says which copies of the payloads are gone, and which the cluster can't reach.
 * @param {Purge} purge
 */
function copies({ members, searched, archives = [], outOfReach = [] }) {
	const pending = (/** @type {string} */ why) => h("b", null, "pending: ", prose(why));
	return [
		points("Copies in the cluster", [
			...members
				.sort((a, b) => (a.name ?? "").localeCompare(b.name ?? ""))
				.map((m) => [
					`node ${visible(m.name || m.nodeId)}: `,
					m.gone
						? h("span", null, "deleted by ", fullTime(m.gone))
						: pending(m.problem || (m.answers ? "in progress" : "the node is down, and will delete them when it returns")),
				]),
			...archives.map((a) => [`archive ${visible(a.location)}: `, a.done ? "deleted" : pending(a.problem ?? "")]),
		]),
		points("Out of reach", [
			...outOfReach.map(prose),
			...(searched ? [] : ["the disks of removed nodes, state that nodes have set aside, and destinations of forwarded entries"]),
			"backups, exports and copies of a node's disk made before that node deleted the payloads",
			"audit reports and extracts made before the erasure",
			"copies that clients keep",
		]),
	];
}

/** @param {Erasure} e  It is done. */
function achieved({ erased, entries, later = 0, rest = 0, redacted }) {
	return h(
		"p",
		{ role: "status" },
		h("b", null, `Erased the payloads of ${number(erased - later)} of ${plural(entries, "entry")}.`),
		redacted && [" Done on ", fullTime(redacted), "."],
		later > 0 && ` ${plural(later, "more was", "more were")} erased later.`,
		rest > 0 && ` ${number(rest)} more can be erased now, in Records.`,
	);
}

/**
 * Asks which copies are gone. The nodes' times are those of the erasure itself, so a later erasure doesn't move them.
 * @param {Erasure} e @param {AbortSignal} signal
 */
async function purgeOf(e, signal) {
	/** @type {Purge} */
	const all = await rpc("RedactionService/GetPurge", { sequence: e.last_redaction, firstErased: e.first_erased }, signal);
	if (!e.later || !e.own_redaction) return all;
	/** @type {Purge} */
	const own = await rpc("RedactionService/GetPurge", { sequence: e.own_redaction }, signal);
	return { ...all, members: all.members.map((m) => (m.gone && own.members.find((o) => o.nodeId === m.nodeId)) || m) };
}

/**
 * Returns an element that describes an erasure, and follows it until all nodes have deleted the payloads. Each report
 * reads every entry, so only a running erasure is asked for again.
 * @param {number | string | Erasure} which  Its sequence or that of its request, or a report on it. @param {AbortSignal} signal
 */
export function followErasure(which, signal) {
	const element = h("div", { class: "report", "data-key": Math.random() }, loading("Reading the entries"));
	const report = (/** @type {unknown} */ sequence) => get(`/v1/erasures/${sequence}`, {}, signal);
	(async () => {
		/** @type {Erasure} */
		let e = typeof which === "object" ? which : await report(which);
		for (; e.state === "running"; e = await report(e.sequence)) {
			// the node waits before it answers
			patch(
				element,
				h(
					"p",
					{ role: "status" },
					`Erasing: about ${number(e.erased)} of ${plural(e.entries, "entry")} so far. The cluster finishes even if you leave this page.`,
				),
				h("progress", { max: e.entries, value: e.erased, "aria-label": "Progress" }),
				e.problem ? h("p", null, `It waits, since ${e.problem}`) : null,
			);
		}
		if (e.state !== "done") return patch(element, e.state === "refused" ? h("p", null, "This request erased nothing.") : survey(e));
		const result = () => [achieved(e), ...survey(e)];
		patch(element, result(), e.erased > 0 && loading("Asking the nodes"));
		for (let delay = 500; e.erased > 0; delay = Math.min(2 * delay, 30_000)) {
			const purge = await purgeOf(e, signal);
			patch(element, result(), copies(purge));
			if (purge.members.every((m) => m.gone) && (purge.archives ?? []).every((a) => a.done)) return;
			await pause(delay, signal);
		}
	})().catch((error) => {
		element.querySelector(".loading")?.remove();
		element.append(failure(error, "The state of the erasure didn't load") ?? "");
	});
	return element;
}
