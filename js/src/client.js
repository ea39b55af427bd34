// @ts-check
// The client's public methods. types/client.d.ts describes them.

/** @import * as api from "../types/index.js" */
/** @import { Scope } from "./filters.js" */

import { countEntries, entryOf, listEntries, readPage } from "./entries.js";
import { BatchError, ExonodeError, SettingsError } from "./errors.js";
import { encodeEvent, eventOptions } from "./events.js";
import { readExtract, streamExtract } from "./extracts.js";
import { errorOf, failureOf } from "./failures.js";
import { queryOf } from "./filters.js";
import { callOptions, checkInteger, checkNames } from "./options.js";
import { Drainer } from "./outbox.js";
import { readSettings } from "./settings.js";
import { Transport } from "./transport.js";
import { Watch } from "./watch.js";
import { chooseWorkspace } from "./workspaces.js";
import { errorFor, Writer } from "./writer.js";

export class Client {
	/** @type {Transport} */
	#transport;
	/** @type {Writer} */
	#writer;
	/** @type {string} */
	#source;
	/** @type {string | undefined} */
	#workspace;
	/** @type {Scope} Its limit is like #workspace, but "" if EXONODE_WORKSPACE is empty. Searches and events must then name a workspace. */
	#scope;

	/** @param {api.ClientOptions} options @param {Client} [parent]  Only forWorkspace passes it. */
	constructor(options = {}, parent = undefined) {
		if (parent instanceof Client) {
			this.#transport = parent.#transport;
			this.#writer = parent.#writer;
			this.#source = parent.#source;
			this.#workspace = chooseWorkspace(parent.#workspace, options);
			this.#scope = { limit: this.#workspace, configured: false };
			return;
		}
		const settings = readSettings(options);
		this.#transport = new Transport(settings);
		this.#writer = new Writer(this.#transport, options.onHistoryChange);
		this.#source = settings.source;
		this.#workspace = settings.workspace || undefined;
		this.#scope = { limit: settings.workspace, configured: settings.workspace !== undefined };
	}

	get workspace() {
		return this.#workspace;
	}

	get source() {
		return this.#source;
	}

	/** @param {string} workspace */
	forWorkspace(workspace) {
		return new Client({ workspace }, this);
	}

	/** @param {string} kind @param {unknown} data @param {api.EventOptions & api.CallOptions} options */
	async submit(kind, data, options = {}) {
		checkNames(options, [...eventOptions, ...callOptions]);
		const [result] = await this.#write([{ ...options, kind, data }], options);
		if (result instanceof ExonodeError) throw result;
		return /** @type {api.Ack} */ (result);
	}

	/** @param {Iterable<api.Event>} events @param {api.CallOptions} options */
	async submitMany(events, options = {}) {
		checkNames(options, callOptions);
		const all = [...events];
		for (const event of all) checkNames(event, ["kind", "data", ...eventOptions]);
		const results = await this.#write(all, options);
		const errors = results.filter((result) => result instanceof ExonodeError);
		const [cause] = errors;
		if (!cause) return /** @type {api.Ack[]} */ (results);
		const summary = `${errors.length} of ${results.length} events are not acknowledged`;
		throw Object.assign(new BatchError(`${summary}; the first is ${cause.id}: ${cause.message}`, { cause }), { results });
	}

	/**
	 * Returns a result for each event. If one can't be encoded, it sends none.
	 * @param {api.Event[]} events @param {api.CallOptions} options
	 */
	async #write(events, options) {
		const encoded = events.map((event) => this.#encode(event));
		const { results, failure } = await this.#writer.write(encoded, options);
		return encoded.map((event) => results.get(event) ?? errorFor(event, /** @type {ExonodeError} */ (failure)));
	}

	/** @param {api.Event} event */
	#encode(event) {
		if (this.#scope.limit === "" && !("workspace" in event)) {
			throw new SettingsError("EXONODE_WORKSPACE is empty: give it a value, or name a workspace");
		}
		return encodeEvent(event, this);
	}

	/** @param {string} kind @param {unknown} data @param {api.EventOptions} options */
	prepare(kind, data, options = {}) {
		checkNames(options, eventOptions);
		return this.#encode({ ...options, kind, data, time: options.time ?? new Date() }).text;
	}

	/** @template Key @param {api.Outbox<Key>} outbox @param {api.DrainOnceOptions} options */
	async drain(outbox, options = {}) {
		checkNames(options, ["retryRefused", "onRestored", ...callOptions]);
		/** @type {ExonodeError[]} */
		const postponed = [];
		/** @type {ExonodeError[]} */
		const hidden = [];
		const drainer = new Drainer(outbox, this.#transport, this.#writer, this.#workspace);
		const delivered = await drainer.drain(
			options,
			(error) => postponed.push(error),
			(error) => hidden.push(error),
		);
		if (hidden[0]) throw hidden[0];
		return { delivered, postponed };
	}

	/** @template Key @param {api.Outbox<Key>} outbox @param {api.DrainOptions} options */
	async keepDraining(outbox, options = {}) {
		checkNames(options, ["intervalMs", "onError", "onRestored", ...callOptions]);
		await new Drainer(outbox, this.#transport, this.#writer, this.#workspace).keepDraining(options);
	}

	/** @param {number} sequence @param {api.CallOptions} options */
	async get(sequence, options = {}) {
		checkNames(options, callOptions);
		checkInteger(sequence, "the sequence", 0);
		if (this.#workspace === undefined) return entryOf(await this.#transport.json({ path: `/v1/entries/${sequence}` }, "hash", options));
		// A search gives the same answer for another workspace's entry as for none.
		const [entry] = await this.list({ ...options, start: sequence, stop: sequence + 1 }).toArray();
		if (!entry)
			throw errorOf({ code: "not_found", message: `the workspace "${this.#workspace}" has no entry ${sequence} that you may read` });
		return entry;
	}

	/** @param {api.ListOptions} options */
	list(options = {}) {
		return listEntries(this.#transport, queryOf(this.#scope, options, ["reverse", "limit"]), options);
	}

	/** @param {api.PageOptions} options */
	async page(options = {}) {
		return readPage(this.#transport, queryOf(this.#scope, options, ["reverse", "limit", "after"]), options);
	}

	/** @param {api.Filters & api.CallOptions} options */
	async count(options = {}) {
		return countEntries(this.#transport, queryOf(this.#scope, options, []), options);
	}

	/** @param {api.WatchOptions} options */
	async watch(options = {}) {
		const watch = new Watch(this.#transport, queryOf(this.#scope, options, ["after", "onOutage"]), options);
		await watch.start();
		return watch;
	}

	/** @param {number} sequence @param {api.CallOptions} options */
	async receipt(sequence, options = {}) {
		await this.get(sequence, options); // checks the arguments and the workspace
		return this.#transport.retry(async (send) => {
			const answer = await send({ path: `/v1/entries/${sequence}/receipt` });
			const text = await answer.text();
			if (answer.status !== 200 || !text.startsWith("c2sp.org/tlog-proof")) throw failureOf(answer, text);
			return text;
		}, options);
	}

	/** @param {api.ExtractOptions} options */
	async extract(options = {}) {
		return readExtract(this.#transport, this.#scope, options);
	}

	/** @param {api.ExtractOptions} options */
	streamExtract(options = {}) {
		return streamExtract(this.#transport, this.#scope, options);
	}

	/** @param {api.CallOptions} options @returns {Promise<string>} */
	async trust(options = {}) {
		checkNames(options, callOptions);
		return this.#transport.retry(async (send) => {
			const answer = await send({ path: "/exonode.v1.LedgerService/GetTrustPolicy", body: "{}" });
			if (answer.headers["exonode-stale"])
				throw errorOf({ code: "not_ready", reason: "node_stale", message: "its keys may be out of date" });
			return (await answer.json("policy")).policy;
		}, options);
	}

	close() {
		this.#transport.close();
	}
}
