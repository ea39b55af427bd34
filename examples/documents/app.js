// @ts-check
// What users can do, and what is recorded about it. The user, and so the customer, always comes from the session.

import { randomUUID } from "node:crypto";
import { prepare, workspaceOf } from "./ledger.js";

/**
 * @typedef {{id: string, name: string, customer: string, company: string}} User
 * @typedef {Record<string, unknown>} Input  A request's query or body.
 * @typedef {import("./store.js").Data} Data
 */

/** @type {User[]} The IDs of the first two customers differ only in case. */
export const users = [
	{ id: "usr_7Hq2Lm", name: "Maria Keller", customer: "org_2NxAbC9", company: "Acme" },
	{ id: "usr_4Tz8Wd", name: "Tom Okafor", customer: "org_2NxAbC9", company: "Acme" },
	{ id: "usr_9Rk3Vb", name: "Priya Nair", customer: "org_2nXaBc9", company: "Globex" },
	{ id: "usr_2Fy6Pc", name: "Jonas Berg", customer: "org_8KdUw41", company: "Initech" },
];

/** An error whose message is meant for the user. */
export class Refusal extends Error {
	/** @param {number} status @param {string} message */
	constructor(status, message) {
		super(message);
		this.status = status;
	}
}

/**
 * Puts an event into the outbox. Names and titles go only into its payload, which can be erased.
 * @param {Data} data @param {User} user @param {string} kind @param {string} subject @param {object} payload
 */
function record(data, user, kind, subject, payload) {
	const event = prepare({ workspace: workspaceOf(user.customer), source: "documents", kind, actor: user.id, subject, data: payload });
	data.outbox.push({ customer: user.customer, event });
}

/**
 * Returns the items that belong to a user's customer.
 * @template {{customer: string}} T
 * @param {T[]} items @param {User} user
 */
const own = (items, user) => items.filter((item) => item.customer === user.customer);

/** @template {{id: string}} T @param {T[]} items @param {unknown} id */
export function find(items, id) {
	const item = items.find((item) => item.id === id);
	if (!item) throw new Refusal(404, "There is no such document or user.");
	return item;
}

/** @param {Input} input @param {string} name @param {number} limit */
function text(input, name, limit) {
	const value = input[name];
	if (typeof value === "string" && value.trim() && value.length <= limit) return value;
	throw new Refusal(400, `The ${name} must have 1 to ${limit} characters.`);
}

export class App {
	#store;
	#ledger;

	/** @param {import("./store.js").Store} store @param {import("./ledger.js").Ledger} ledger */
	constructor(store, ledger) {
		this.#store = store;
		this.#ledger = ledger;
	}

	/** @param {User} user @param {string | undefined} address */
	signIn(user, address) {
		this.#store.transaction((data) => record(data, user, "session.create", `user/${user.id}`, { name: user.name, address }));
	}

	/** @param {User} user */
	overview(user) {
		const documents = own(this.#store.data.documents, user).map(({ id, title, assignee }) => ({ id, title, assignee }));
		return { user, colleagues: own(users, user), documents };
	}

	/** @param {User} user @param {Input} input */
	create(user, input) {
		const id = `doc_${randomUUID()}`, title = text(input, "title", 200);
		const document = { id, customer: user.customer, title, text: "", assignee: user.id };
		this.#store.transaction((data) => {
			data.documents.push(document);
			record(data, user, "document.create", `document/${id}`, { title });
		});
		return document;
	}

	/** @param {User} user @param {Input} input */
	view(user, input) {
		return this.#touch(user, input.id, "document.view", {});
	}

	/** @param {User} user @param {Input} input */
	edit(user, input) {
		return this.#touch(user, input.id, "document.edit", { text: text(input, "text", 10_000) });
	}

	/** @param {User} user @param {Input} input */
	assign(user, input) {
		// The payload names another person. With their ID beside the name, an erasure can find it.
		const { id, name } = find(own(users, user), input.assignee);
		return this.#touch(user, input.id, "document.assign", { assignee: id }, { assignee: { id, name } });
	}

	/**
	 * Changes a document and records that, in one transaction.
	 * @param {User} user @param {unknown} id @param {string} kind @param {{text?: string, assignee?: string}} change
	 */
	#touch(user, id, kind, change, payload = {}) {
		this.#store.transaction((data) => {
			const document = Object.assign(find(own(data.documents, user), id), change);
			record(data, user, kind, `document/${document.id}`, { title: document.title, ...payload });
		});
		return find(this.#store.data.documents, id);
	}

	/**
	 * Returns a page of the customer's log, newest first. The application's token can read every customer's entries,
	 * so this passes on only the parameters that it knows.
	 * @param {User} user @param {Input} input
	 */
	async log(user, input) {
		/** @type {Record<string, string>} */
		const parameters = { reverse: "true", limit: "20" };
		if (input.user) parameters.actor = text(input, "user", 100);
		if (input.document) parameters.subject = `document/${text(input, "document", 100)}`;
		if (input.page) parameters.page_token = text(input, "page", 1000);
		const waiting = own(this.#store.data.outbox, user).length; // before the read, so that no event is in neither
		const page = await this.#ledger.entries(workspaceOf(user.customer), parameters);
		const entries = page.entries.map(({ sequence, time, kind, actor, payload, extra }) => ({
			sequence, kind, actor, time: extra.client_time ?? time, data: payload.data,
			absent: payload.lost ? "Details lost" : payload.expired ? "Details expired" : payload.redacted ? "Details erased" : "",
		}));
		return { entries, next: page.next_page_token, waiting };
	}

	/** @param {User} user @param {Input} input */
	extract(user, input) {
		// With the size of the customer's previous extract, the new one also proves that the log has only grown.
		return this.#ledger.extract(workspaceOf(user.customer), input.size ? { previous_size: text(input, "size", 20) } : {});
	}
}
