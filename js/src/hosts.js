// @ts-check
// Chooses among the IP addresses of one host name. Node.js moves on only if it can't connect, and a hung node still accepts connections.

import dns from "node:dns";
import { isIP } from "node:net";

export class Host {
	/** How many addresses the name had at the last lookup. It is undefined before the first. @type {number | undefined} */
	#count;
	/** @type {string[]} The addresses that have failed, the most recent one last. */
	#failed = [];

	/** @param {import("./settings.js").Address} node */
	constructor({ target }) {
		const isName = "host" in target && !isIP(target.host);
		if (!isName) this.#count = 1;
	}

	get count() {
		return this.#count ?? 1;
	}

	get mayHaveSeveral() {
		return this.#count !== 1;
	}

	/**
	 * Makes new connections try an address last.
	 * @param {string} ip
	 */
	avoid(ip) {
		this.#failed = [...this.#failed.filter((other) => other !== ip), ip];
	}

	/** Resolves the name as Node.js does, but puts the addresses that have failed last. @type {import("node:net").LookupFunction} */
	lookup = (name, options, done) => {
		dns.lookup(name, { ...options, all: true }, (error, found) => {
			if (error) return done(error, []);
			this.#count = found.length;
			this.#failed = this.#failed.filter((ip) => found.some(({ address }) => address === ip));
			const ordered = found.toSorted((a, b) => this.#failed.indexOf(a.address) - this.#failed.indexOf(b.address));
			const [first] = ordered;
			if (first && !options.all) done(null, first.address, first.family);
			else done(null, ordered);
		});
	};
}
