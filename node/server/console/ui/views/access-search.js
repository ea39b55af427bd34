// Finds the entries for an access request, and says of each whom it is about.

import { ApiError, get } from "../api.js";
import { actorOf, concerns, content, happened, pages, roleWords } from "../entries.js";
import { number } from "../format.js";
import { flattened, parts } from "../outline.js";
import { nodeName } from "../session.js";
import { similarIDs } from "./access-ids.js";
import { isID } from "./events-marks.js";
import { peopleCounts } from "./events-people.js";

/** The limits of a page, which the browser builds in memory. */
const maxEntries = 20_000;
const maxBytes = 50e6;
/** The most levels of a payload. */
const maxDepth = 65;

const tooMany = () =>
	new ApiError(
		"too_large",
		`A page has at most ${number(maxEntries)} entries and ${maxBytes / 1e6} MB`,
		"answer in parts, such as one for each year",
	);

/**
 * Searches the chain as the leader has it now, up to any parameter to.
 * @param {Filter} filter @param {AbortSignal} signal @param {(done: number, total: number, notice?: string) => void} report
 * @returns {Promise<Findings>}
 */
export async function findPerson(filter, signal, report) {
	const people = peopleCounts();
	const hints = new Set();
	let [size, matches, undecided] = [0, 0, 0];
	/** @type {Counted | undefined} */
	let page;
	do {
		page = /** @type {Counted} */ (await get("/v1/histogram", { ...filter, to: page?.from ?? filter.to }, signal));
		size ||= page.to;
		people.add(page);
		for (const hint of page.hints ?? []) hints.add(hint);
		undecided += page.undecided ?? 0;
		matches += page.buckets.reduce((sum, { count }) => sum + count, 0);
		if (matches > maxEntries) throw tooMany();
		report(size - page.from, 2 * size, page.notice);
	} while (!page.complete);
	const items = matches > 0 ? await readItems({ ...filter, to: String(size) }, signal, (done) => report(size + done, 2 * size)) : [];
	return { items, spellings: people.spellings, hints, undecided, partial: Boolean(page.partial), at: new Date(), size };
}

/**
 * Reads the matches, in the order in which they happened.
 * @param {Filter} filter  It has the parameter to. @param {AbortSignal} signal @param {(scanned: number) => void} report
 */
async function readItems(filter, signal, report) {
	const items = [];
	let bytes = 0;
	const sought = new Set(filter.person.split("\n").map(comparable));
	for await (const { texts, scanned } of pages({ ...filter, limit: 1000, consistency: "linearizable" }, signal)) {
		bytes += texts.reduce((sum, text) => sum + text.length, 0);
		if (bytes > maxBytes) throw tooMany();
		items.push(...texts.map((text) => itemOf(text, sought)));
		report(scanned);
	}
	const own = items.filter(({ group }) => group === "own");
	const similar = await similarIDs(own, [...sought], signal);
	for (const item of own) {
		item.similarID = similar.get(item.sequence);
		if (item.similarID) item.group = "shared";
	}
	return items.sort((a, b) => a.when.getTime() - b.when.getTime() || a.sequence - b.sequence);
}

/**
 * As in the node, case matters only in IDs.
 * @param {string} value
 */
function comparable(value) {
	const text = value.normalize().trim().replace(/\s+/g, " ");
	return isID(text) ? text : text.toLowerCase();
}

/**
 * A subject must equal a searched value, since one that only contains it, such as patient/7/mother, may be another person.
 * @param {string} subject @param {string} actor @param {Set<string>} sought @returns {Item["group"]}
 */
function groupOf(subject, actor, sought) {
	if (subject && sought.has(comparable(subject))) return "own";
	if (actor && sought.has(comparable(actor))) return "acted";
	return subject ? "other" : "none";
}

/** @param {string} json  An entry. @param {Set<string>} sought  The person's IDs and names. @returns {Item} */
function itemOf(json, sought) {
	/** @type {Entry} */
	const e = JSON.parse(json);
	const event = concerns(e);
	const subject = event.subject || String(e.extra.extensions?.subject ?? "");
	const sender = e.principal.replace(/^node:(.*)/, (_, id) => `node ${nodeName(id)}`);
	const group = groupOf(subject, actorOf(e), sought);
	const gone = whyGone(e);
	const fields = gone ? [] : fieldsOf(e, json);
	return {
		sequence: e.sequence,
		id: e.id,
		group,
		subject: e.workspace === "system" ? "" : subject,
		when: new Date(happened(e)),
		kind: event.kind,
		role: event.kind === e.kind ? "" : roleWords[e.kind],
		by: actorOf(e) || `Not stated (sent by ${sender})`,
		gone,
		fields: [...(subject && group !== "own" ? [{ name: "subject", path: "subject", text: subject }] : []), ...fields],
	};
}

/** @param {Entry} e */
function whyGone({ payload }) {
	if (payload.lost) return "Lost";
	if (payload.expired) return "Expired";
	return payload.redacted ? "Erased" : "";
}

/**
 * Returns all of a payload's fields, in full.
 * @param {Entry} e @param {string} json @returns {ItemField[]}
 */
function fieldsOf(e, json) {
	const whole = (/** @type {string} */ text) => (text ? [{ name: "", path: "", text }] : []);
	if (e.workspace === "system" && e.kind in roleWords && !e.beside) return []; // the payload is the cluster's own
	const { text, form } = content(json, e.beside ? "beside" : "payload");
	if (form === "base64") return whole("(binary data, which this page can't show)");
	if (form === "text") return whole(text);
	if (text[0] !== "{") return [...flattened("", text, 1, maxDepth)].map(([path, shown]) => ({ name: "", path, text: shown }));
	// From depth 2, flattened keeps empty values.
	return parts(text).flatMap(([name, value]) =>
		[...flattened(String(name), value, 2, maxDepth)].map(([path, shown]) => ({ name: String(name), path, text: shown })),
	);
}
