// Agents lists recent sessions, beside the calls of the chosen one: #agents/SESSION?principal=NAME.

import { followDeletions } from "../acts.js";
import { get, poll } from "../api.js";
import { h, patch } from "../dom.js";
import { ago, entryLink, plural, time } from "../format.js";
import { hasRole, session } from "../session.js";
import { failure, loading, narrowed, notAllowed, state } from "../states.js";
import { summaryOf } from "../wording.js";
import { heading, outcomeWord, panes, row, unsettled } from "./inbox-parts.js";
import { exact } from "./inbox-text.js";

/** @type {Show} */
export function show(root, route, signal) {
	if (!session.status) return root.append(notAllowed("see sessions", ["auditor"]));
	const { list, pane } = panes(root, "Agents");
	/** @type {{sessions: v1.Session[], next_page_token?: string, partial?: boolean} | undefined} */
	let page;
	let [chosen, token, end] = ["", "", new AbortController()];

	/** @param {string} name @param {string} principal */
	function choose(name, principal) {
		if (chosen === address(name, principal)) return;
		chosen = address(name, principal);
		end.abort();
		end = new AbortController();
		showCalls(pane, name, principal, end.signal);
	}

	function draw() {
		if (!page) return;
		const [first] = page.sessions;
		if (!chosen && first && pane.offsetParent) choose(first.session, first.principal);
		if (!chosen)
			patch(
				pane,
				page.partial
					? heading("You may see no agent's session", "Approvers see the calls that they may decide, or have decided. An auditor sees all.")
					: heading(
							page.next_page_token || token ? "No call in this part of the chain" : "No agent has made a call",
							"Sessions appear here once an agent runs under exoguard.",
						),
			);
		/** @param {string} label @param {string} to */
		const turn = (label, to) => h("p", { class: "none" }, h("button", { type: "button", onclick: () => ((token = to), reload()) }, label));
		patch(
			list,
			page.partial && narrowed("Calls"),
			h(
				"div",
				null,
				h("h2", null, "Recent sessions"),
				h(
					"ul",
					null,
					page.sessions.map((s) =>
						row(
							address(s.session, s.principal),
							address(s.session, s.principal) === chosen,
							s.session,
							`${s.principal}, ${plural(s.calls, "call")}${s.waiting ? `, ${s.waiting} waiting` : ""}`,
							ago(s.last_time),
						),
					),
				),
				!first && h("p", { class: "none" }, "None."),
			),
			token && turn("Show the newest", ""),
			page.next_page_token && turn("Show earlier sessions", page.next_page_token),
		);
	}

	const failed = (/** @type {unknown} */ error) => patch(list, failure(error, "The sessions didn't load"));
	const reload = () =>
		get("/v1/sessions", { page_token: token, consistency: "stale" }, signal).then((found) => ((page = found), draw()), failed);

	/** @param {Route} to */
	function navigate({ item, query }) {
		root.classList.toggle("has-item", Boolean(item));
		if (item) choose(item, query.get("principal") ?? "");
		draw();
	}
	signal.addEventListener("abort", () => end.abort());
	navigate(route);
	poll(5000, signal, reload, failed);
	return navigate;
}

/** @param {string} name @param {string} principal */
const address = (name, principal) => `#agents/${encodeURIComponent(name)}?${new URLSearchParams({ principal })}`;

/** @param {HTMLElement} pane @param {string} name @param {string} principal @param {AbortSignal} signal */
function showCalls(pane, name, principal, signal) {
	/** @type {Map<number, v1.Call>} */
	const calls = new Map();
	// earlier is the token for older calls, and size is where the newest read ended.
	let [earlier, size] = ["", 0];

	/** @param {Query} query */
	async function read(query) {
		const page = await get("/v1/calls", { session: name, principal, consistency: "stale", ...query }, signal);
		for (const c of page.calls) calls.set(c.sequence, c);
		return page;
	}

	async function readEarlier() {
		let page;
		do {
			page = await read({ reverse: true, page_token: earlier });
			[earlier, size] = [page.next_page_token ?? "", size || page.chain_size];
		} while (earlier && !page.calls.length);
		draw();
	}

	/** The first call whose arguments may have been deleted since they were read. */
	let outdated = Infinity;
	followDeletions(
		signal,
		({ affects }) => (outdated = Math.min(outdated, sorted().find((c) => affects(c.sequence))?.sequence ?? Infinity)),
	);

	/** Reads new calls, and again those that are outdated, or are among the last 100 and can still change. */
	async function readLater() {
		const changing =
			sorted()
				.slice(-100)
				.find((c) => !c.outcome || unsettled.includes(c.outcome.state))?.sequence ?? size;
		const from = Math.min(changing, outdated);
		outdated = Infinity;
		let page = await read({ from });
		while (page.next_page_token) page = await read({ from, page_token: page.next_page_token });
		size = page.chain_size;
		draw();
	}

	const sorted = () => [...calls.values()].sort((a, b) => a.sequence - b.sequence);
	const failed = (/** @type {unknown} */ error) => signal.aborted || patch(pane, failure(error, "The calls didn't load"));

	function draw() {
		const all = sorted();
		if (!all.length) return patch(pane, state("This session has no call that you may see"));
		const waiting = all.filter((c) => c.outcome?.state === "waiting").length;
		patch(
			pane,
			heading(
				exact(name),
				exact(`${all[0].principal} made ${plural(all.length, earlier ? "recent call" : "call")} through ${all[0].source}.`),
				waiting > 0 && ` ${plural(waiting, "waits", "wait")} for approval.`,
			),
			h(
				"section",
				null,
				earlier && h("button", { type: "button", onclick: () => readEarlier().catch(failed) }, "Show earlier calls"),
				h("ol", { class: "calls" }, all.map(call)),
			),
		);
	}
	patch(pane, loading());
	poll(2000, signal, () => (size ? readLater() : readEarlier()), failed);
}

/** @param {v1.Call} c */
function call({ sequence, time: when, kind, subject, summary, verdict: v, decisions = [], outcome: o }) {
	const held = v?.decision === "escalate";
	const lines = [
		...(held
			? [[h("a", { href: `#inbox/${v.sequence}` }, `Request ${v.sequence}`), ": ", exact(v.reasons?.join("; "))]]
			: (v?.reasons ?? []).map((r) => exact(r))),
		...decisions.map((d) => [
			exact(`${d.approved ? "Approved" : "Rejected"} by ${d.principal}${d.reason ? `: “${d.reason}”` : ""}`),
			" at ",
			time(d.time),
		]),
		o && /^(failed|unknown|unreported|not-run|expired|reported)$/.test(o.state) && o.text !== o.state && `It ${o.text}.`,
		!v && !o && "No verdict that you may see.",
	];
	return h(
		"li",
		{ "data-key": sequence },
		time(when),
		h("span", null, h("b", null, exact(subject || kind)), hasRole("reader", "auditor") && h("small", null, " entry ", entryLink(sequence))),
		o ? outcomeWord(o.state) : h("span"),
		summary && h("code", { class: "whole" }, exact(summaryOf({ summary }), true)),
		lines.map((line) => line && h("p", null, line)),
	);
}
