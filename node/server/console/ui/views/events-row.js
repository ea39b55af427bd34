// One row of the Events view. The entry of a request or a call doesn't say what became of it, so rows on screen ask
// the node.

import { h, icon, patch, visible } from "../dom.js";
import { about, actorOf, concerns, deletable, happened, roleWords } from "../entries.js";
import { number, time } from "../format.js";
import { cut } from "../outline.js";
import { nodeName, session } from "../session.js";
import { columnsOf, payloadFields } from "./events-columns.js";
import { deletedRows } from "./events-deleted.js";
import { pivot } from "./events-filter.js";
import { firstMatch, fromMatch, marked, patternsOf } from "./events-marks.js";
import { inquiry, notable, verdicts } from "./events-outcome.js";
import { clockOf } from "./events-period.js";
import { summary } from "./events-summary.js";
import { docket, updates } from "./inbox-docket.js";

/** The most characters in the cell of a chosen field. */
const maxCell = 500;

/**
 * @param {Entry} e @param {string} text  The summary of its payload. @param {Map<string, string>} fields  Those of its payload.
 * @param {URLSearchParams} search @param {RegExp[]} patterns  What to highlight. @param {Outcome} outcome
 */
function cells(e, text, fields, search, patterns, outcome = {}) {
	const own = concerns(e);
	const { kind, subject } = (own.kind === e.kind && e.workspace === "system" && e.kind in roleWords && outcome.event) || {
		kind: own.kind,
		subject: about(e),
	};
	const [sign, words = "", routine] = outcome.says ?? verdicts[e.verdict?.decision ?? ""] ?? [];
	const role = kind !== e.kind ? roleWords[e.kind] : e.verdict?.permit && "outcome";
	const cell = (/** @type {string} */ name, /** @type {Child} */ content, title = "") =>
		h("td", { class: name, role: "cell", title: title || null }, content);
	/** @param {string} field @param {string} value */
	function link(field, value) {
		if (!value) return "";
		const element = pivot(search, field, value, { tabindex: -1 });
		patch(element, marked(value, patterns));
		return element;
	}
	const line = outcome.summary && firstMatch(text, patterns) < 0 ? fromMatch(outcome.summary, patterns) : text;
	const actor = actorOf(e);
	const columns = columnsOf(search);
	const gone = e.payload.redacted || e.payload.lost;
	/** @param {string} path */
	function column(path) {
		const value = gone ? text : cut(fields.get(path) ?? "", maxCell);
		return h("td", { class: "chosen", role: "cell", "data-label": visible(path) }, value && marked(value, patterns));
	}
	return [
		cell("kind", [h("code", null, kind), role && h("small", null, ` ${role}`)], e.kind),
		cell("subject", subject === e.subject ? link("subject", subject) : marked(subject, patterns)),
		...(columns.length > 0 ? columns.map(column) : [cell("summary", marked(line, patterns))]),
		cell("workspace", e.workspace),
		cell("actor", link("actor", actor), actor && `${e.principal} claims this actor. The cluster checked only ${e.principal}.`),
		cell("by", visible(e.principal.replace(/^node:(.*)/, (_, id) => `node ${nodeName(id)}`))),
		cell(`verdict of-approvals ${routine ? "permit" : ""}`, sign && [icon(sign), visible(words)]),
	];
}

/**
 * Returns the functions that make and drop the rows of a list.
 * @param {HTMLElement} scroller @param {URLSearchParams} search @param {AbortSignal} signal
 */
export function rows(scroller, search, signal) {
	const query = String(search) && `?${search}`;
	const patterns = patternsOf(search);
	const timeOf = (/** @type {Entry} */ e) => (clockOf(search) === "event" ? happened(e) : e.time);
	/**
	 * The rows whose outcome may still change. asked is the value of news at the last inquiry.
	 * @type {Map<Element, {ask: NonNullable<ReturnType<typeof inquiry>>, show: (outcome: Outcome) => void, request?: string, seen?: boolean, busy?: boolean, asked?: string}>}
	 */
	const open = new Map();
	/** @type {WeakMap<Element, Map<string, string>>} */
	const fieldsOf = new WeakMap();
	const screen = new IntersectionObserver(
		(changes) => {
			for (const { target, isIntersecting } of changes) Object.assign(open.get(target) ?? {}, { seen: isIntersecting });
			refresh();
		},
		{ root: scroller },
	);

	/** @param {Element} tr */
	function settle(tr) {
		open.delete(tr);
		screen.unobserve(tr);
	}

	/** @param {Element} tr */
	function drop(tr) {
		settle(tr);
		deleted.forget(tr);
	}

	/**
	 * An inquiry reads the event. So a row waits until its request changes in the inbox, or else until the chain grows.
	 * @param {string | undefined} request
	 */
	const news = (request) =>
		JSON.stringify(
			docket.requests.find((r) => r.sequence === request) ?? [session.status?.head?.size, docket.permits.filter((p) => p.dangling).length],
		);

	function refresh() {
		for (const [tr, row] of open) {
			const now = news(row.request);
			if (!row.seen || row.busy || now === row.asked) continue;
			row.busy = true;
			row
				.ask(signal)
				.then(
					(outcome) => {
						if (open.get(tr) !== row) return; // the payload was deleted meanwhile
						[row.asked, row.request] = [now, outcome.request];
						row.show(outcome);
						if (!outcome.pending) settle(tr);
					},
					(error) => error.status < 500 && settle(tr),
				)
				.finally(() => (row.busy = false));
		}
	}

	/**
	 * Shows an entry in a row, after the cells with its sequence and time.
	 * @param {Element} tr @param {Entry} e @param {string} json
	 */
	function fill(tr, e, json) {
		const text = summary(e, json, patterns, timeOf(e));
		const fields = payloadFields(e, json);
		const ask = inquiry(e);
		fieldsOf.set(tr, fields);
		/** @param {Outcome} [outcome] */
		const show = (outcome) => patch(tr, tr.children[0], tr.children[1], cells(e, text, fields, search, patterns, outcome));
		drop(tr);
		show();
		if (notable(e)) scroller.closest(".view")?.classList.add("with-verdicts");
		if (deletable(e) || ask) deleted.watch(tr, e);
		if (!ask) return;
		open.set(tr, { ask, show });
		screen.observe(tr);
	}

	const deleted = deletedRows(scroller, signal, fill);
	updates.addEventListener("change", refresh, { signal });
	signal.addEventListener("abort", () => screen.disconnect());
	return {
		drop,
		/** @param {Element} tr */
		fields: (tr) => fieldsOf.get(tr) ?? new Map(),
		/** @param {string} json  An entry. */
		make(json) {
			/** @type {Entry} */
			const e = JSON.parse(json);
			const tr = h(
				"tr",
				{ role: "row", "data-sequence": e.sequence },
				h(
					"td",
					{ class: "num sequence", role: "cell" },
					h("a", { href: `#events/${e.sequence}${query}`, tabindex: -1 }, number(e.sequence)),
				),
				h("td", { class: "time", role: "cell" }, time(timeOf(e))),
			);
			fill(tr, e, json);
			return tr;
		},
	};
}
