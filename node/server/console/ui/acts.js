// Tells a view about new acts that outdate what it shows, such as the redaction of a payload on screen.

import { get, poll } from "./api.js";
import { readers } from "./entries.js";
import { hasRole, session } from "./session.js";

/** The least time between two guesses, in milliseconds. */
const guessInterval = 15_000;

/** The kinds of the acts that change how long payloads are kept. */
export const retentionActs = ["chain.hold", "chain.release", "governance.amend", "governance.supersede"];

export const chainSize = () => Number(session.status?.head?.size ?? 0);

/**
 * Passes new acts of some kinds to receive, until signal ends. It polls, since browsers allow few streams.
 * @param {string[]} kinds @param {AbortSignal} signal @param {(news: News) => unknown} receive
 */
export function followActs(kinds, signal, receive) {
	let from = chainSize();
	let guessedAt = Date.now();
	let unseen = false;

	/** @param {string} kind @param {number} to */
	async function read(kind, to) {
		if (!hasRole(...readers)) return { chain_size: to, partial: true };
		return get("/v1/entries", { kind, from, to, limit: 100, consistency: "stale" }, signal);
	}

	async function check() {
		const to = chainSize();
		const pages = to > from ? await Promise.all(kinds.map((kind) => read(kind, to))) : [];
		from = Math.min(to, ...pages.map((page) => page.chain_size)); // behind a load balancer, a node may lag
		unseen ||= pages.some((page) => page.partial);
		const acts = pages.flatMap((page) => page.entries ?? []);
		const more = pages.some((page) => page.next_page_token);
		if (acts.length > 0 || more) await receive({ acts, more, guessed: false });
		if (!unseen || Date.now() - guessedAt < guessInterval) return;
		unseen = false;
		guessedAt = Date.now();
		await receive({ acts: [], more: false, guessed: true });
	}

	poll(2000, signal, check, () => {}); // the next check covers the same entries
}

/**
 * Tells receive which payloads may have been erased, have expired or were lost, until signal ends.
 * @param {AbortSignal} signal @param {(deleted: Deleted) => unknown} receive
 */
export function followDeletions(signal, receive) {
	followActs(["chain.redact", "chain.expire", "chain.loss"], signal, ({ acts, more, guessed }) => {
		const any = guessed || more || acts.some((act) => act.kind !== "chain.redact");
		const targets = new Set(acts.map((act) => act.payload.data?.target_seq));
		return receive({ affects: (sequence) => any || targets.has(sequence), guessed });
	});
}
