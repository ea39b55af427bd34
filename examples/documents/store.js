// @ts-check
// The application's database, which is one JSON file. It has an outbox: each change is saved together with its event,
// and the event stays until the cluster has it. In your application, the outbox is a table beside your other tables.

import { closeSync, existsSync, fsyncSync, openSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { LedgerError } from "./ledger.js";

/**
 * @typedef {{id: string, customer: string, title: string, text: string, assignee: string}} Document
 * @typedef {{documents: Document[], outbox: {customer: string, event: string}[]}} Data
 */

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
	 * Delivers the outbox for as long as the process runs. It never drops an event.
	 * @param {import("./ledger.js").Ledger} ledger
	 */
	async deliver(ledger) {
		for (;;) {
			let pause = 100;
			for (const { event } of this.data.outbox) {
				try {
					await ledger.record(event);
					// After a crash here, the event is sent again, and the cluster recognises its ID.
					this.transaction((data) => (data.outbox = data.outbox.filter((row) => row.event !== event)));
				} catch (error) {
					console.error(`an event stays in the outbox: ${error}`);
					pause = 5000;
					// A refused event, such as one of an unregistered kind, doesn't hold up the others.
					if (error instanceof LedgerError && error.retryable) break;
				}
			}
			await sleep(pause);
		}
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
