// @ts-check
// One HTTP request and its answer. It uses node:http, since fetch takes no private authority, and follows redirects.

import * as http from "node:http";
import * as https from "node:https";
import { clearTimeout, setTimeout } from "node:timers";
import { ExonodeError, Unavailable } from "./errors.js";
import { failureOf, Misdirected, networkFailure, Silent } from "./failures.js";
import { decodeObject } from "./json.js";

/** Asks a node for signs of life, so that proxies don't end a slow request. See docs/API.md, "Behind a proxy". */
export const delayedType = "application/vnd.exonode.delayed";

/** The limit of an answer, and of a stream's line, in characters. */
const maxText = 64 << 20;

/** Its owner must call close. Only the time spent waiting for the node counts as silence, so a reader may be slow. */
export class Exchange {
	status = 0;
	/** @type {http.IncomingHttpHeaders} */
	headers = {};
	/** How long the node may send nothing, in milliseconds. */
	silence;
	/** The IP address at the other end. Until there is a connection, it is the first one that is tried, or "". */
	peer = "";
	#request;
	/** @type {AsyncIterator<string> | undefined} */
	#chunks;
	#unread = "";
	/** @type {Error | undefined} Why the exchange has failed. */
	#failure;
	#onLoss;

	/**
	 * @param {boolean} secure @param {https.RequestOptions} options @param {number} silence
	 * @param {() => void} onLoss  Is called before the exchange fails, if the network may have lost its connection.
	 */
	constructor(secure, options, silence, onLoss) {
		this.silence = silence;
		this.#onLoss = onLoss;
		this.#request = (secure ? https : http).request(options);
		this.#request.once("socket", (socket) => this.#notePeer(socket));
	}

	/** A closed socket no longer tells its peer. @param {import("node:net").Socket} socket */
	#notePeer(socket) {
		const note = () => {
			this.peer = socket.remoteAddress ?? this.peer;
		};
		if (!socket.connecting) return note();
		socket.once("connect", note).once("lookup", (_, ip) => {
			this.peer = ip ?? "";
		});
	}

	/** The answer's media type. */
	get type() {
		return this.headers["content-type"]?.split(";")[0];
	}

	/**
	 * Sends the request, and waits for the status and the headers. If the request is slow, signs of life extend the wait.
	 * @param {string | undefined} body @param {boolean} slow
	 */
	async begin(body, slow) {
		const started = performance.now();
		/** @type {http.IncomingMessage} */
		const response = await this.#wait(
			new Promise((resolve, reject) => this.#request.on("response", resolve).on("error", reject).end(body)),
		);
		this.status = response.statusCode ?? 0;
		this.headers = response.headers;
		this.#chunks = response.setEncoding("utf8")[Symbol.asyncIterator]();
		if (this.type !== delayedType) return;
		await (slow ? this.#unwrap() : this.#wait(this.#unwrap(), performance.now() - started));
	}

	/** Reads the signs of life, and the real status and headers that follow them. */
	async #unwrap() {
		let line = await this.line();
		while (line === "") line = await this.line();
		const { status, header } = decodeObject(line ?? "");
		if (!status) throw new Unavailable("its delayed answer is cut off");
		this.status = status;
		this.headers = Object.fromEntries(Object.entries(header ?? {}).map(([name, values]) => [name.toLowerCase(), String(values)]));
	}

	/** Returns the next line without its newline, or undefined at the end. It drops a last line that is cut off. */
	async line() {
		let start = "";
		for (;;) {
			const end = this.#unread.indexOf("\n");
			if (end >= 0) {
				const line = start + this.#unread.slice(0, end);
				this.#unread = this.#unread.slice(end + 1);
				return line;
			}
			start += this.#unread;
			this.#unread = await this.#read(start.length);
			if (!this.#unread) return undefined;
		}
	}

	/** Returns the rest of the body. */
	async text() {
		let text = "";
		do {
			text += this.#unread;
			this.#unread = await this.#read(text.length);
		} while (this.#unread);
		// Node.js hasn't seen the length of a delayed answer.
		if (Buffer.byteLength(text) < Number(this.headers["content-length"])) throw new Unavailable("its answer is cut off");
		return text;
	}

	/**
	 * Returns the body, which must be a JSON object with the member. The status doesn't count, since a batch has results under any.
	 * @param {string} member
	 */
	async json(member) {
		const body = await this.text();
		const said = decodeObject(body);
		if (member in said) return said;
		// A proxy may end an answer cleanly although the node has died.
		const cutOff = this.status < 300 && this.type === "application/json" && Object.keys(said).length === 0;
		throw cutOff ? new Unavailable("its answer is cut off") : failureOf(this, body);
	}

	/**
	 * Throws the node's error, unless the answer is a success of this media type.
	 * @param {string} type
	 */
	async expect(type) {
		if (this.status !== 200 || this.type !== type) throw failureOf(this, await this.text());
	}

	/** Ends any wait. If the answer was read to its end, the connection stays open for other requests. */
	close() {
		// A caller with a short time limit gives up before the silence is long enough to count.
		const unanswered = this.status === 0 && !this.#request.destroyed && !this.#failure;
		if (unanswered) this.#onLoss();
		this.#request.destroy();
	}

	/** @param {number} held  How much text the caller has collected. */
	async #read(held) {
		if (held > maxText) throw new Misdirected("its answer has more than 64 MiB");
		const next = this.#chunks && (await this.#wait(this.#chunks.next()));
		return next?.done === false ? next.value : "";
	}

	/** @template T @param {Promise<T>} step */
	async #wait(step, waited = 0) {
		const giveUp = () => {
			this.#failure = new Silent(`no answer for ${Math.round(this.silence)} ms`);
			this.#onLoss();
			this.close();
		};
		const timer = setTimeout(giveUp, Math.max(0, this.silence - waited));
		try {
			return await step;
		} catch (error) {
			if (this.#failure || error instanceof ExonodeError) throw this.#failure ?? error;
			this.#failure = networkFailure(/** @type {Error} */ (error));
			const brokeWhileIdle = this.status === 0 && this.#request.reusedSocket;
			if (brokeWhileIdle) this.#onLoss();
			throw this.#failure;
		} finally {
			clearTimeout(timer);
		}
	}
}
