// Sends one HTTP request to one node.

import { delayedType, unwrap } from "./delayed.js";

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
	const error = new ApiError(detail.code, detail.message ?? `The node or a proxy answered with status ${response.status}`, detail.hint);
	return Object.assign(error, {
		status: response.status,
		reason: detail.reason ?? "",
		field: detail.field ?? "",
		sequence: detail.sequence && Number(detail.sequence),
	});
}
