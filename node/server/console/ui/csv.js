// Writes entries as CSV.

import { content } from "./entries.js";
import { members } from "./json.js";

/**
 * Puts a text on one line. Spreadsheets run cells that look like formulas, so these get a leading apostrophe.
 * @param {string} text
 */
function harmless(text) {
	return text.replace(/[\p{Cc}\u2028-\u202e\u2066-\u2069]/gu, " ").replace(/^'*\s*[=+\-@＝＋－＠]/, "'$&");
}

/** @param {string} text */
function cell(text) {
	const safe = harmless(text);
	return /[",;]/.test(safe) ? `"${safe.replaceAll('"', '""')}"` : safe;
}

/** The first line of a CSV file, with the columns of `exonode list -o csv`. Its byte order mark makes Excel read UTF-8. */
export const csvHeader =
	"\ufeffsequence,time,occurred,workspace,kind,verdict,subject,source,principal,id,causes,hash,redacted,payload,payload_base64,content_type,extensions,expired,actor\r\n";

/** @param {string} text  Its JSON. */
export function csvLine(text) {
	/** @type {Entry} */
	const e = JSON.parse(text);
	const fields = members(text);
	const data = members(fields.get("payload") ?? "{}").get("data") ?? "";
	// If its cell changes the payload, the next one has the bytes.
	const exact =
		harmless(data) === data
			? e.payload.data_base64
			: btoa(Array.from(new TextEncoder().encode(content(text).text), (b) => String.fromCharCode(b)).join(""));
	const cells = [
		e.sequence,
		e.time,
		e.extra.client_time || e.time,
		e.workspace,
		e.kind,
		e.verdict?.decision,
		e.subject,
		e.source,
		e.principal,
		e.id,
		e.causes?.join(" "),
		e.hash,
		e.payload.lost ? "lost" : Boolean(e.payload.redacted),
		data,
		exact,
		e.payload.content_type,
		members(fields.get("extra") ?? "{}").get("extensions"),
		Boolean(e.payload.expired),
		e.extra.extensions?.authid,
	];
	return cells.map((value) => cell(String(value ?? ""))).join(",") + "\r\n";
}
