// @ts-check
// Turns answers into errors. Every failure that another attempt could cure is an Unavailable.

/** @import * as wire from "./wire.js" */

import { Conflict, Denied, NotFound, Pending, Queued, Refused, Unauthorized, Unavailable } from "./errors.js";
import { decodeObject } from "./json.js";

/** Something other than a trusted node answers at an address. Waiting doesn't help. */
export class Misdirected extends Unavailable {}

/** A node has sent nothing in time. */
export class Silent extends Unavailable {}

/** The token's file has not been written yet, so no request was sent. */
export class NoToken extends Unavailable {}

const transient = new Set([
	"queue_full",
	"no_leader",
	"unknown_outcome",
	"not_ready",
	"behind",
	"not_final",
	"deadline_exceeded",
	"canceled",
	"internal",
]);

const types = new Map(
	Object.entries({
		escalated: Pending,
		queued: Queued,
		denied: Denied,
		conflict: Conflict,
		not_comparable: Conflict,
		unauthorized: Unauthorized,
		not_found: NotFound,
	}),
);

/** @param {wire.Problem} problem */
export function errorOf({ code, message, reason = "", hint = "", field = "", sequence, retry_after_millis = 0 }) {
	const Type = transient.has(code) ? Unavailable : (types.get(code) ?? Refused);
	const error = new Type(hint ? `${message} (${hint})` : message);
	return Object.assign(error, { code, reason, hint, field, sequence, retryAfterMs: retry_after_millis });
}

/**
 * Returns the error for an answer that isn't the expected one. It may come from a proxy, or from another program.
 * @param {import("./exchange.js").Exchange} answer @param {string} body
 */
export function failureOf({ status, headers }, body) {
	if (status >= 300 && status < 400) return new Misdirected(`it redirects to ${headers.location}, and the client follows no redirect`);
	const said = decodeObject(body);
	const problem = said.details?.[0]?.debug ?? said; // an RPC's error has the node's in its details
	const fromNode = [problem.code, problem.message].every((member) => typeof member === "string");
	const error = fromNode ? errorOf(problem) : foreignFailure(status, body);
	// A gateway's error can look like a node's, with a code of its own.
	const mayPass = status >= 500 && status !== 501; // a relay answers 501 to a read
	const failure = mayPass && error instanceof Refused ? new Unavailable(error.message) : error;
	failure.retryAfterMs ||= retryAfterMs(headers["retry-after"] ?? "");
	return failure;
}

/**
 * A maintenance page may ask for hours, although the nodes return sooner. So this is at most a minute.
 * @param {string} header  Seconds, or a date.
 */
function retryAfterMs(header) {
	const asked = /^\d+$/.test(header) ? 1000 * Number(header) : Date.parse(header) - Date.now();
	return asked > 0 ? Math.min(asked, 60_000) : 0;
}

/**
 * Reports whether an attempt that failed in this way has certainly written nothing.
 * @param {Unavailable} error
 */
export function wroteNothing(error) {
	if (error instanceof NoToken) return true;
	const { syscall } = Object(error.cause);
	return ["no_leader", "not_ready", "queue_full"].includes(error.code) || ["connect", "getaddrinfo"].includes(syscall);
}

/**
 * Reports whether a node has asked to wait, since the event's workspace exceeds its rate.
 * @param {unknown} error @returns {error is Unavailable & {reason: "workspace_rate"}}
 */
export function isAboveRate(error) {
	return error instanceof Unavailable && error.reason === "workspace_rate";
}

/** @param {number} status @param {string} body */
function foreignFailure(status, body) {
	if (status === 413) return errorOf({ code: "too_large", message: "the request is too large for a proxy" });
	if (status === 414 || status === 431) return errorOf({ code: "bad_field", message: "the filters are too long" });
	if (status >= 500 || status === 408 || status === 429) return new Unavailable(`HTTP status ${status}`);
	if (status === 400 && body.includes("HTTPS")) return new Misdirected("it speaks TLS: set tlsCa or EXONODE_TLS_CA, or use https://");
	return new Misdirected(`its answer is not that of Exonode's API: HTTP status ${status}, ${JSON.stringify(body.slice(0, 80))}`);
}

/** @param {NodeJS.ErrnoException} cause */
export function networkFailure(cause) {
	const code = cause.code ?? "";
	if (code === "EPROTO" || code.startsWith("ERR_SSL_")) {
		return new Unavailable(`TLS failed: check that the node uses TLS, and accepts any clientCert (${code})`, { cause });
	}
	if (/CERT|UNABLE_TO_VERIFY/.test(code)) {
		return new Misdirected(`its certificate is not trusted: ${cause.message}; check tlsCa or EXONODE_TLS_CA`, { cause });
	}
	if (code === "ECONNRESET") return new Unavailable("the connection broke", { cause });
	return new Unavailable(cause.message || code, { cause });
}

/** @param {string} text */
export function warn(text) {
	process.emitWarning(text, "ExonodeWarning");
}

/**
 * Calls a user's handler, whose failure must not affect the caller.
 * @template T
 * @param {(value: T) => unknown} handler @param {T} value
 */
export async function notify(handler, value) {
	try {
		await handler(value);
	} catch (error) {
		warn(`a handler failed: ${error}`);
	}
}
