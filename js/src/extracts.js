// @ts-check
// Downloads extracts. docs/FORMAT.md, section 15, has their format.

/** @import * as api from "../types/index.js" */
/** @import { Scope } from "./filters.js" */
/** @import { Exchange } from "./exchange.js" */
/** @import { Request, Send, Transport } from "./transport.js" */

import { gunzipSync } from "node:zlib";
import { savedText } from "./credentials.js";
import { Unavailable } from "./errors.js";
import { errorOf } from "./failures.js";
import { filterNames, queryOf } from "./filters.js";
import { decodeObject } from "./json.js";
import { checkInteger } from "./options.js";
import { streamSilence } from "./transport.js";
import { onAbort } from "./waiting.js";

/** Half of the longest string that JavaScript can hold. */
const maxText = 256 << 20;

/** The filters that may differ from those of the previous extract. */
const periodFilters = ["time_from", "time_to", "event_time_from", "event_time_to"];

/**
 * Returns a whole extract. If a node fails during the download, it starts again at the next one.
 * @param {Transport} transport @param {Scope} scope @param {api.ExtractOptions} options
 */
export function readExtract(transport, scope, options) {
	const request = requestOf(scope, options);
	/** @param {Send} send */
	const download = async (send) => {
		let text = "";
		for await (const line of linesOf(await begin(send, request))) {
			text += line;
			if (text.length > maxText) throw errorOf({ code: "too_large", message: "the extract has over 256 MiB", hint: "use streamExtract" });
		}
		return text;
	};
	return transport.retry(download, options);
}

/** @param {Transport} transport @param {Scope} scope @param {api.ExtractOptions} options */
export async function* streamExtract(transport, scope, options) {
	const request = requestOf(scope, options);
	const download = await transport.retry((send) => begin(send, request), options);
	const forget = onAbort(options.signal, () => download.exchange.close());
	try {
		yield* linesOf(download);
	} finally {
		forget();
		options.signal?.throwIfAborted();
	}
}

/**
 * Waits for an extract's first line. Until then, another node can take over.
 * @param {Send} send @param {Request} request
 */
async function begin(send, request) {
	const exchange = await send(request);
	await exchange.expect("application/x-ndjson");
	exchange.silence = streamSilence;
	return { exchange, first: await nextLine(exchange) };
}

/**
 * Yields an extract's lines, and throws unless the last one arrives.
 * @param {{exchange: Exchange, first: string}} download
 */
async function* linesOf({ exchange, first }) {
	try {
		for (let line = first; ; line = await nextLine(exchange)) {
			yield `${line}\n`;
			if (line.startsWith('{"size":')) return;
		}
	} finally {
		exchange.close();
	}
}

/** @param {Exchange} exchange */
async function nextLine(exchange) {
	let line = await exchange.line();
	while (line === "") line = await exchange.line(); // signs of life
	if (line === undefined) throw new Unavailable("the node stopped before the end of the extract");
	if (line.startsWith('{"error":')) throw errorOf(decodeObject(line).error);
	return line;
}

/** @param {Scope} scope @param {api.ExtractOptions} options @returns {Request} */
function requestOf(scope, options) {
	const query = queryOf(scope, options, ["complete", "steps", "previous"]);
	const unset = filterNames.find((name) => name in options && Reflect.get(options, name) === undefined);
	if (unset) throw new TypeError(`${unset} is undefined, so the extract would have more entries: give it a value, or omit it`);
	if (options.complete !== undefined) query.set("complete", String(Boolean(options.complete)));
	query.set("steps", String(Boolean(options.steps ?? true)));
	const body = options.previous === undefined ? undefined : continueFrom(options.previous, query);
	return { path: `/v1/extract?${query}`, body, slow: true };
}

/**
 * Adds the previous extract to a query, and returns the request's body if it needs one.
 * @param {Uint8Array | string | number} previous @param {URLSearchParams} query
 */
function continueFrom(previous, query) {
	// These filters may no longer find an entry whose payload is gone, so the node needs the earlier sequences.
	const erasable = ["text", "where", "person", "actor", "subject"].find((name) => query.has(name));
	if (typeof previous === "number") {
		checkInteger(previous, "previous", 1);
		if (erasable) throw new TypeError(`with ${erasable}, previous must be the extract's content, not its size`);
		query.set("previous_size", String(previous));
		return undefined;
	}
	const [first, ...entries] = textOf(previous)
		.split("\n")
		.map((line) => line.trim())
		.filter(Boolean)
		.map(decodeObject);
	const size = entries.pop()?.size;
	if (!first?.selection || !Number.isInteger(size)) throw badPrevious("previous is not the content of a whole extract");
	for (const [name, value] of Object.entries(first.selection.filter ?? {})) {
		if (periodFilters.includes(name) || query.get(name) === value) continue;
		throw badPrevious(`the previous extract has the filter ${name}=${JSON.stringify(value)}: repeat it, or omit previous`);
	}
	query.set("previous_size", String(size));
	const keep = entries.filter((entry) => "sequence" in entry && !entry.explains).map((entry) => entry.sequence);
	return erasable ? JSON.stringify({ keep }) : undefined;
}

/** @param {Uint8Array | string} file */
function textOf(file) {
	if (typeof file === "string") return file;
	try {
		const compressed = file[0] === 0x1f && file[1] === 0x8b;
		return savedText(compressed ? gunzipSync(file, { maxOutputLength: maxText }) : file);
	} catch (error) {
		throw badPrevious(`previous can't be read: ${error}`);
	}
}

/** @param {string} message */
const badPrevious = (message) => errorOf({ code: "bad_field", field: "previous", message });
