// One row of the Events view. The entry of a request or a call doesn't say what became of it, so rows on screen ask
// the node.

import { h, icon, visible } from "../dom.js";
import { about, actorOf, concerns, happened, summary } from "../entries.js";
import { number, time } from "../format.js";
import { nodeName, session } from "../session.js";
import { pivot } from "./events-filter.js";
import { inquiry, verdicts } from "./events-outcome.js";
import { clockOf } from "./events-period.js";
import { docket, updates } from "./inbox-docket.js";

/**
 * @typedef {import("../entries.js").Entry} Entry
 * @typedef {import("./events-outcome.js").Outcome} Outcome
 */

/**
 * What an entry is for the event that it tells about.
 * @type {Record<string, string>}
 */
const roles = {
	"governance.escalate": "request", "governance.deny": "denial", "governance.call": "call", "governance.permit": "permit", "governance.warn": "permit",
	"governance.approve": "approval", "governance.reject": "rejection", "governance.veto": "veto", "governance.withdraw": "withdrawal",
	"governance.expire": "expiry", "governance.start": "start", "governance.forgo": "unused permit",
};

/** @param {Entry} e @param {string} text  The summary of its payload. @param {URLSearchParams} search @param {Outcome} outcome */
function cells(e, text, search, outcome = {}) {
	const own = concerns(e);
	const { kind, subject } = (own.kind === e.kind && e.workspace === "system" && e.kind in roles && outcome.event) || { kind: own.kind, subject: about(e) };
	const [sign, words = "", routine] = outcome.says ?? verdicts[e.verdict?.decision ?? ""] ?? [];
	const role = kind !== e.kind ? roles[e.kind] : e.verdict?.permit && "outcome";
	const cell = (/** @type {string} */ name, /** @type {import("../dom.js").Child} */ content, title = "") => h("td", { class: name, role: "cell", title: title || null }, content);
	const link = (/** @type {string} */ field, /** @type {string} */ value) => value && pivot(search, field, value, { tabindex: -1 });
	const actor = actorOf(e);
	return [
		cell("kind", [h("code", null, kind), role && h("small", null, ` ${role}`)], e.kind),
		cell("subject", subject === e.subject ? link("subject", subject) : visible(subject)),
		cell("summary", visible(outcome.summary || text).replace(/\s+/g, " ")), cell("workspace", e.workspace),
		cell("actor", link("actor", actor), actor && `${e.principal} claims this actor. The cluster checked only ${e.principal}.`),
		cell("by", visible(e.principal.replace(/^node:(.*)/, (_, id) => `node ${nodeName(id)}`))),
		cell(`verdict ${routine ? "permit" : ""}`, sign && [icon(sign), visible(words)]),
	];
}

/**
 * Returns the functions that make and drop the rows of a list.
 * @param {HTMLElement} scroller @param {URLSearchParams} search @param {AbortSignal} signal
 */
export function rows(scroller, search, signal) {
	const query = String(search) && `?${search}`;
	/**
	 * The rows whose outcome may still change. asked is the value of news at the last inquiry.
	 * @type {Map<Element, {ask: NonNullable<ReturnType<typeof inquiry>>, show: (outcome: Outcome) => void, request?: string, seen?: boolean, busy?: boolean, asked?: string}>}
	 */
	const open = new Map();
	const screen = new IntersectionObserver((changes) => {
		for (const { target, isIntersecting } of changes) Object.assign(open.get(target) ?? {}, { seen: isIntersecting });
		refresh();
	}, { root: scroller });

	/** @param {Element} tr */
	function drop(tr) {
		open.delete(tr);
		screen.unobserve(tr);
	}

	/**
	 * An inquiry reads the event. So a row waits until its request changes in the inbox, or else until the chain grows.
	 * @param {string | undefined} request
	 */
	const news = (request) => JSON.stringify(docket.requests.find((r) => r.sequence === request) ?? [session.status?.head?.size, docket.permits.filter((p) => p.dangling).length]);

	function refresh() {
		for (const [tr, row] of open) {
			const now = news(row.request);
			if (!row.seen || row.busy || now === row.asked) continue;
			row.busy = true;
			row.ask(signal).then((outcome) => {
				[row.asked, row.request] = [now, outcome.request];
				row.show(outcome);
				if (!outcome.pending) drop(tr);
			}, (error) => error.status < 500 && drop(tr)).finally(() => (row.busy = false));
		}
	}

	updates.addEventListener("change", refresh, { signal });
	signal.addEventListener("abort", () => screen.disconnect());
	return {
		drop,
		/** @param {string} json  An entry. */
		make(json) {
			/** @type {Entry} */
			const e = JSON.parse(json);
			const [text, ask] = [summary(e, json), inquiry(e)];
			const tr = h("tr", { role: "row", "data-sequence": e.sequence },
				h("td", { class: "num sequence", role: "cell" }, h("a", { href: `#events/${e.sequence}${query}`, tabindex: -1 }, number(e.sequence))),
				h("td", { class: "time", role: "cell" }, time(clockOf(search) === "event" ? happened(e) : e.time)), cells(e, text, search));
			if (ask) {
				open.set(tr, { ask, show: (outcome) => cells(e, text, search, outcome).forEach((td, i) => tr.children[i + 2].replaceWith(td)) });
				screen.observe(tr);
			}
			return tr;
		},
	};
}
