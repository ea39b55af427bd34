// The Inbox lists what waits for a decision, beside the chosen item: #inbox/REQUEST, #inbox/review/SEQUENCE or
// #inbox/permit/SEQUENCE.

import { h, patch } from "../dom.js";
import { ago, date, duration, number, plural } from "../format.js";
import { askForToken, session, tokenless } from "../session.js";
import { stayBox } from "../signin.js";
import { failure, loading, narrowed, state } from "../states.js";
import { summaryOf, titleOf } from "../wording.js";
import { docket, isMe, listedRequests, mayClose, refresh, updates } from "./inbox-docket.js";
import { endedRequests } from "./inbox-ended.js";
import { showPermit, showReview } from "./inbox-followup.js";
import { heading, panes, row } from "./inbox-parts.js";
import { showRequest } from "./inbox-request.js";

/** Lists show this many rows, oldest first. */
const most = 200;

/** @type {Show} */
export function show(root, route, signal) {
	if (!session.status) {
		return root.append(
			state("Your inbox is closed", "You have no role, or you are suspended. An operator grants roles, and a judge lifts suspensions."),
		);
	}
	const { list, pane } = panes(root, "Inbox");
	const stay = stayBox(true);
	const ended = endedRequests(signal, draw);
	let chosen = "";
	let end = new AbortController();
	/**
	 * Brings the pane up to date.
	 * @type {() => void}
	 */
	let update = summarise;

	function summarise() {
		const { length } = docket.requests;
		const others = length
			? `${plural(length, "request waits", "requests wait")} for others${docket.partial ? ", as far as you may see" : ""}.`
			: "Requests appear here when the policy requires approval of an event.";
		if (length && tokenless())
			patch(
				pane,
				heading("Sign in to approve", others),
				h("p", null, h("button", { type: "button", class: "main", onclick: askForToken }, "Sign in")),
			);
		else patch(pane, docket.loaded ? heading("Nothing waits for you", others) : loading());
	}

	/** @param {string} item */
	function choose(item) {
		if (item === chosen) return;
		chosen = item;
		end.abort();
		end = new AbortController();
		pane.replaceChildren();
		pane.scrollTop = root.scrollTop = 0;
		const [, type, sequence] = /^(?:(review|permit)\/)?(\d{1,18})$/.exec(item) ?? [];
		if (sequence) update = (type === "review" ? showReview : type ? showPermit : showRequest)(pane, String(BigInt(sequence)), end.signal);
		else
			update = item
				? () => patch(pane, state("There is no such request", "A request's address ends with its number, such as #inbox/42."))
				: summarise;
	}

	function draw() {
		const rows = entries();
		// The choice stays when the item ends, so that no other request moves under the buttons.
		if (!chosen && pane.offsetParent) choose(rows.find((r) => r.mine)?.item ?? "");
		/** @param {string} title @param {InboxRow[]} items @param {string} none */
		const group = (title, items, none) =>
			h(
				"div",
				null,
				h("h2", null, title),
				h(
					"ul",
					null,
					items.slice(0, most).map((r) => row(`#inbox/${r.item}`, r.item === chosen, r.title, r.by, r.due, r.summary)),
				),
				h("p", { class: "none" }, items.length > most ? `${number(items.length - most)} more will follow.` : !items.length && none),
			);
		patch(
			list,
			docket.loaded && [
				docket.partial && narrowed("Items"),
				group(
					"For you",
					rows.filter((r) => r.mine),
					tokenless() ? "Sign in to see your requests." : "Nothing waits for you.",
				),
				group(
					"For others",
					rows.filter((r) => !r.mine),
					docket.partial ? "Nothing that you may see." : "Nothing waits for others.",
				),
				h(
					"div",
					{ class: docket.permits.length === 0 && "of-approvals" },
					group(
						"Permits without an outcome",
						docket.permits.map(permitRow),
						docket.partial ? "None that you may see." : "Every permitted operation has reported.",
					),
				),
				ended(chosen),
			],
			Boolean(docket.error) && failure(docket.error, "The inbox didn't load"),
			docket.loaded && stay,
		);
		update();
	}

	/** @param {Route} to */
	function navigate(to) {
		root.classList.toggle("has-item", Boolean(to.item));
		choose(to.item);
		draw();
	}

	updates.addEventListener("change", draw, { signal });
	signal.addEventListener("abort", () => end.abort());
	navigate(route);
	refresh();
	return navigate;
}

/** @param {string} deadline */
const left = (deadline) => `${duration(date(deadline).getTime() - Date.now())} left`;

/** @param {string} name */
const who = (name) => (isMe(name) ? "You" : name);

const overdue = () => h("span", { class: "alarm" }, "overdue");

const states = { waiting: "approved", ready: "approved", stayed: "blocked", over: "ending" };

/** @param {v1.Request} r */
function requestDue(r) {
	if (r.stuck) return h("span", { class: "alarm" }, "can't be approved");
	return r.state && r.state !== "open" ? states[r.state] : left(r.expiresUnixNano);
}

/**
 * Returns the requests and reviews.
 * @returns {InboxRow[]}
 */
function entries() {
	return [
		...listedRequests().map((r) => ({
			item: r.sequence,
			title: titleOf(r),
			summary: summaryOf(r),
			mine: r.awaitsCaller,
			by: `${who(r.actor)} asked ${ago(r.openedUnixNano)}`,
			due: requestDue(r),
		})),
		...docket.reviews.map((r) => ({
			item: `review/${r.sequence}`,
			title: `Review: ${r.operation}`,
			mine: mayClose(r),
			by: `${who(r.principal)} skipped approval`,
			due: r.overdue ? overdue() : left(r.deadlineUnixNano),
		})),
	];
}

/** @param {v1.Permit} p @returns {InboxRow} */
function permitRow(p) {
	return {
		item: `permit/${p.sequence}`,
		title: p.subject ? `${p.kind}: ${p.subject}` : p.kind,
		by: `Given to ${p.principal}`,
		due: p.dangling ? overdue() : left(p.expiresUnixNano),
	};
}
