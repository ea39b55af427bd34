// @ts-check
// Lists and counts entries.

/** @import * as api from "../types/index.js" */
/** @import * as wire from "./wire.js" */
/** @import { Transport } from "./transport.js" */

import { checkInteger } from "./options.js";

/** As on a node. */
const largestPage = 1000;

/** @param {wire.Entry} raw @returns {api.Entry} */
export function entryOf(raw) {
	const { sequence, hash, workspace, source, id, kind, subject, principal, payload, extra } = raw;
	const unusableTime = extra.client_time === extra.extensions?.time; // a node keeps such a text as an extension
	const entry = {
		sequence,
		hash,
		time: new Date(raw.time),
		occurred: new Date((!unusableTime && extra.client_time) || raw.time),
		workspace,
		source,
		id,
		kind,
		actor: raw.actor,
		subject: subject ?? extra.extensions?.subject?.toString(), // a node moves an invalid one there
		principal,
		data: dataOf(payload),
		redacted: payload.redacted ?? false,
		expired: payload.expired ?? false,
		lost: payload.lost,
		causes: raw.causes ?? [],
		raw,
	};
	return Object.defineProperty(entry, "raw", { enumerable: false });
}

/** @param {wire.Entry["payload"]} payload */
function dataOf({ data, data_base64, content_type }) {
	if (data_base64 !== undefined) return Buffer.from(data_base64, "base64");
	const bytesAsText = content_type === "application/octet-stream" && typeof data === "string";
	return bytesAsText ? Buffer.from(data) : data;
}

/** @returns {api.Remarks} */
const noRemarks = () => ({ partial: false, undecided: 0, hints: [], notice: "" });

/**
 * Yields a node's pages, which may be empty, until they have `limit` entries. It adds what they say to the remarks.
 * @param {Transport} transport @param {URLSearchParams} filters @param {api.PageOptions} options @param {api.Remarks} remarks
 */
async function* fetchPages(transport, filters, options, remarks) {
	const query = new URLSearchParams(filters);
	if (options.reverse) query.set("reverse", "true");
	if (options.after) query.set("page_token", options.after);
	let missing = options.limit ?? Infinity;
	while (missing > 0) {
		query.set("limit", String(Math.min(missing, largestPage)));
		/** @type {wire.Page} */
		const page = await transport.json({ path: `/v1/entries?${query}` }, "entries", options);
		remarks.partial ||= page.partial ?? false;
		remarks.undecided += page.undecided ?? 0;
		remarks.hints = [...new Set([...remarks.hints, ...(page.hints ?? [])])];
		remarks.notice = page.notice ?? remarks.notice;
		yield page;
		if (!page.next_page_token) return;
		query.set("page_token", page.next_page_token);
		missing -= page.entries.length;
	}
}

/** @param {Transport} transport @param {URLSearchParams} query @param {api.ListOptions} options */
export function listEntries(transport, query, options) {
	if (options.limit !== undefined) checkInteger(options.limit, "limit", 0);
	/** @type {api.Listing} */
	const listing = {
		...noRemarks(),
		async *[Symbol.asyncIterator]() {
			Object.assign(listing, noRemarks());
			for await (const page of fetchPages(transport, query, options, listing)) {
				for (const raw of page.entries) {
					options.signal?.throwIfAborted();
					yield entryOf(raw);
				}
			}
		},
		async toArray() {
			const entries = [];
			for await (const entry of listing) entries.push(entry);
			return entries;
		},
	};
	return listing;
}

/** @param {Transport} transport @param {URLSearchParams} query @param {api.PageOptions} options */
export async function readPage(transport, query, { limit = 100, ...options }) {
	checkInteger(limit, "limit", 1);
	/** @type {api.Page} */
	const result = { entries: [], next: undefined, ...noRemarks() };
	for await (const page of fetchPages(transport, query, { ...options, limit }, result)) {
		result.entries.push(...page.entries.map(entryOf));
		result.next = page.next_page_token;
	}
	return result;
}

/**
 * A node counts from the newest entry backwards, for about a second per request.
 * @param {Transport} transport @param {URLSearchParams} query @param {api.CallOptions} options
 */
export async function countEntries(transport, query, options) {
	let count = 0;
	for (;;) {
		/** @type {wire.Histogram} */
		const part = await transport.json({ path: `/v1/histogram?${query}` }, "buckets", options);
		for (const bucket of part.buckets) count += bucket.count;
		if (part.complete || part.from === 0) return count;
		query.set("to", String(part.from));
	}
}
