// Sends one HTTP request to one node. The response may begin with signs of life: see "Behind a proxy" in docs/API.md.

import { oldParameter, oldReason } from "./oldnodes.js";

const delayedType = "application/vnd.exonode.delayed";

const newline = 10;

/**
 * Returns the response that follows the signs, or the given one if it has none. It throws if that is cut off.
 * @param {Response} response
 */
async function unwrap(response) {
	const mediaType = response.headers.get("Content-Type")?.split(";")[0]; // a proxy may add a charset
	if (mediaType !== delayedType || !response.body) return response;
	const reader = response.body.getReader();
	const { line, rest } = await afterSigns(reader);
	/** @type {{status?: number, header?: Record<string, string[]>}} */
	const { status, header } = JSON.parse(line);
	if (!status) throw new Error("the delayed response has no status");
	const headers = new Headers(
		Object.entries(header ?? {}).map(([name, values]) => /** @type {[string, string]} */ ([name, values.join(", ")])),
	);
	if (status === 204 || status === 304) return new Response(null, { status, headers });
	let body = remainder(rest, reader, Number(headers.get("Content-Length")));
	if (headers.get("Content-Encoding") === "gzip") body = body.pipeThrough(new DecompressionStream("gzip"));
	return new Response(body, { status, headers });
}

/**
 * Returns the first line that isn't empty, and the bytes that were read beyond it.
 * @param {ReadableStreamDefaultReader<Uint8Array>} reader
 */
async function afterSigns(reader) {
	const decoder = new TextDecoder();
	let line = "";
	for (;;) {
		const { value: chunk } = await reader.read();
		if (!chunk) throw new Error("the delayed response is cut off");
		const start = line ? 0 : chunk.findIndex((byte) => byte !== newline);
		if (start < 0) continue;
		const end = chunk.indexOf(newline, start);
		line += decoder.decode(chunk.subarray(start, end < 0 ? chunk.length : end), { stream: true });
		if (end >= 0) return { line, rest: chunk.subarray(end + 1) };
	}
}

/**
 * Returns a stream of first and of what reader has left. It fails if that has fewer than length bytes.
 * @param {Uint8Array} first @param {ReadableStreamDefaultReader<Uint8Array>} reader @param {number} length
 * @returns {ReadableStream}
 */
function remainder(first, reader, length) {
	let missing = length - first.length;
	return new ReadableStream({
		start: (stream) => stream.enqueue(first),
		async pull(stream) {
			const { value: chunk } = await reader.read();
			if (!chunk && missing > 0) throw new Error("the delayed response is cut off");
			if (!chunk) return stream.close();
			missing -= chunk.length;
			stream.enqueue(chunk);
		},
		cancel: (reason) => reader.cancel(reason),
	});
}

/** The longest path with its query. A node drops a longer request, which would look like an outage. */
const maxPath = 60_000;

const tooLarge = () =>
	Object.assign(new ApiError("bad_field", "The filter is too large", "search for fewer or shorter values"), { status: 400 });

/** An error of the API. The code "unreachable" means that no response arrived. */
export class ApiError extends Error {
	/** The HTTP status, or 0. */
	status = 0;
	/** Tells errors with the same code apart, such as "credential_expired". */
	reason = "";
	/** The request's field that is wrong. */
	field = "";
	/**
	 * The entry that the error is about, such as the request of an "escalated" call.
	 * @type {number | undefined}
	 */
	sequence;

	/** @param {string} code @param {string} message @param {string} hint */
	constructor(code, message, hint = "") {
		super(message);
		this.code = code;
		this.hint = hint;
	}
}

/** @template T @param {string} base @param {string} path @param {RequestOptions<T>} options @returns {Promise<T>} */
export async function request(base, path, { read, body, headers, token, signal, failover, timeout }) {
	signal?.throwIfAborted();
	if (path.length > maxPath) throw tooLarge();
	const done = new AbortController();
	const cancel = () => done.abort();
	for (const s of [signal, failover]) s?.addEventListener("abort", cancel, { signal: done.signal });
	const timer = timeout && setTimeout(cancel, timeout);
	const accept = `${headers?.Accept ?? "*/*"}, ${delayedType}`; // so that proxies don't end a slow call
	try {
		const received = await fetch(base + path, {
			method: body ? "POST" : "GET",
			body: body instanceof Blob ? body : body && JSON.stringify(body),
			signal: done.signal,
			cache: "no-store",
			redirect: "error",
			headers: {
				"X-Exonode-Console": "1",
				...(body && { "Content-Type": "application/json" }),
				...(token && { Authorization: `Bearer ${token}` }),
				...headers,
				Accept: accept,
			},
		});
		const response = await unwrap(received);
		if (!response.ok) throw refusal(response, await response.text());
		return await read(response);
	} catch (error) {
		signal?.throwIfAborted();
		if (error instanceof ApiError) throw error;
		throw new ApiError("unreachable", `${new URL(base).host} does not answer`);
	} finally {
		clearTimeout(timer);
		cancel(); // removes the listeners
	}
}

/**
 * Reads the error of a plain route or an RPC.
 * @param {Response} response @param {string} text
 */
function refusal(response, text) {
	if (response.status === 414) return tooLarge(); // a proxy has a lower limit
	let detail;
	try {
		const body = JSON.parse(text);
		detail = body.details?.[0]?.debug ?? body;
	} catch {
		// A proxy answered. From 502 on, it didn't reach a node.
		detail = { code: response.status >= 502 ? "unreachable" : "internal" };
	}
	const error = new ApiError(detail.code, detail.message ?? `The server answered with status ${response.status}`, detail.hint);
	error.hint = oldParameter(error.message) || error.hint;
	const reason = detail.reason ?? oldReason(response.status, error.message);
	return Object.assign(error, {
		status: response.status,
		reason,
		field: detail.field ?? "",
		sequence: detail.sequence && Number(detail.sequence),
	});
}
