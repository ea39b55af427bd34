// Collects and saves the downloads of the Events view.

import { ApiError, stream } from "../api.js";
import { csvHeader, csvLine } from "../csv.js";
import { download, h, patch } from "../dom.js";
import { pages } from "../entries.js";
import { fullTime, number, plural } from "../format.js";
import { doubts, failure, loading, state } from "../states.js";

/** The limits of a download, which the browser builds in memory. */
const maxEntries = 100_000;
const maxBytes = 200e6;

/**
 * Downloads all entries that match a filter, oldest first. It saves nothing unless the file is complete.
 * @param {HTMLElement} progress @param {Filter} filter @param {"csv" | "jsonl" | "extract"} format
 * @param {{name: string, trustName: string}} files @param {AbortController} end
 */
export async function saveAll(progress, filter, format, files, end) {
	const stop = () => h("button", { type: "button", onclick: () => (end.abort(), patch(progress)) }, "Stop");
	/** @type {string[]} */
	const parts = [];
	let [entries, bytes] = [0, 0];
	let left = 0;
	try {
		if (format === "extract") {
			const report = (/** @type {number} */ size) => patch(progress, loading(extractProgress(filter, size)), stop());
			report(0);
			const { parts, end: reached } = await stream("/v1/extract", filter, end.signal, async (response) => ({
				end: response.headers.get("Exonode-Complete-To"),
				parts: await readExtract(response, report),
			}));
			download(files.name, ...parts);
			return patch(progress, howToCheck(filter, reached, files));
		}
		patch(progress, loading("Collecting entries"), stop());
		const query = { ...filter, limit: 1000, rows: format === "csv" || undefined };
		for await (const { texts, columns, rows, scanned, total, notice, undecided } of pages(query, end.signal)) {
			if (query.rows && parts.length === 0) parts.push(csvHeader(columns));
			const lines = query.rows ? rows.map(csvLine) : texts.map((text) => `${text}\n`);
			const part = lines.join("");
			parts.push(part);
			left += undecided;
			[entries, bytes] = [entries + lines.length, bytes + part.length];
			if (entries > maxEntries || bytes > maxBytes) {
				return patch(
					progress,
					state(
						"Too many entries match",
						`A download has at most ${number(maxEntries)} entries and ${maxBytes / 1e6} MB. Narrow the search, or use exonode list.`,
					),
				);
			}
			patch(progress, loading(`Collecting entries: ${number(entries)} so far`, scanned, total, notice), stop());
		}
		download(files.name, ...parts);
		patch(progress, h("p", null, `Saved ${plural(entries, "entry")} as ${files.name}.`), doubts({ undecided: left }));
	} catch (error) {
		if (!end.signal.aborted) patch(progress, failure(error, "The download didn't work"));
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

/** @param {Filter} filter @param {number} size */
function extractProgress(filter, size) {
	const megabytes = Math.round(size / 1e6);
	if (filter.complete === "true" && megabytes === 0) return "Preparing the proof";
	return `Collecting the extract: ${number(megabytes)} MB so far`;
}

/**
 * @param {Filter} filter @param {string | null} reached  The time up to which the extract is complete, if it proves that.
 * @param {{name: string, trustName: string}} files
 */
function howToCheck({ time_from, time_to }, reached, { name, trustName }) {
	const verify = `exonode verify --file ${name} --trust ${trustName}`;
	const offline = "Anyone with the trust file can check the extract offline:";
	if (!reached) return [h("p", null, offline), h("code", null, `${verify} --allow-incomplete`)];
	return [
		h(
			"p",
			null,
			"It is complete up to ",
			fullTime(reached),
			". ",
			Boolean(time_to) && "Imported events count on the day of the import. ",
			offline,
		),
		h("code", null, time_from ? `${verify} --expect-from ${time_from}` : verify),
	];
}
