// Locks a principal out. The node decides what that takes, and says what is left.

import { post, rpc } from "../api.js";
import { h, prose } from "../dom.js";
import { entryLink, sentence } from "../format.js";
import { loadKey } from "../keys.js";
import { decide } from "./inbox-decide.js";
import { exact } from "./inbox-text.js";

/**
 * Returns what is left of a principal's access.
 * @param {string} principal @param {AbortSignal} [signal] @returns {Promise<v1.LockOut>}
 */
export const previewLockOut = (principal, signal) => post("/exonode.v1.AccessService/LockOut", { principal, dryRun: true }, signal, true);

/** @param {string} principal @returns {Act} */
export const lockOut = (principal) => ({
	verb: "Lock out",
	button: "Lock out",
	title: `Lock out ${principal}`,
	effect: `This suspends ${principal}, revokes their tokens, certificates, sessions, keys and roles, and ends the pending requests for any. Each part that needs no approval ends at once. Revoked tokens and keys can't be restored. What they did stays on record.`,
	run: async () => {
		const rejected = await rejectRequests(principal);
		/** @type {v1.LockOut} */
		const result = await rpc("AccessService/LockOut", { principal }).catch((error) => {
			const hadOnlyRequests = rejected.length > 0 && error.code === "not_found";
			if (!hadOnlyRequests) throw error;
			return { lockedOut: true, summary: `${principal} is locked out` };
		});
		return { title: result.summary, report: lockOutReport({ ...result, items: [...rejected, ...(result.items ?? [])] }) };
	},
	done: "",
});

/**
 * Rejects the pending requests that would give a principal access, if this browser has a key. The lock-out vetoes or
 * reports the others.
 * @param {string} principal
 */
async function rejectRequests(principal) {
	/** @type {v1.LockOutItem[]} */
	const rejected = [];
	if (!(await loadKey().catch(() => undefined))) return rejected;
	const { items = [] } = await previewLockOut(principal);
	for (const { what, rejectable } of items.filter((item) => item.rejectable)) {
		try {
			const { request } = await rpc("GovernanceService/GetRequest", { sequence: rejectable });
			const { sequence } = await decide(request, request.digest, "reject", "locked out");
			rejected.push({ what, state: "ended", sequence });
		} catch (error) {
			console.warn(error);
		}
	}
	return rejected;
}

/**
 * Lists the parts of a principal's access, with the unfinished ones first.
 * @param {v1.LockOut} result
 */
export function lockOutReport({ items = [], notes = [] }) {
	/** @param {string} state @param {string} title */
	const group = (state, title) => {
		const matching = items.filter((item) => item.state === state);
		return matching.length > 0 && [h("h4", { class: state === "open" && "alarm" }, title), h("ul", null, matching.map(line))];
	};
	return h(
		"div",
		{ class: "lock-out" },
		group("open", "Still open"),
		group("waiting", "Waiting for approval"),
		group("ended", "Ended"),
		notes.map((note) => h("p", null, prose(note))),
	);
}

/** @param {v1.LockOutItem} item */
const line = ({ what, sequence, request, why }) =>
	h(
		"li",
		null,
		exact(what),
		sequence && h("small", null, "entry ", entryLink(sequence)),
		request && h("small", null, h("a", { href: `#inbox/${request}` }, `request ${request}`)),
		why && h("p", null, prose(sentence(why, false))),
	);
