// @ts-check
// What users can do, and what is recorded about it. The user, and so the customer, always comes from the session.

import { randomUUID } from "node:crypto";
import { workspaceOf } from "exonode";

/**
 * @typedef {{id: string, name: string, customer: string, company: string}} User
 * @typedef {Record<string, unknown>} Input  A request's query or body.
 * @typedef {import("./store.js").Data} Data
 * @typedef {{title: string, assignee?: {id: string, name: string}}} About
 * @typedef {`document.${"create" | "view" | "edit" | "assign"}`} DocumentKind
 * @typedef {Record<DocumentKind, About> & {"session.create": {name: string, address?: string}}} Kinds
 * @typedef {import("exonode").Client<Kinds>} Ledger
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

/** @param {import("exonode").Entry<Kinds>} entry */
function detailsOf({ kind, data }) {
	if (kind === "session.create") return data?.address ? `From ${data.address}` : "";
	return data?.assignee ? `${data.title}, to ${data.assignee.name}` : data?.title ?? "";
}

export class App {
	#store;
	#ledger;

	/** @param {import("./store.js").Store} store @param {Ledger} ledger */
	constructor(store, ledger) {
		this.#store = store;
		this.#ledger = ledger;
	}

	/**
	 * Returns a client that reaches only the user's customer. The application's token can read every customer's entries.
	 * @param {User} user
	 */
	#logOf(user) {
		return this.#ledger.forWorkspace(workspaceOf(user.customer));
	}

	/**
	 * Puts an event into the outbox.
	 * @template {keyof Kinds} Kind
	 * @param {Data} data @param {User} user @param {Kind} kind @param {string} subject @param {Kinds[Kind]} payload
	 */
	#record(data, user, kind, subject, payload) {
		const event = this.#logOf(user).prepare(kind, payload, { actor: user.id, subject });
		data.outbox.push({ customer: user.customer, event });
	}

	/** @param {User} user @param {string | undefined} address */
	signIn(user, address) {
		this.#store.transaction((data) => this.#record(data, user, "session.create", `user/${user.id}`, { name: user.name, address }));
	}

	/** @param {User} user */
	overview(user) {
		const documents = own(this.#store.data.documents, user).map(({ id, title, assignee }) => ({ id, title, assignee }));
		return { user, workspace: workspaceOf(user.customer), colleagues: own(users, user), documents };
	}

	/** @param {User} user @param {Input} input */
	create(user, input) {
		const id = `doc_${randomUUID()}`, title = text(input, "title", 200);
		const document = { id, customer: user.customer, title, text: "", assignee: user.id };
		this.#store.transaction((data) => {
			data.documents.push(document);
			this.#record(data, user, "document.create", `document/${id}`, { title });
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
	 * @param {User} user @param {unknown} id @param {DocumentKind} kind @param {{text?: string, assignee?: string}} change
	 */
	#touch(user, id, kind, change, payload = {}) {
		this.#store.transaction((data) => {
			const document = Object.assign(find(own(data.documents, user), id), change);
			this.#record(data, user, kind, `document/${document.id}`, { title: document.title, ...payload });
		});
		return find(this.#store.data.documents, id);
	}

	/**
	 * Returns a page of the customer's log, newest first.
	 * @param {User} user @param {Input} input
	 */
	async log(user, input) {
		const waiting = own(this.#store.data.outbox, user).length; // before the read, so that no event is in neither
		const page = await this.#logOf(user).page({
			actor: input.user ? text(input, "user", 100) : undefined,
			subject: input.document ? `document/${text(input, "document", 100)}` : undefined,
			after: input.page ? text(input, "page", 1000) : undefined,
			reverse: true,
			limit: 20,
		});
		const entries = page.entries.map((entry) => ({
			sequence: entry.sequence, kind: entry.kind, actor: entry.actor, time: entry.occurred, details: detailsOf(entry),
			absent: entry.lost ? "Details lost" : entry.expired ? "Details expired" : entry.redacted ? "Details erased" : "",
		}));
		return { entries, next: page.next, waiting };
	}

	/** @param {User} user @param {Input} input */
	async extract(user, input) {
		// With the size of the customer's previous extract, the new one also proves that the log has only grown.
		if (input.size && !/^[1-9]\d{0,14}$/.test(String(input.size))) throw new Refusal(400, "The size must be a number.");
		const previous = input.size ? Number(input.size) : undefined;
		const extract = await this.#logOf(user).extract({ previous });
		return new Blob([extract], { type: "application/x-ndjson" });
	}
}
