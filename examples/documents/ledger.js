// @ts-check
// Records events in an Exonode cluster and reads them back, over plain HTTP. You can copy this file alone.
//
// It keeps nothing on disk. If the cluster is down, record throws; if your process dies, the call is gone. In both
// cases the event may or may not be recorded. So save the text from prepare in the same transaction as the change
// that it describes, and pass it to record until that returns. A repeated event is recorded only once.

import { randomUUID } from "node:crypto";
import * as http from "node:http";
import * as https from "node:https";
import { setTimeout as sleep } from "node:timers/promises";

/**
 * @typedef {object} Event  Only data can be erased later, so keep personal data out of the other members.
 * @property {string} workspace  The customer's, from workspaceOf.
 * @property {string} source  Your application's name, the same on every host.
 * @property {string} kind  What happened, such as "document.edit".
 * @property {string} actor  The opaque ID of the user who did it.
 * @property {string} subject  The opaque ID of the thing that it was done to.
 * @property {object} data
 *
 * @typedef {object} Entry  A recorded event. The node's /openapi.json has the other members.
 * @property {number} sequence
 * @property {string} time  When the cluster recorded it.
 * @property {string} kind
 * @property {string} [actor]
 * @property {string} [subject]
 * @property {{data?: any, redacted?: true, expired?: unknown, lost?: number}} payload
 * @property {{client_time?: string}} extra  client_time is when it happened.
 */

/** A node that sends nothing for this long is skipped. A request is retried for this long. In milliseconds. */
const silence = 10_000, patience = 30_000;

/** The statuses of queue_full, no_leader, unknown_outcome, not_ready, behind, not_final, timeouts, and a proxy without a node. */
const transient = [408, 429, 499, 502, 503, 504];

/**
 * Returns a customer's workspace: "org_2NxAbC9" gets "c-org_2.nx.ab.c9". Each capital and each dot gets a dot before it,
 * so no two IDs share a workspace. The prefix avoids the names "system" and "default".
 * @param {string} id
 */
export function workspaceOf(id) {
	const workspace = "c-" + id.replace(/[A-Z.]/g, (letter) => "." + letter.toLowerCase());
	if (/^c-[a-z0-9._-]{1,62}$/.test(workspace)) return workspace;
	throw new RangeError(`the ID ${JSON.stringify(id)} must have 1 to 62 of A-Z a-z 0-9 . _ -, counting capitals and dots twice`);
}

/**
 * Returns an event as the text of a CloudEvent, with a new ID and the current time. Call it once per event, and store
 * the result as text: a retry must have the same ID and bytes, and a database's JSON type may reorder the members.
 * @param {Event} event
 */
export function prepare({ workspace, source, kind, actor, subject, data }) {
	if (!workspace) throw new TypeError("the event has no workspace"); // the node would use "default"
	const id = randomUUID(), time = new Date().toISOString();
	return JSON.stringify({ specversion: "1.0", id, time, workspace, source, type: kind, authid: actor, subject, data });
}

export class LedgerError extends Error {
	/**
	 * @param {string} message
	 * @param {boolean} retryable  False if the cluster refused the request, and will do so until someone removes the cause.
	 * @param {{code?: string, reason?: string, sequence?: number, retry_after_millis?: number}} [detail]  The node's error.
	 */
	constructor(message, retryable, detail = {}) {
		super(message);
		this.retryable = retryable;
		this.detail = detail;
	}
}

export class Ledger {
	#nodes;
	#token;
	#ca;
	/** The index of the node to try first. */
	#current = 0;

	/**
	 * @param {object} config
	 * @param {string[]} config.nodes  Each is host:port, which uses TLS if ca is set, or a URL such as https://host1:7482.
	 * @param {string} config.token
	 * @param {string} [config.ca]  The certificate (PEM) of the authority that issued the nodes' certificates, if it is private.
	 */
	constructor({ nodes, token, ca }) {
		this.#nodes = nodes.map((node) => new URL(node.includes("://") ? node : `${ca ? "https" : "http"}://${node}`));
		this.#token = token;
		this.#ca = ca;
	}

	/**
	 * Records a text from prepare, and returns the entry's sequence once most nodes have it on disk.
	 * @param {string} event
	 * @returns {Promise<number>}
	 */
	async record(event) {
		try {
			const { sequence } = await json(await this.request("/v1/events", event));
			if (Number.isInteger(sequence)) return sequence;
			throw new LedgerError("the answer has no sequence: check the nodes' addresses", false);
		} catch (error) {
			// An earlier attempt was recorded, and its payload has been erased since.
			if (error instanceof LedgerError && error.detail.reason === "event_erased") return Number(error.detail.sequence);
			throw error;
		}
	}

	/**
	 * Returns a page of a workspace's entries. For the next page, repeat the call with the parameter page_token.
	 * @param {string} workspace
	 * @param {Record<string, string>} parameters  Those of GET /v1/entries, such as actor, subject and limit.
	 * @returns {Promise<{entries: Entry[], next_page_token?: string}>}
	 */
	async entries(workspace, parameters) {
		for (;;) {
			const page = await json(await this.request(`/v1/entries?${query(workspace, parameters)}`));
			if (page.entries.length > 0 || !page.next_page_token) return page;
			parameters = { ...parameters, page_token: page.next_page_token }; // a long search returns empty pages
		}
	}

	/**
	 * Returns a workspace's entries with their proof. The whole file is in memory, so select a period of a long log.
	 * @param {string} workspace
	 * @param {Record<string, string>} [filters]
	 */
	extract(workspace, filters = {}) {
		return this.request(`/v1/extract?${query(workspace, filters)}`);
	}

	/**
	 * Gets a path, or posts an event to it. After a transient failure, it waits, and sends the same bytes to the next node.
	 * @param {string} path
	 * @param {string} [event]
	 * @returns {Promise<Blob>}
	 */
	async request(path, event) {
		const deadline = performance.now() + patience;
		for (let pause = 100; ; pause = Math.min(2 * pause, 2000)) {
			const index = this.#current;
			try {
				return await this.#attempt(new URL(path, this.#nodes[index]), event);
			} catch (error) {
				if (!(error instanceof LedgerError && error.retryable)) throw error;
				this.#current = (index + 1) % this.#nodes.length;
				const wait = (error.detail.retry_after_millis ?? 0) + Math.random() * pause;
				if (performance.now() + wait > deadline) throw error;
				await sleep(wait);
			}
		}
	}

	/** @param {URL} url @param {string} [body] */
	async #attempt(url, body) {
		const headers = { authorization: `Bearer ${this.#token}`, ...(body && { "content-type": "application/cloudevents+json" }) };
		const options = { method: body ? "POST" : "GET", headers, ca: this.#ca, timeout: silence };
		const request = (url.protocol === "https:" ? https : http).request(url, options); // unlike fetch, this takes a CA
		request.on("timeout", () => request.destroy(new Error(`no answer for ${silence / 1000} s`)));
		const chunks = [];
		/** @type {http.IncomingMessage} */
		let response;
		try {
			response = await new Promise((resolve, reject) => request.on("response", resolve).on("error", reject).end(body));
			for await (const chunk of response) chunks.push(chunk); // throws if the response is cut short
		} catch (error) {
			throw new LedgerError(`${url.host}: ${error}`, true);
		}
		const status = response.statusCode ?? 0, content = new Blob(chunks, { type: response.headers["content-type"] });
		if (status === 200 || status === 201) return content;
		const detail = await json(content);
		const message = [url.host, `status ${status}`, detail.code, detail.message, detail.hint].filter(Boolean).join(": ");
		throw new LedgerError(message, transient.includes(status), detail);
	}
}

/**
 * Returns an answer's members. A proxy's answer may not be JSON, and then has none.
 * @param {Blob} content
 */
async function json(content) {
	return (await content.text().then(JSON.parse).catch(() => null)) ?? {};
}

/** @param {string} workspace @param {Record<string, string>} parameters */
function query(workspace, parameters) {
	if (!workspace) throw new TypeError("the query has no workspace"); // the node would return every customer's entries
	return new URLSearchParams({ ...parameters, workspace });
}
