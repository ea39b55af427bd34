// Shows the result of an erasure: the node's verdict, the evidence, and which copies are gone.

import { get, getText, pause, rpc } from "./api.js";
import { download, h, icon, patch, prose, visible } from "./dom.js";
import { folded, particulars, points, prospect, remainders } from "./erasure.js";
import { fileName } from "./files.js";
import { entryLink, fullTime, number, plural } from "./format.js";
import { headingFields, withHeading } from "./letter.js";
import { failure, loading } from "./states.js";
import { withTimes } from "./statement.js";

/**
 * Returns the number by which people know an erasure.
 * @param {{request?: number, sequence?: number}} e
 */
export const numberOf = (e) => e.request ?? e.sequence ?? 0;

/** @type {Record<string, "check" | "wait">} */
const icons = { done: "check", pending: "wait" };

/** @param {v1.ErasureVerdict | undefined} verdict  A refused erasure has none. */
export function verdictLine(verdict) {
	if (!verdict) return null;
	const { outcome, title, summary } = verdict;
	const mark = icon(icons[outcome] ?? "warn");
	return h("div", { class: "erased", "data-outcome": outcome }, mark, h("b", null, title), h("span", null, summary));
}

/**
 * Says which copies of the payloads are gone, and which the cluster can't reach.
 * @param {Purge} purge @param {v1.ErasureVerdict | undefined} verdict
 */
function copies({ members, searched, archives = [], outOfReach = [] }, verdict) {
	const undated = verdict && verdict.outcome !== "pending" && !verdict.deleted;
	const pending = (/** @type {string} */ why) => h("b", null, "pending: ", prose(why));
	return [
		points("Copies in the cluster", [
			...members
				.sort((a, b) => (a.name ?? "").localeCompare(b.name ?? ""))
				.map((m) => [
					`node ${visible(m.name || m.nodeId)}: `,
					m.gone
						? h("span", null, "erased", !undated && [" by ", fullTime(m.gone)])
						: pending(m.problem || (m.answers ? "in progress" : "the node is down, and will erase them when it returns")),
				]),
			...archives.map((a) => [`archive ${visible(a.location)}: `, a.done ? "erased" : pending(a.problem ?? "")]),
		]),
		points("Out of reach", [
			...outOfReach.map(withTimes),
			...(searched ? [] : ["the disks of removed nodes, state that nodes have set aside, and destinations of forwarded entries"]),
			"backups, exports and copies of a node's disk made before that node erased the payloads",
			"audit reports and extracts made before the erasure",
			"copies that clients keep",
		]),
	];
}

/** @param {Erasure} e  The leader has finished it. */
function timing({ verdict, rest = 0, ...e }) {
	return h(
		"p",
		{ class: "remark" },
		verdict?.deleted && [e.sequence ? `Erasure ${number(numberOf(e))}` : "It", " was confirmed on ", fullTime(verdict.deleted), ". "],
		verdict?.confirmed_in ? ["Entry ", entryLink(verdict.confirmed_in), " records that every node has erased the payloads. "] : null,
		rest > 0 && `${number(rest)} more can be erased now, in Records. `,
		verdict?.backups,
		" ",
	);
}

/**
 * Returns the buttons that save the page for the person who asked, and the receipt.
 * @param {Erasure} e @param {AbortSignal} signal
 */
function evidence(e, signal) {
	const problem = h("div");
	const heading = headingFields();
	/** @param {string} label @param {string} help @param {() => Promise<void>} save */
	function file(label, help, save) {
		async function onclick() {
			try {
				await save();
				patch(problem);
			} catch (error) {
				patch(problem, failure(error, "The download didn't work"));
			}
		}
		return h("div", null, h("button", { type: "button", onclick }, label), h("small", null, help));
	}
	async function savePage() {
		const typed = heading.read();
		if (!typed) return;
		const { html } = await get(`/v1/erasures/${e.sequence}/confirmation`, {}, signal);
		download(fileName(`erasure-${numberOf(e)}-confirmation`, [typed.reference], "html"), withHeading(html, typed));
	}
	async function saveReceipt() {
		download(`erasure-${numberOf(e)}-receipt.tlog-proof`, await getText(`/v1/entries/${e.sequence}/receipt`, {}, signal));
	}
	return h(
		"div",
		{ class: "handover" },
		heading.element,
		file("Download confirmation", "A printable page for the person who asked.", savePage),
		file("Download receipt", "For your files. It names the operator and the reason.", saveReceipt),
		problem,
	);
}

/** @param {Erasure} e */
const progress = (e) => [
	h(
		"p",
		null,
		`Erasing: about ${number(e.erased)} of ${plural(e.entries, "entry")} so far. The cluster finishes even if you leave this page.`,
	),
	h("progress", { max: e.entries, value: e.erased, "aria-label": "Progress" }),
	e.problem ? h("p", null, `It waits, since ${e.problem}`) : null,
];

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
 * Returns an element that describes an erasure, and follows it while it is pending.
 * @param {number | string | Erasure} which  Its number, or a report on it. @param {AbortSignal} signal
 */
export function followErasure(which, signal) {
	const element = h("div", { class: "report", "data-key": Math.random() }, loading("Reading the entries"));
	follow(element, which, signal).catch((error) => {
		element.querySelector(".loading")?.remove();
		element.append(failure(error, "The state of the erasure didn't load") ?? "");
	});
	return element;
}

/** @param {HTMLElement} element @param {number | string | Erasure} which @param {AbortSignal} signal */
async function follow(element, which, signal) {
	const report = (/** @type {unknown} */ sequence) => get(`/v1/erasures/${sequence}`, {}, signal);
	/** @type {Erasure} */
	let e = typeof which === "object" ? which : await report(which);
	while (e.state === "running") {
		patch(element, verdictLine(e.verdict), progress(e));
		e = await report(e.sequence); // the node waits before it answers
	}
	if (e.state === "refused") return patch(element, h("p", null, "This request erased nothing."));
	if (e.state !== "done") return patch(element, verdictLine(e.verdict), prospect(e), particulars(e));

	const lead = h("div", { class: "report", role: "status" });
	const places = h("div", { class: "report" });
	element.replaceChildren(lead, e.sequence && e.verdict ? evidence(e, signal) : "", folded(particulars(e), places));
	for (let delay = 500; ; delay = Math.min(2 * delay, 30_000)) {
		patch(lead, verdictLine(e.verdict), remainders(e), timing(e));
		if (e.erased === 0) return;
		const purge = await purgeOf(e, signal);
		patch(places, copies(purge, e.verdict));
		if (e.verdict?.outcome !== "pending" || !e.sequence) return;
		await pause(delay, signal);
		// A report reads every entry, so a large erasure gets another only once all nodes have finished.
		if (e.entries <= 5000 || purge.members.every((m) => m.gone)) e = await report(e.sequence);
	}
}
