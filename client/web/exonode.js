// Verifies receipts, extracts and checkpoints of Exonode, and follows logs, in browsers and in Node.js
// (18 or newer). It only needs verify.wasm and wasm_exec.js in the same directory.
//
//     import { load, Follower } from "./exonode.js";
//     const verifier = await load();
//     const verdict = verifier.verifyReceipt(receipt, policy);
//     if (verdict.ok) console.log(verdict.kind, verdict.time); else console.error(verdict.message);
//
// A failed verification is returned with ok false, not thrown. docs/apps/BROWSER.md lists the codes
// and what to do about them.

/**
 * @typedef {Uint8Array | ArrayBuffer | string} Data  Bytes, or text as UTF-8.
 *
 * @typedef {object} Refusal
 * @property {false} ok
 * @property {string} code  See docs/apps/BROWSER.md.
 * @property {string} message  A description for people.
 * @property {Evidence} [evidence]  Set if code is "equivocation".
 * @property {Checkpoint & Extract} [result]  Set if code is "inconclusive".
 *
 * @typedef {object} Evidence  Two signed checkpoints of one log that contradict each other.
 * @property {string} trusted  The note that was trusted.
 * @property {string} note  The note that contradicts it.
 * @property {string} root  The root of note's tree at the size of trusted, in hexadecimal.
 * @property {string[]} proof  An RFC 6962 consistency proof from that root to the root of note, in hexadecimal.
 *
 * @typedef {object} Cosignature
 * @property {string} witness  The witness's name in the policy.
 * @property {string} key  The name of the witness's key.
 * @property {number} time  Unix seconds, or 0 if the cosignature has no time.
 *
 * @typedef {object} Checkpoint  A checkpoint that satisfies the policy.
 * @property {true} ok
 * @property {string} origin
 * @property {number} size  Entries in the tree, at most Number.MAX_SAFE_INTEGER.
 * @property {string} root  In hexadecimal.
 * @property {Cosignature[]} cosigned  The valid cosignatures of the policy's witnesses.
 *
 * @typedef {Checkpoint & {grown: boolean}} Followed  grown is true if the tree is larger than the trusted one, or there was none.
 *
 * @typedef {object} Entry  The entry that a receipt proves.
 * @property {string} chainId  In hexadecimal.
 * @property {number} epoch
 * @property {number} sequence
 * @property {string} hash  The header hash, in hexadecimal.
 * @property {string} time  RFC 3339 in UTC, with nanoseconds.
 * @property {string} workspace
 * @property {string} source
 * @property {string} id
 * @property {string} kind
 * @property {string} subject
 * @property {string} actor  Who the sender says did it, or "".
 * @property {boolean} namesUnknown  Whether the receipt may lack an erasable subject or actor.
 * @property {string} principal  The sender, whom the cluster has checked.
 * @property {string} contentType
 * @property {string | null} decision  The gate's decision, or null if the event has no gate.
 * @property {Uint8Array | null} payload  Null if the receipt has no envelope.
 * @property {string} [keysRetired]  If only retired keys have signed, the time of their step.
 * @property {string} [warning]  A sentence that says so. Show it to the user.
 * @property {string} json  The whole entry as GET /v1/entries/SEQUENCE writes it, without "beside".
 *
 * @typedef {object} Extract  What an extract proves. docs/FORMAT.md defines the members.
 * @property {string[]} summary  The verdict in one line, and then what is new. Show these to the user.
 * @property {string[]} details  Says in full what is proven, and what isn't.
 * @property {string} memory  Store this, and pass it to the next check. It has only keys and hashes.
 * @property {boolean} trusted  False if there was no policy. Anyone could then have made up the extract.
 * @property {string} trust  The policy after the extract's steps, or "" without one. Keep it in place of the one that you passed.
 * @property {number} [key_changes]  How many of those steps have changed keys.
 * @property {string} [keys_changed]  The time of the last one.
 * @property {string} [keys_retired]  If only retired keys have signed, the time of their step.
 * @property {string} chain  In hexadecimal.
 * @property {{from: number, to: number, filter?: Record<string, string>, partial?: true}} selection  The exporter's claim.
 * @property {number} entries
 * @property {number} explanations  Further entries, which explain absent payloads.
 * @property {{first: number, last: number} | null} unbroken  The range from which nothing was left out.
 * @property {{workspace?: string, from?: string, to: string} | null} proven  The commit times from which nothing was left out.
 * @property {boolean} [tallied]  Set if tallies prove those times.
 * @property {string} completeness  A text that says so, after what is missing, or "" without tallies or a policy.
 * @property {number} redacted
 * @property {number} expired
 * @property {number} lost
 * @property {number} withheld  Entries with that mark, which explains nothing.
 * @property {number[]} unexplained  The entries whose payload is absent without an explanation.
 * @property {{events: number, newest: number, time: string, age_seconds: number}} [no_content]
 * @property {string[]} [erasure_reasons]
 * @property {true} [no_views]
 * @property {true} [restored]  The log was restored or recovered, so events may have been lost.
 * @property {{epoch: number, kind: "restore" | "recovery"}[]} [breaks]  The kind and the time of each restore or recovery.
 * @property {string} [last_erasure]
 * @property {string} [began]  When the log began, if proven starts with it.
 * @property {string} [began_by]  The time of the oldest known entry, in place of began.
 * @property {{size: number, kept: number, earlier: number} | null} previous
 * @property {Findings} [new]  The breaks, erasures and losses that the previous extract didn't show.
 * @property {Findings} [known]  Those that it did.
 * @property {string[]} [views]  Each entry and explanation in its readable form, as JSON.
 *
 * @typedef {{redacted: number, lost: number}} Findings  It may also have the members of Extract about breaks, erasures and content.
 *
 * @typedef {object} Expect  What an extract must prove. Otherwise, it is refused with the code "expected".
 * @property {string} [workspace]  Its only workspace.
 * @property {boolean} [complete]  That no entry is missing. Both times imply this.
 * @property {Date | string} [from]  A commit time: a date in UTC, or RFC 3339. The default is the log's start.
 * @property {Date | string} [to]  The period's end, which is exclusive.
 * @property {string} [kept]  For how long events must have their content: "13 months, debug.*=30 days".
 * @property {boolean} [intact]  That there is no break, erasure or loss, unless the previous extract showed it too.
 *
 * @typedef {object} State  What a Follower trusts. It can be stored as JSON.
 * @property {string} note  The newest accepted checkpoint.
 * @property {Evidence} [evidence]  Set after the log contradicted itself. The Follower then stops.
 */

/** @param {Data} data */
function bytes(data) {
	if (typeof data === "string") return new TextEncoder().encode(data);
	if (data instanceof ArrayBuffer) return new Uint8Array(data);
	return data; // the verifier refuses anything but a Uint8Array
}

/** The number of calls to load. It gives each call a global with its own name. */
let loads = 0;

/**
 * Loads the verifier. It can be used any number of times, and loaded more than once.
 *
 * @param {string | URL | Uint8Array | ArrayBuffer} [source]  verify.wasm, or its URL.
 * @returns {Promise<Verifier>}
 */
export async function load(source = new URL("verify.wasm", import.meta.url)) {
	// wasm_exec.js needs the global crypto, which Node.js 18 doesn't define.
	globalThis.crypto ??= (await import(/* webpackIgnore: true */ "node:crypto")).webcrypto;
	await import("./wasm_exec.js"); // defines globalThis.Go, once
	const go = new globalThis.Go();
	const { instance } = await WebAssembly.instantiate(await binary(source), go.importObject);
	const name = `exonode-verify-${++loads}`;
	go.argv = ["verify.wasm", name];
	try {
		return await new Promise((resolve, reject) => {
			globalThis[name] = (functions) => resolve(new Verifier(functions));
			go.run(instance).then(() => reject(new Error("verify.wasm ended")), reject);
		});
	} finally {
		delete globalThis[name];
	}
}

async function binary(source) {
	if (source instanceof ArrayBuffer || ArrayBuffer.isView(source)) return source;
	const url = new URL(source, globalThis.location?.href ?? import.meta.url);
	if (url.protocol === "file:") return (await import(/* webpackIgnore: true */ "node:fs/promises")).readFile(url); // fetch in Node.js doesn't support files
	const response = await fetch(url);
	if (!response.ok) throw new Error(`${url}: ${response.status} ${response.statusText}`);
	return response.arrayBuffer();
}

/** The verifier, as load returns it. It uses no network and keeps no state between calls. */
export class Verifier {
	#functions;

	constructor(functions) {
		this.#functions = functions;
	}

	#call(name, ...args) {
		const result = this.#functions[name](...args);
		if (typeof result?.ok !== "boolean") throw new Error("verify.wasm has ended: call load again");
		return result;
	}

	/**
	 * Verifies a receipt (C2SP tlog-proof) against a policy (C2SP tlog-policy).
	 *
	 * @param {Data} receipt
	 * @param {Data} policy
	 * @returns {(Checkpoint & Entry) | Refusal}
	 */
	verifyReceipt(receipt, policy) {
		return this.#call("verifyReceipt", bytes(receipt), bytes(policy));
	}

	/**
	 * Verifies an extract, which may be compressed with gzip.
	 *
	 * @param {Data} extract
	 * @param {Data | null} policy  If it is null, no signature is checked.
	 * @param {object} [options]
	 * @param {Expect} [options.expect]
	 * @param {Data | null} [options.previous]  An earlier extract that this one must continue.
	 * @param {boolean} [options.allowLaterStart]  Accept an extract that claims to start after entries of the previous one.
	 * @param {boolean} [options.allowIncomplete]  Accept an extract that is only a selection.
	 * @param {string | null} [options.memory]  The member `memory` of the last successful check with this trust file.
	 * @param {boolean} [options.views]  Return the entries.
	 * @returns {(Checkpoint & Extract) | Refusal}  With the code "inconclusive", a Refusal also has the member `result`.
	 */
	verifyExtract(extract, policy, options = {}) {
		const { previous = null, views = false, allowLaterStart = false, allowIncomplete = false, expect = {}, memory } = options;
		const expected = JSON.stringify(expect, (_, value) => value ?? null); // an undefined member is refused, and not dropped
		const files = [extract, policy, previous].map(bytes);
		const { json, ok, ...rest } = this.#call("verifyExtract", ...files, views, allowLaterStart, expected, allowIncomplete, memory ?? "[]");
		if (!ok) return { ok, ...rest };
		const result = { ...JSON.parse(json), ...rest };
		return result.inconclusive ? { ok: false, code: "inconclusive", message: result.summary.join(" "), result } : { ok, ...result };
	}

	/**
	 * Verifies a signed checkpoint against a policy. It doesn't check consistency with other checkpoints.
	 *
	 * @param {Data} note
	 * @param {Data} policy
	 * @returns {Checkpoint | Refusal}
	 */
	verifyNote(note, policy) {
		return this.#call("verifyNote", bytes(note), bytes(policy));
	}

	/**
	 * Returns the paths of the tiles that followCheckpoint needs for two notes. It verifies nothing.
	 *
	 * @param {Data | null} trusted
	 * @param {Data} note
	 * @returns {{ok: true, paths: string[]} | Refusal}
	 */
	checkpointTiles(trusted, note) {
		return this.#call("checkpointTiles", trusted === null ? null : bytes(trusted), bytes(note));
	}

	/**
	 * Checks whether a note can replace the trusted one: it must satisfy the policy, and its tree
	 * must extend the trusted one. If the result is ok, trust the new note from now on. Otherwise
	 * keep the trusted one.
	 *
	 * @param {Data | null} trusted  The note accepted before. If it is null, the signatures alone decide.
	 * @param {Data} note
	 * @param {Data} policy
	 * @param {Record<string, Uint8Array>} tiles  The tiles that checkpointTiles returned, by path. They are verified, so they can come from anywhere.
	 * @returns {Followed | Refusal}
	 */
	followCheckpoint(trusted, note, policy, tiles) {
		return this.#call("followCheckpoint", trusted === null ? null : bytes(trusted), bytes(note), bytes(policy), tiles);
	}
}

/** Size limits of a note and a tile, in bytes. */
const maxNote = 256 << 10;
const maxTile = 256 * 32;

/** Asks a node for signs of life, so that proxies don't end a slow request. docs/API.md has the format, under "Behind a proxy". */
const delayedType = "application/vnd.exonode.delayed";
/** Size limit of the signs and of the line that follows them, in bytes. */
const maxSigns = 64 << 10;

/** Thrown and caught within this file if a file of the log can't be fetched. */
class NotFetched extends Error {}

/**
 * Follows a log that serves C2SP tlog-tiles: a node or a static export. It accepts the first
 * checkpoint by its signatures, and each later one only if it also extends the previous one.
 */
export class Follower {
	#verifier;
	#base;
	#policy;
	/** @type {State | null} */
	#state;
	/** The running update. The next one waits for it. */
	#running = Promise.resolve();

	/**
	 * @param {Verifier} verifier
	 * @param {string | URL} base  The URL that /checkpoint and /tile/… are under. It may be relative in a web page.
	 * @param {Data} policy
	 * @param {State | null} [state]  The stored state of a Follower of the same log.
	 */
	constructor(verifier, base, policy, state = null) {
		if (state !== null && typeof state.note !== "string") throw new TypeError("state must be null or the state of a Follower");
		this.#verifier = verifier;
		this.#base = new URL(base, globalThis.location?.href);
		this.#base.pathname = this.#base.pathname.replace(/\/*$/, "/");
		this.#policy = policy;
		this.#state = structuredClone(state);
	}

	/** The trusted state as plain data, or null before the first checkpoint. Store it after each update. */
	get state() {
		return structuredClone(this.#state);
	}

	/**
	 * Fetches the log's checkpoint, verifies it, and checks that it extends the trusted one. Only
	 * then does it trust the new one. After an equivocation it returns that error without fetching.
	 *
	 * @param {{signal?: AbortSignal}} [options]  A signal that cancels the update.
	 * @returns {Promise<Followed | Refusal>}
	 */
	update({ signal } = {}) {
		const result = this.#running.then(() => this.#update(signal));
		this.#running = result.then(() => {}, () => {});
		return result;
	}

	async #update(signal) {
		if (this.#state?.evidence) return this.#equivocated(this.#state.evidence);
		const trusted = this.#state?.note ?? null;
		let note;
		const tiles = Object.create(null);
		try {
			note = await this.#fetch("checkpoint", maxNote, signal);
			if (note === null) throw new NotFetched("the log has published no checkpoint yet");
			// Verify the signatures first, to fetch tiles only for the log's own checkpoint.
			const signed = this.#verifier.verifyNote(note, this.#policy);
			if (!signed.ok) return signed;
			const needed = this.#verifier.checkpointTiles(trusted, note);
			if (!needed.ok) return needed;
			await Promise.all(needed.paths.map(async (path) => {
				tiles[path] = await this.#tile(path, signal);
			}));
		} catch (error) {
			if (error instanceof NotFetched) return { ok: false, code: "fetch", message: error.message };
			throw error;
		}
		const verdict = this.#verifier.followCheckpoint(trusted, note, this.#policy, tiles);
		if (verdict.evidence) this.#state = { note: trusted, evidence: structuredClone(verdict.evidence) };
		if (!verdict.ok) return verdict;
		this.#state = { note: new TextDecoder().decode(note) };
		return verdict;
	}

	#equivocated(evidence) {
		const message = "this log has signed two histories, so it can't be trusted; see the evidence";
		return { ok: false, code: "equivocation", message, evidence: structuredClone(evidence) };
	}

	async #tile(path, signal) {
		let tile = await this.#fetch(path, maxTile, signal);
		// A log may delete a partial tile once the full tile exists. The full tile starts with it.
		if (tile === null) tile = await this.#fetch(path.replace(/\.p\/\d+$/, ""), maxTile, signal);
		if (tile === null) throw new NotFetched(`${new URL(path, this.#base)}: not found (404), but the checkpoint requires it`);
		return tile;
	}

	/** Returns the file at a path, or null if there is none. */
	async #fetch(path, limit, signal) {
		const url = new URL(path, this.#base);
		try {
			const response = await unwrap(await fetch(url, { signal, headers: { Accept: `*/*, ${delayedType}` } }), limit);
			if (response.status === 404) return null;
			if (!response.ok) throw new Error(`${response.status} ${response.statusText}`);
			return await read(response, limit);
		} catch (error) {
			throw new NotFetched(`${url}: ${error.cause?.message ?? error.message}`);
		}
	}
}

/** Returns the response that follows the signs of life, or the given one if it has none. It throws if that is cut off. */
async function unwrap(response, limit) {
	const mediaType = response.headers.get("Content-Type")?.split(";")[0]; // a proxy may add a charset
	if (mediaType !== delayedType) return response;
	const newline = 10;
	const whole = await read(response, maxSigns + limit);
	const start = whole.findIndex((byte) => byte !== newline);
	const end = whole.indexOf(newline, start);
	if (start < 0 || end < 0) throw new Error("the delayed response is cut off");
	const { status, header } = JSON.parse(new TextDecoder().decode(whole.subarray(start, end)));
	if (!status) throw new Error("the delayed response has no status");
	const body = whole.subarray(end + 1);
	if (body.length < Number(header?.["Content-Length"]?.[0])) throw new Error("the delayed response is cut off");
	return new Response(body, { status });
}

/** Reads a response. It throws if the response is longer than limit. */
async function read(response, limit) {
	const whole = new Uint8Array(limit);
	let length = 0;
	for (const reader = response.body.getReader(); ;) {
		const { done, value } = await reader.read();
		if (done) return whole.slice(0, length);
		if (length + value.length > limit) {
			await reader.cancel();
			throw new Error(`more than ${limit} bytes`);
		}
		whole.set(value, length);
		length += value.length;
	}
}
