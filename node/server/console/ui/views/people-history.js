// Lists the roles and tokens that a principal has had. The cluster forgets them when they end, but the chain has them.

import { h } from "../dom.js";
import { pages } from "../entries.js";
import { duration, entryLink, time } from "../format.js";
import { failure } from "../states.js";
import { exact } from "./inbox-text.js";

/** How many of the newest entries of each kind are listed. */
const most = 20;

/**
 * Starts to read a principal's history. Its result changes before it calls changed.
 * @param {string} name  A valid name. @param {AbortSignal} signal @param {() => void} changed
 */
export function readHistory(name, signal, changed) {
	/** @type {{empty: boolean, content: () => Child}} */
	const history = { empty: true, content: () => null };
	const where = `data.principal == "${name}"`;
	const searches = [
		{ kind: "auth.grant", where },
		{ kind: "auth.revoke", where },
		{ kind: "auth.token.issue", subject: `token ${name}` },
	];
	Promise.all(searches.map((filter) => newest(filter, signal)))
		.then((lists) => {
			const entries = lists.flat().sort((a, b) => b.sequence - a.sequence);
			history.empty = entries.length === 0;
			history.content = () => h("ol", { class: "steps" }, entries.map(step));
		})
		.catch((error) => Object.assign(history, { empty: false, content: () => failure(error, "The history didn't load") }))
		.then(() => signal.aborted || changed());
	return history;
}

/** @param {Query} filter @param {AbortSignal} signal */
async function newest(filter, signal) {
	/** @type {Entry[]} */
	const entries = [];
	for await (const { texts } of pages({ workspace: "system", ...filter, reverse: true, limit: most }, signal)) {
		entries.push(...texts.map((text) => JSON.parse(text)));
		if (entries.length >= most) break;
	}
	return entries;
}

/** @param {Entry} e */
function step({ sequence, time: at, principal, kind, payload: { data } }) {
	const role = `the role ${data.role}${data.scope ? ` (${data.scope})` : ""}`;
	const what = { "auth.grant": `granted ${role}`, "auth.revoke": `revoked ${role}` }[kind] ?? `issued token ${data.token_id}`;
	const period = data.ttl_secs ? ` for ${duration(data.ttl_secs * 1000)}` : "";
	return h(
		"li",
		null,
		time(at),
		h("span", null, exact(`${principal} ${what}${period}`), " ", h("small", null, "entry ", entryLink(sequence))),
	);
}
