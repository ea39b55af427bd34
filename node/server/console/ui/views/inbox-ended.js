// Tells requesters what has become of their requests: in the Inbox, and in the place where they have asked.

import { local, rpc } from "../api.js";
import { h, patch } from "../dom.js";
import { ago, entryLink, sentence, time } from "../format.js";
import { session } from "../session.js";
import { failure, state } from "../states.js";
import { titleOf } from "../wording.js";
import { docket, isMe, updates } from "./inbox-docket.js";
import { row } from "./inbox-parts.js";
import { exact } from "./inbox-text.js";

/** A request can begin and end between two looks at the pending ones. So the list is also read after this many milliseconds. */
const readEvery = 15_000;

/**
 * Returns the function that draws the list of the caller's ended requests.
 * @param {AbortSignal} signal @param {() => void} changed
 */
export function endedRequests(signal, changed) {
	/** @type {v1.Description[]} */
	let ended = [];
	/** @type {unknown} */
	let problem;
	/** The caller's pending requests and the chain's size at the last read, and its time. */
	let last = { pending: "unknown", size: "", at: 0 };

	async function reload() {
		const pending = String(docket.requests.filter((r) => isMe(r.actor)).map((r) => r.sequence));
		const size = String(session.status?.head?.size);
		const due = (size !== last.size || problem) && Date.now() - last.at > readEvery;
		if (pending === last.pending && !due) return;
		const turn = (last = { pending, size, at: Date.now() });
		try {
			const answer = await rpc("GovernanceService/ListRequests", { ownEnded: true, ...local }, signal);
			if (turn !== last) return;
			[ended, problem] = [answer.ended ?? [], undefined];
		} catch (error) {
			problem = error;
		}
		if (!signal.aborted) changed();
	}
	updates.addEventListener("change", reload, { signal });

	/** @param {string} chosen */
	return (chosen) =>
		h(
			"div",
			{ class: "ended", hidden: ended.length === 0 && !problem },
			h("h2", null, "Your ended requests"),
			h(
				"ul",
				null,
				ended.map(({ request: r, ending, eventSequence }) =>
					row(
						`#inbox/${r.sequence}`,
						r.sequence === chosen,
						titleOf(r),
						eventSequence ? "It was approved." : exact(sentence(`it ${ending}`)),
						`asked ${ago(r.openedUnixNano)}`,
					),
				),
			),
			Boolean(problem) && failure(problem, "This list is not up to date"),
		);
}

/**
 * Returns an element that says that a request waits. While it is on the page, it follows the request to its end.
 * @param {number | undefined} request @param {Child[]} waiting
 */
export function followRequest(request, ...waiting) {
	const sequence = String(request);
	const element = h("div", { "data-key": `request ${sequence}` }, ...waiting);
	const link = () => h("a", { href: `#inbox/${sequence}` }, `Request ${sequence}`);
	const stop = () => updates.removeEventListener("change", update);

	async function update() {
		if (!element.isConnected) return element.closest("[data-token]") || stop(); // a form with a new token returns to the page
		const pending = docket.requests.find((r) => r.sequence === sequence);
		if (pending?.state === "waiting") {
			const when = time(pending.commitsUnixNano ?? "0");
			patch(element, state("Approved", h("p", null, link(), " takes effect after ", when, ", unless it is rejected or vetoed.")));
		} else if (pending?.state === "stayed") {
			patch(element, state("Blocked", h("p", null, link(), " can't take effect until another request about it is decided.")));
		}
		if (pending) return;
		/** @type {v1.Description | undefined} */
		const d = await rpc("GovernanceService/DescribeRequest", { sequence, ...local }).catch(() => undefined); // the next update asks again
		if (!d?.ending) return;
		stop();
		const how = d.eventSequence
			? ["was approved. Entry ", entryLink(d.eventSequence), " records the change."]
			: exact(sentence(d.ending, false));
		patch(element, state(d.eventSequence ? "This has taken effect" : "This has not taken effect", h("p", null, link(), " ", how)));
	}
	updates.addEventListener("change", update);
	return element;
}
