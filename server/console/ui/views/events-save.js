// The downloads of the Events view.

import { ApiError, stream } from "../api.js";
import { csvHeader, csvLine } from "../csv.js";
import { download, h, patch } from "../dom.js";
import { pages } from "../entries.js";
import { number } from "../format.js";
import { doubts, failure, loading, state } from "../states.js";

/** The limits of a download, which the browser builds in memory. */
const maxEntries = 100_000;
const maxBytes = 200e6;

/**
 * Downloads all entries that match a filter, oldest first. It saves nothing unless the file is complete.
 * @param {HTMLElement} progress @param {Filter} filter @param {"csv" | "jsonl" | "extract"} format @param {AbortController} end
 */
export async function saveAll(progress, filter, format, end) {
	const close = (/** @type {string} */ label) => h("button", { type: "button", onclick: () => (end.abort(), patch(progress)) }, label);
	const parts = format === "csv" ? [csvHeader] : [];
	let [entries, bytes] = [0, 0];
	let left = 0;
	try {
		if (format === "extract") {
			const report = (/** @type {number} */ size) => patch(progress, loading(extractProgress(filter, size)), close("Stop"));
			report(0);
			download("extract.jsonl", ...(await stream("/v1/extract", filter, end.signal, (response) => readExtract(response, report))));
			return patch(progress, howToCheck(filter), close("Close"));
		}
		for await (const { texts, scanned, total, notice, undecided } of pages({ ...filter, limit: 1000 }, end.signal)) {
			const part = texts.map(format === "csv" ? csvLine : (text) => `${text}\n`).join("");
			parts.push(part);
			left += undecided;
			[entries, bytes] = [entries + texts.length, bytes + part.length];
			if (entries > maxEntries || bytes > maxBytes) {
				return patch(
					progress,
					state(
						"Too many entries match",
						`A download has at most ${number(maxEntries)} entries and ${maxBytes / 1e6} MB. Narrow the search, or use exonode list.`,
					),
					close("Close"),
				);
			}
			patch(progress, loading(`Collecting entries: ${number(entries)} so far`, scanned, total, notice), close("Stop"));
		}
		download(`entries.${format}`, ...parts);
		patch(progress, left > 0 && [doubts({ undecided: left }), close("Close")]);
	} catch (error) {
		if (!end.signal.aborted) patch(progress, failure(error, "The download didn't work"), close("Close"));
	}
}

/**
 * Returns the parts of an extract. If the node fails, it sends its error as the last line, and breaks the connection.
 * @param {Response} response @param {(size: number) => void} report
 */
async function readExtract(response, report) {
	const reader = /** @type {ReadableStream} */ (response.body).getReader();
	const parts = [];
	for (let size = 0; size <= maxBytes; report(size)) {
		const chunk = await reader.read().catch(() => null);
		if (chunk?.done) return parts;
		if (!chunk) {
			const last = /^{"error":(.*)}\n$/m.exec(await new Blob(parts.slice(-2)).text());
			const {
				code = "interrupted",
				message = "The connection broke before the extract was complete",
				hint = "try again",
			} = JSON.parse(last?.[1] ?? "{}");
			throw new ApiError(code, message, hint);
		}
		parts.push(chunk.value);
		size += chunk.value.length;
	}
	const hint = "choose a shorter period by the time of recording, or use `exonode export`";
	throw new ApiError("too_large", `A download has at most ${maxBytes / 1e6} MB`, hint);
}

/**
 * Returns the query for a complete extract. Only a whole workspace can be proven complete, for a period by commit time.
 * @param {Filter} filter
 */
export function completeQuery(filter) {
	const kept = Object.entries(filter).filter(([name]) => ["workspace", "time_from", "time_to"].includes(name));
	return { ...Object.fromEntries(kept), complete: "true" };
}

/** @param {Filter} filter @param {number} size */
function extractProgress(filter, size) {
	const megabytes = Math.round(size / 1e6);
	if (filter.complete && megabytes === 0) return "Preparing the proof. This can take a minute.";
	return `Collecting the extract: ${number(megabytes)} MB so far`;
}

/** @param {Filter} filter */
function howToCheck({ complete, time_from, time_to }) {
	const verify = "exonode verify --file extract.jsonl";
	if (!complete) return h("p", null, "Anyone can check the extract offline, with ", h("code", null, verify), ".");
	const period = time_from || time_to ? "that were recorded in this period" : "so far";
	const start = time_from ? " --expect-from START" : "";
	return h(
		"p",
		null,
		time_to && "Imported events count on the day of the import. To select them by when they happened, use Extract. ",
		`The extract has all of the workspace's events ${period}, whatever your other filters. To check it offline, fill in what you expect:`,
		h("br"),
		h("code", null, `${verify} --trust FILE --expect-workspace NAME${start} --expect-to END --expect-kept PERIOD`),
	);
}
