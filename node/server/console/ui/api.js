// Calls the API (docs/API.md) on the node that session.js has chosen. Reads wait while no node answers, and are
// repeated after a failover. Changes are sent once.

import { ApiError, request } from "./request.js";
import { connected, session, signOut, suspect } from "./session.js";
import { showWarnings } from "./warnings.js";

export { ApiError };

/** Reads what the node has. It includes the caller's own changes, and costs the cluster nothing. */
export const local = { consistency: { level: "CONSISTENCY_LEVEL_STALE" } };

/**
 * Reports whether a call failed because its signal ended.
 * @param {unknown} error
 */
export const aborted = (error) => error instanceof DOMException && error.name === "AbortError";

/** @param {string} path @param {Query} query */
function withQuery(path, query) {
	const pairs = Object.entries(query)
		.filter(([, v]) => v !== undefined && v !== "")
		.map(([k, v]) => [k, String(v)]);
	return pairs.length ? `${path}?${new URLSearchParams(pairs)}` : path;
}

/**
 * @template T
 * @param {string} path @param {RequestOptions<T>} options @param {boolean} repeatable
 * @returns {Promise<T>}
 */
async function call(path, options, repeatable) {
	/** @param {Response} response */
	const read = (response) => {
		showWarnings(response, !repeatable);
		return options.read(response);
	};
	for (;;) {
		if (repeatable) await connected(options.signal);
		else if (session.state !== "connected") throw new ApiError("unreachable", "No node answers, so nothing was sent");
		const { token } = session;
		const givenUp = repeatable ? session.failover : session.afterGrace;
		try {
			return await request(session.base, path, { ...options, read, token, failover: givenUp.signal });
		} catch (error) {
			if (!(error instanceof ApiError)) throw error;
			if (error.status === 401)
				token === session.token && signOut(error); // not after a new sign-in
			else if (error.code === "unreachable") await suspect();
			else throw error;
			if (repeatable) continue;
			throw error.status === 401
				? error
				: new ApiError("unknown_outcome", "The node stopped answering", "check whether the change was made before you repeat it");
		}
	}
}

/**
 * How many more reads may start. Browsers open six connections per host, and the stream and the session's check need
 * one each. A check that waited behind slow reads would give up a node that runs.
 */
let free = 4;
/** @type {((value?: unknown) => void)[]} */
const queue = [];

/**
 * Makes a repeatable call in its turn.
 * @template T
 * @param {string} path @param {RequestOptions<T>} options
 */
async function inTurn(path, options) {
	if (--free < 0) await new Promise((resolve) => queue.push(resolve));
	try {
		return await call(path, options, true);
	} finally {
		free++;
		queue.shift()?.();
	}
}

/** @param {string} path @param {Query} query @param {AbortSignal} [signal] */
export function getText(path, query = {}, signal = undefined) {
	return inTurn(withQuery(path, query), { signal, read: (r) => r.text() });
}

/**
 * Passes the response of a plain route to read.
 * @template T
 * @param {string} path @param {Query} query @param {AbortSignal} signal @param {(response: Response) => Promise<T>} read
 */
export const stream = (path, query, signal, read) => inTurn(withQuery(path, query), { signal, read });

/**
 * Reads a plain route as JSON.
 * @param {string} path @param {Query} query @param {AbortSignal} [signal] @returns {Promise<any>}
 */
export async function get(path, query = {}, signal = undefined) {
	return JSON.parse(await getText(path, query, signal));
}

/**
 * Posts JSON to a plain route.
 * @param {string} path @param {object} body @param {AbortSignal} [signal] @param {boolean} repeatable  It changes nothing.
 * @returns {Promise<any>}
 */
export async function post(path, body, signal = undefined, repeatable = false) {
	const options = { body, signal, read: (/** @type {Response} */ r) => r.text() };
	return JSON.parse((await (repeatable ? inTurn(path, options) : call(path, options, false))) || "{}");
}

/**
 * Posts a policy file to a plain route that changes nothing.
 * @template T
 * @param {string} path @param {Query} query @param {Blob} body @param {AbortSignal} signal @param {(response: Response) => Promise<T>} read
 */
export function upload(path, query, body, signal, read) {
	return inTurn(withQuery(path, query), { body, signal, read, headers: { "Content-Type": "application/yaml" } });
}

/**
 * Calls an RPC, such as "LedgerService/Head", in protobuf's JSON form: names in lowerCamelCase, 64-bit numbers as
 * strings, bytes as base64, and no zero values.
 * @param {string} name @param {object} body @param {AbortSignal} [signal] @returns {Promise<any>}
 */
export function rpc(name, body = {}, signal = undefined) {
	return post(`/exonode.v1.${name}`, body, signal, /\/(Get|List|Check|Explain|Describe|Try|Head|Lookup|Status|WhoAmI)/.test(name));
}

/**
 * Calls an RPC that may search the whole chain. It gets ten minutes, in place of the node's usual limit.
 * @param {string} name @param {object} body @param {AbortSignal} signal @returns {Promise<any>}
 */
export function slowRpc(name, body, signal) {
	return call(`/exonode.v1.${name}`, { body, signal, headers: { "Connect-Timeout-Ms": "600000" }, read: (r) => r.json() }, false);
}

/** How many milliseconds a watch may take for its first message. After that, a proxy probably holds whole responses. */
const firstMessage = 6000;

/**
 * Passes the data of server-sent events to receive, in batches, until signal ends. It resumes after the last event
 * if the stream breaks. If no first message comes, it asks for polls instead, which are streams that soon end.
 * @param {string} path @param {Query} query @param {AbortSignal} signal @param {(data: string[]) => void} receive
 */
export async function follow(path, query, signal, receive) {
	/** @type {Record<string, string>} */
	const headers = {};
	/**
	 * The error that ended the last stream.
	 * @type {{code: string, message: string, hint?: string, field?: string} | undefined}
	 */
	let ended;
	/** Whether the last stream has sent anything. */
	let heard = false;
	/** @param {Response} response */
	const read = async (response) => {
		const reader = /** @type {ReadableStream} */ (response.body).pipeThrough(new TextDecoderStream()).getReader();
		for (let rest = "", chunk; !(chunk = await reader.read()).done; ) {
			heard = true;
			const events = (rest + chunk.value).split("\n\n");
			rest = events.pop() ?? "";
			const batch = [];
			for (const event of events) {
				const field = (/** @type {string} */ name) =>
					event
						.split("\n")
						.find((l) => l.startsWith(`${name}:`))
						?.slice(name.length + 1)
						.trim();
				const [id, data] = [field("id"), field("data")];
				if (id) headers["Last-Event-ID"] = id;
				if (data && !field("event")) batch.push(data);
				else if (data) ended = JSON.parse(data);
			}
			if (batch.length) receive(batch);
		}
	};
	/** Reads one stream. Returns whether it was a poll that ended as it should. */
	const attempt = async () => {
		signal.throwIfAborted();
		const done = new AbortController();
		signal.addEventListener("abort", () => done.abort(), { signal: done.signal });
		const giveUp = () => {
			if (heard) return;
			if (session.state === "connected") headers.Accept = "*/*, application/vnd.exonode.poll";
			done.abort();
		};
		const silence = headers.Accept ? undefined : setTimeout(giveUp, firstMessage);
		heard = false;
		ended = undefined;
		try {
			await call(withQuery(path, query), { signal: done.signal, headers, read }, true);
			return Boolean(headers.Accept) && heard && !ended;
		} catch (error) {
			signal.throwIfAborted();
			const unavailable = error instanceof ApiError && error.status === 503;
			if (unavailable || aborted(error)) return false;
			throw error;
		} finally {
			clearTimeout(silence);
			done.abort(); // removes the listener
		}
	};
	for (;;) {
		if (await attempt()) continue;
		// After other errors, the next attempt is refused too, or succeeds. After this one, it would skip entries.
		if (ended?.field === "rights") throw new ApiError(ended.code, ended.message, ended.hint);
		await pause(500, signal);
	}
}

/**
 * Waits, or throws when signal ends.
 * @param {number} ms @param {AbortSignal} signal @returns {Promise<void>}
 */
export function pause(ms, signal) {
	return new Promise((resolve, reject) => {
		const end = () => {
			clearTimeout(timer);
			signal.removeEventListener("abort", end);
			signal.aborted ? reject(signal.reason) : resolve();
		};
		const timer = setTimeout(end, signal.aborted ? 0 : ms);
		signal.addEventListener("abort", end);
	});
}

/**
 * Calls refresh now, and again ms after each result, until signal ends. It rests while the tab is hidden. Errors go
 * to failed. A refusal ends the polling, since the chain records each one.
 * @param {number} ms @param {AbortSignal} signal @param {() => Promise<unknown>} refresh @param {(error: unknown) => void} failed
 */
export async function poll(ms, signal, refresh, failed) {
	for (let first = true; !signal.aborted; first = false) {
		try {
			if (first || !document.hidden) await refresh();
		} catch (error) {
			if (signal.aborted) return;
			failed(error);
			if (error instanceof ApiError && error.code === "unauthorized") return;
		}
		await pause(ms, signal).catch(() => {});
	}
}
