// @ts-check
// The application's database, which is one JSON file. It has an outbox: each change is saved together with its event,
// and the event stays until the cluster has it. In your application, the outbox is a table beside your other tables.

import { closeSync, existsSync, fsyncSync, openSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";

/**
 * @typedef {{id: string, customer: string, title: string, text: string, assignee: string}} Document
 * @typedef {{documents: Document[], outbox: {customer: string, event: string, retryAt?: number}[]}} Data
 */

/** Its last three methods are the interface Outbox. A row's key is its event's text. */
export class Store {
	#file;

	/** @param {string} file */
	constructor(file) {
		this.#file = file;
		/** @type {Data} Change it only in a transaction. */
		this.data = existsSync(file) ? JSON.parse(readFileSync(file, "utf8")) : { documents: [], outbox: [] };
	}

	/**
	 * Saves all of a function's changes, or none if it throws or the process dies.
	 * @param {(data: Data) => void} change
	 */
	transaction(change) {
		const next = structuredClone(this.data), temporary = `${this.#file}.new`;
		change(next);
		writeFileSync(temporary, JSON.stringify(next), { mode: 0o600 });
		sync(temporary);
		renameSync(temporary, this.#file);
		this.data = next;
		sync(dirname(this.#file));
	}

	/**
	 * Customers take turns, so that one's import doesn't hold up the others.
	 * @param {number} limit @param {readonly string[]} except  The workspaces that exceed their rate.
	 */
	async due(limit, except = []) {
		const turns = new Map();
		const rows = [];
		for (const { event, retryAt = 0 } of this.data.outbox) {
			const { workspace } = JSON.parse(event);
			if (retryAt > Date.now() || except.includes(workspace)) continue;
			const turn = (turns.get(workspace) ?? 0) + 1;
			turns.set(workspace, turn);
			rows.push({ event, turn });
		}
		rows.sort((a, b) => a.turn - b.turn);
		return rows.slice(0, limit).map(({ event }) => ({ key: event, event }));
	}

	/** @param {string[]} keys */
	async remove(keys) {
		this.transaction((data) => {
			data.outbox = data.outbox.filter((row) => !keys.includes(row.event));
		});
	}

	/** @param {string} key */
	async postpone(key) {
		this.transaction((data) => {
			const row = data.outbox.find((row) => row.event === key);
			if (row) row.retryAt = Date.now() + 5000;
		});
	}
}

/** @param {string} path */
function sync(path) {
	const file = openSync(path, "r");
	try {
		fsyncSync(file);
	} finally {
		closeSync(file);
	}
}
