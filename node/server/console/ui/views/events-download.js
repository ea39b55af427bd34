// The dialog Download. It says what each file would hold before it saves one.

import { get, rpc } from "../api.js";
import { fill, openDialog, tick } from "../dialog.js";
import { download, h, patch, visible } from "../dom.js";
import { fileName, localDay } from "../files.js";
import { list, plural } from "../format.js";
import { session, workspaces } from "../session.js";
import { failure, remarks } from "../states.js";
import { described, selection } from "./events-filter.js";
import { saveAll } from "./events-save.js";
import { selectionFacts } from "./records-selection.js";

/** Only a whole workspace can be proven complete, for a period by the time of recording. */
const ofComplete = ["workspace", "time_from", "time_to"];

/**
 * Returns the address of the access request for a search's person. Its other filters would make the answer incomplete.
 * @param {Filter} filter
 */
export const accessAddress = ({ person, subject }) =>
	person || subject ? `#access?${new URLSearchParams({ person: person || subject })}` : "#access";

/** @param {Filter} filter */
export function downloadDialog(filter) {
	const dialog = openDialog("Download");
	let end = new AbortController();
	dialog.signal.addEventListener("abort", () => end.abort());
	const trustName = `trust-${session.me?.chainId.slice(0, 8)}.txt`;

	/** @param {HTMLElement} progress @param {Filter} query @param {"csv" | "jsonl" | "extract"} format @param {string} name */
	function save(progress, query, format, name) {
		end.abort();
		end = new AbortController();
		for (const other of dialog.body.querySelectorAll(".saving")) patch(other);
		saveAll(progress, query, format, { name, trustName }, end);
	}

	const own = workspaces();
	const workspace = filter.workspace || (own?.length === 1 ? own[0] : "");
	const words = inFileName(filter);
	const progress = h("div", { class: "saving", role: "status" });
	/**
	 * Once the matches are counted, a list ends there. An extract doesn't, since its range would bind the next one.
	 * @type {Filter}
	 */
	const counted = { ...filter };
	/** The complete extract of a period has more than the search shows, so it has its own button. */
	const exactly = filter.time_from || filter.time_to ? { ...filter, complete: "false" } : filter;
	/** @param {"csv" | "jsonl" | "extract"} format @param {string} what @param {string} extension */
	const matches = (format, what, extension) => () =>
		save(progress, format === "extract" ? exactly : counted, format, fileName(what, words, extension));
	fill(
		dialog,
		h(
			"section",
			{ class: "report" },
			countedHeading(filter, "of this search", dialog.signal, (to) => (counted.to = String(to))),
			Object.keys(selection(filter)).length > 0 && selectionFacts(selection(filter)),
			Boolean(filter.person || filter.subject) &&
				h(
					"p",
					null,
					"These files have whole entries, which may name other people. To answer the person, ",
					h("a", { href: accessAddress(filter) }, "make a page that they can read"),
					".",
				),
			file("Download CSV", "For a spreadsheet. It has whole payloads, whichever columns you chose.", matches("csv", "entries", "csv")),
			file("Download JSON", "For programs, with one entry per line.", matches("jsonl", "entries", "jsonl")),
			file(
				"Download extract",
				"With proofs, and the records that explain any erased payload. It quotes the search.",
				matches("extract", "extract", "jsonl"),
			),
			progress,
		),
		trustFile(trustName, dialog.signal),
		Boolean(workspace) && workspace !== "system" && completeExtract({ ...filter, workspace }, dialog.signal, save),
	);
}

/** @param {string} label @param {string} help @param {() => unknown} onclick */
const file = (label, help, onclick) => h("div", { class: "file" }, h("button", { type: "button", onclick }, label), h("small", null, help));

/**
 * Returns the words that name the file of a search. The person comes first, since a long name is cut.
 * @param {Filter} filter
 */
function inFileName(filter) {
	const { person, subject, actor, workspace, kind, ...rest } = selection(filter);
	const others = Object.entries(rest).map(([name, value]) =>
		name.includes("time_") && Date.parse(value) ? `${name.replace(/.*_/, "")} ${localDay(new Date(value))}` : `${name} ${value}`,
	);
	const words = [person, subject, actor && `by ${actor}`, workspace, kind, ...others];
	return words.some(Boolean) ? words : ["all"];
}

/**
 * Returns a heading that fills in the number of matches. It asks only once, so a long search gets a lower bound.
 * @param {Filter} filter @param {string} which @param {AbortSignal} signal @param {(to: number) => unknown} oncount  Gets the end of the count.
 */
function countedHeading(filter, which, signal, oncount = () => {}) {
	const heading = h("h3", { class: "decision" }, `All entries ${which}`);
	/** @param {Counted} page */
	function show({ buckets, complete, to }) {
		oncount(to);
		const total = buckets.reduce((sum, { count }) => sum + count, 0);
		patch(heading, `${complete ? "The" : "At least"} ${plural(total, "entry")} ${which}`);
	}
	get("/v1/histogram", { ...filter, consistency: "stale" }, signal).then(show, () => {}); // a download reports the same error
	return heading;
}

/**
 * Offers the extract of a whole workspace. It can hold far more than the search, so the reader must confirm it.
 * @param {Filter} filter @param {AbortSignal} signal
 * @param {(progress: HTMLElement, query: Filter, format: "extract", name: string) => void} save
 */
function completeExtract(filter, signal, save) {
	const entries = Object.entries(selection(filter));
	const whole = Object.fromEntries(entries.filter(([name]) => ofComplete.includes(name)));
	const ignored = described(Object.fromEntries(entries.filter(([name]) => !ofComplete.includes(name)))).map(([label]) => `“${label}”`);
	const ofPeriod = Boolean(whole.time_from || whole.time_to);
	const workspace = visible(whole.workspace);
	const consent = (ignored.length > 0 || ofPeriod) && tick("I understand that this file holds more than the search shows");
	const progress = h("div", { class: "saving", role: "status" });
	function onclick() {
		if (consent && !consent.querySelector("input")?.reportValidity()) return;
		save(progress, { ...whole, complete: "true" }, "extract", fileName("complete-extract-all-of", inFileName(whole), "jsonl"));
	}
	const offer = h(
		"div",
		{ class: "report" },
		countedHeading(whole, `of the whole workspace ${workspace}${ofPeriod ? " in this period" : ""}`, signal),
		remarks(
			[
				ignored.length > 0 &&
					`A complete extract ignores ${list(ignored)}, so it has everybody's entries. Never send it to a person who asked for their own.`,
				ofPeriod && "It may also have entries from shortly before and after the period.",
			],
			"warning",
		),
		consent,
		file("Download complete extract", "For the workspace's owner, with a proof that no event is missing.", onclick),
		progress,
	);
	return h("details", { class: "apart", open: !consent }, h("summary", null, "Complete extract"), offer);
}

/** @param {string} name @param {AbortSignal} signal */
function trustFile(name, signal) {
	const result = h("div", { class: "saving", role: "status" });
	async function onclick() {
		try {
			const { policy } = await rpc("LedgerService/GetTrustPolicy", {}, signal);
			download(name, policy);
			const lacked =
				session.status?.members?.filter(
					(m) => /VOTER$/.test(m.suffrage ?? "") && !m.standby && !m.removing && !policy.includes(m.nodeId),
				) ?? [];
			const names = list(lacked.map((m) => m.name || m.nodeId));
			patch(result, remarks([names && `The file lacks the keys of ${names}. Download it again once all nodes vote.`], "warning"));
		} catch (error) {
			patch(result, failure(error, "The download didn't work"));
		}
	}
	return [
		file("Download trust file", "The cluster's public keys. Hand them over once, and not together with an extract.", onclick),
		result,
	];
}
