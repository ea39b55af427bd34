// Keeps the lists of what waits up to date, whichever view is open, and shows their count in the navigation.

import { local, poll, rpc } from "../api.js";
import { setCount } from "../frame.js";
import { governsAs, session } from "../session.js";

/** The roles that may read workspace system. */
export const governing = ["auditor", "approver", "operator", "legislator", "judge"];

export const docket = {
	loaded: false,
	/** Whether the caller may see only some of what waits. */
	partial: false,
	/** @type {v1.Request[]} */
	requests: [],
	/** @type {v1.Review[]} */
	reviews: [],
	/** @type {v1.Permit[]} */
	permits: [],
	/**
	 * Why the last refresh failed.
	 * @type {unknown}
	 */
	error: null,
};

/** Dispatches "change" after each refresh. */
export const updates = new EventTarget();

/**
 * Reports whether the caller is a principal.
 * @param {string} name
 */
export const isMe = (name) => name === session.me?.principal.name;

/** @param {v1.Review} review */
export const mayClose = (review) => governsAs("judge") && (Boolean(session.me?.open) || !isMe(review.principal));

/** Returns the pending requests that would change the policy. */
export const amendments = () =>
	docket.requests.filter((r) => r.workspace === "system" && /^governance\.(amend|supersede)$/.test(r.kind) && r.state !== "over");

/**
 * Returns the other pending changes of the policy, if a request is one. The first that takes effect ends the others.
 * @param {v1.Request} request
 */
export function rivalsOf({ sequence }) {
	const all = amendments();
	return all.some((r) => r.sequence === sequence) ? all.filter((r) => r.sequence !== sequence) : [];
}

/** Returns the pending requests, without those that the caller decides as a part of another. */
export const listedRequests = () =>
	docket.requests.filter((r) => !docket.requests.some((whole) => whole.awaitsCaller && whole.includes?.includes(r.sequence)));

let started = 0;

export async function refresh() {
	if (!session.status) return; // the node would refuse the calls, and record that
	const turn = ++started;
	try {
		const lists = await Promise.all(["Requests", "Reviews", "Permits"].map((name) => rpc(`GovernanceService/List${name}`, local)));
		if (turn !== started) return; // a newer answer follows
		Object.assign(docket, { loaded: true, partial: false, requests: [], reviews: [], permits: [], error: null }, ...lists);
	} catch (error) {
		docket.error = error;
	}
	setCount("inbox", listedRequests().filter((r) => r.awaitsCaller).length + docket.reviews.filter(mayClose).length, "waiting for you");
	updates.dispatchEvent(new Event("change"));
}

poll(2000, new AbortController().signal, refresh, console.error);
