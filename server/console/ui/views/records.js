// The Records view: the legal holds, the retention periods, the erasures, and the requests about them.

import { followActs, retentionActs } from "../acts.js";
import { get, local, rpc } from "../api.js";
import { periodCounts, selected } from "../deletion.js";
import { h, icon, patch, rowButton, table, visible } from "../dom.js";
import { ago, fullTime, list, plural, sentence, time } from "../format.js";
import { oldEventSequence } from "../oldnodes.js";
import { changes, hasFullRole, session } from "../session.js";
import { failure, loading, narrowed, notAllowed, remarks } from "../states.js";
import { described } from "./events-filter.js";
import { docket, governing, rivalsOf, updates } from "./inbox-docket.js";
import { eraseDialog, erasureTable, offer, readErasures, rests } from "./records-erasures.js";
import { covered, extendDialog, heldEntriesDialog, holdDialog, releaseDialog } from "./records-hold.js";
import { periodDialog, removalDialog, resumeDialog } from "./records-period.js";

const requestKinds = [...retentionActs, "chain.erase", "chain.redact", "chain.expire.resume", "chain.loss"];

/** How many of the newest requests, of any kind, are looked at. */
const lookBack = 50;

const waitingRequests = () =>
	docket.requests.filter((r) => r.workspace === "system" && r.state !== "over" && requestKinds.includes(r.kind));

/** @param {v1.Request} r */
const link = (r) => h("a", { href: `#inbox/${r.sequence}` }, visible(r.title));

/** @param {v1.Request} r */
const requestLine = (r) => h("li", null, link(r), h("span", null, `${r.actor} asked ${ago(r.openedUnixNano)}. `, prospect(r)));

/** @param {v1.Request} r */
function prospect(r) {
	if (rivalsOf(r).length > 0) return h("b", { class: "alarm" }, "Only one of these changes of the policy can take effect.");
	if (r.commitsUnixNano) return ["It is approved, and takes effect after ", time(r.commitsUnixNano), "."];
	return r.awaitsCaller ? "It waits for you." : "It is not in effect yet.";
}

/**
 * Returns the function that lists the recent requests that were rejected, expired or failed otherwise. It describes
 * each request once, since that reads its event.
 * @param {AbortSignal} signal
 */
function failedRequests(signal) {
	/** @type {Map<number, Child[] | null>} */
	const rows = new Map();

	/** @param {number} sequence @returns {Promise<Child[] | null>} */
	async function rowOf(sequence) {
		/** @type {v1.Description} */
		const { request: r, ending, eventSequence } = await rpc("GovernanceService/DescribeRequest", { sequence, ...local }, signal);
		if (!ending && r.state !== "over") return null;
		const approved = eventSequence ?? oldEventSequence(ending ?? "");
		const row = approved
			? null
			: [link(r), r.actor, time(r.openedUnixNano), visible(sentence(`it ${ending ?? "expired, or circumstances changed"}`))];
		rows.set(sequence, row);
		return row;
	}

	return async () => {
		/** @type {{entries?: Entry[], next_page_token?: string}} */
		const page = await get(
			"/v1/entries",
			{ workspace: "system", kind: "governance.escalate", reverse: true, limit: lookBack, consistency: "stale" },
			signal,
		);
		const waiting = new Set(waitingRequests().map((r) => Number(r.sequence)));
		const found = [];
		for (const { sequence, payload } of page.entries ?? []) {
			if (!requestKinds.includes(payload.data?.kind) || waiting.has(sequence)) continue;
			const row = rows.has(sequence) ? rows.get(sequence) : await rowOf(sequence);
			if (row) found.push(row);
		}
		return (
			found.length > 0 && [
				table(["Request", "By", "Asked", "Reason"], found),
				remarks([page.next_page_token && `This covers the cluster's last ${lookBack} requests.`]),
			]
		);
	};
}

/** The kinds of the acts that change this view. Counting is costly, so it loads again only after one of them. */
const acts = [...retentionActs, "chain.erase", "chain.erase.end", "chain.expire", "chain.expire.resume", "chain.loss"];

/** @type {Show} */
export function show(root, _route, signal) {
	if (!session.status || !hasFullRole(...governing)) return root.append(notAllowed("see holds, periods and erasures", governing));
	const headline = h("h1", null, "Records");
	const waiting = h("ul", { class: "pending", "aria-label": "Requests" });
	/** @type {{holds?: number, periods?: number}} */
	const counts = {};
	let erasurePages = 1;

	function drawHeadline() {
		if (counts.holds === undefined || counts.periods === undefined) return;
		patch(
			headline,
			`${counts.holds ? plural(counts.holds, "hold") : "No holds"} and ${counts.periods ? plural(counts.periods, "retention period") : "no retention periods"} are in force.`,
		);
	}

	const holds = part(
		"Legal holds",
		action("Place a hold…", () => holdDialog(), "operator", "judge"),
		async (draw) => {
			/** @type {v1.Holds} */
			const found = await rpc("RedactionService/ListHolds", {}, signal);
			counts.holds = found.holds?.length ?? 0;
			drawHeadline();
			draw(holdList(found));
		},
	);
	const periods = part(
		"Retention periods",
		action("Set a period…", () => periodDialog(), "legislator"),
		async (draw) => {
			/** @type {v1.Retention} */
			const found = await get("/v1/retention", { consistency: "stale" }, signal);
			counts.periods = found.periods.length;
			drawHeadline();
			draw(periodList(found));
		},
	);
	const erasures = part(
		"Erasures",
		action("Erase payloads…", () => eraseDialog(), "operator"),
		async (draw) => {
			const found = await readErasures(erasurePages, signal);
			const rows = [
				erasureTable(found.erasures, signal) || remarks(["None. An erasure deletes chosen payloads now, such as those of one person."]),
				found.more && h("p", null, h("button", { type: "button", onclick: showOlder }, "Show older erasures")),
			];
			draw(rows);
			const offers = await rests(found.erasures, signal);
			if (offers.length > 0) draw([offers, ...rows]); // drawing again would lose a click
		},
	);

	function showOlder() {
		erasurePages++;
		erasures.load();
	}

	const readFailed = failedRequests(signal);
	const failed = part("Requests that had no effect", null, async (draw) => draw(await readFailed()));
	failed.element.hidden = true;
	/** @type {string | undefined} */
	let lastWaiting;

	function drawWaiting() {
		const requests = waitingRequests();
		patch(waiting, requests.map(requestLine));
		const sequences = requests.map((r) => r.sequence).join();
		if (sequences !== lastWaiting) failed.load();
		lastWaiting = sequences;
	}

	const parts = [holds, periods, erasures];
	const load = () => Promise.all(parts.map((p) => p.load()));
	root.classList.add("page", "records");
	root.append(
		h(
			"header",
			{ class: "lead" },
			headline,
			h("p", null, "Expiry and erasure delete an event's payload, unless a hold covers it. The entry's header stays for ever."),
		),
		restoredBanner(signal),
		waiting,
		...parts.map((p) => p.element),
		failed.element,
	);
	updates.addEventListener("change", drawWaiting, { signal });
	drawWaiting();
	load();
	followActs(acts, signal, ({ guessed }) => guessed || load());
}

/**
 * Returns a section, and the function that loads its content. Without content, the section is hidden.
 * @param {string} title @param {Child} button @param {(draw: (content: Child) => void) => Promise<void>} read
 */
function part(title, button, read) {
	const body = h("div", { class: "report" }, loading());
	const element = h("section", { "aria-label": title }, h("header", null, h("h2", null, title), button), body);
	let loads = 0;
	async function load() {
		const turn = ++loads;
		/** @param {Child} content */
		function draw(content) {
			if (turn !== loads) return; // a newer answer follows
			element.hidden = !content;
			body.replaceChildren();
			patch(body, content);
		}
		await read(draw).catch((error) =>
			draw([failure(error, `${title} didn't load`), h("p", null, h("button", { type: "button", onclick: load }, "Try again"))]),
		);
	}
	return { element, load };
}

/**
 * Returns a button, or says which roles it needs.
 * @param {string} label @param {() => unknown} onclick @param {string[]} roles
 */
function action(label, onclick, ...roles) {
	if (hasFullRole(...roles)) return h("button", { type: "button", "data-writes": true, onclick }, label);
	return h("small", null, `To ${label.toLowerCase().replace("…", "")}, you need the role ${list(roles, "or")}.`);
}

/** @param {v1.Holds} found */
function holdList({ holds = [], coverage = [], partial }) {
	const rows = holds.map((hold, i) => [
		h("b", null, visible(hold.id)),
		visible(hold.reason),
		holdScope(hold, coverage[i]),
		[
			hold.listed &&
				hasFullRole("operator", "judge") &&
				rowButton("Add entries…", `Add entries to hold ${hold.id}`, () => extendDialog(hold)),
			hasFullRole("judge") && rowButton("Release…", `Release hold ${hold.id}`, () => releaseDialog(hold)),
		],
	]);
	return [
		table(["Hold", "Reason", "Covers", ""], rows) ||
			remarks(["None. A hold keeps payloads from expiring and from being erased, such as during a lawsuit."]),
		rows.length > 0 && !hasFullRole("judge") && h("small", null, "To release a hold, you need the role judge."),
		partial && narrowed("Holds"),
	];
}

/** @param {v1.Hold} hold @param {v1.HoldCoverage | undefined} coverage */
function holdScope(hold, coverage) {
	if (hold.listed) {
		return [
			rowButton(plural(hold.listed, "listed entry"), `Show the entries of hold ${hold.id}`, () => heldEntriesDialog(hold)),
			h("small", null, "Later entries aren't covered until you add them."),
		];
	}
	const { workspace = "", source = "", kind = "", from = "", to = "" } = hold;
	const filter = Object.fromEntries(Object.entries({ workspace, source, kind, time_from: from, time_to: to }).filter(([, value]) => value));
	const terms = described(filter).map(([label, value]) => h("span", null, `${label} `, value, ". "));
	return [
		h("a", { href: `#events?${new URLSearchParams(filter)}` }, covered(coverage)),
		h("small", null, terms.length > 0 ? terms : "All events. ", !to && "Later entries are covered too."),
		remarks([coverage?.warning, coverage?.limit]),
	];
}

/** @param {v1.Retention} found */
function periodList({ periods, paused, notes, offers }) {
	const rows = periods.map((p) => [
		selected(p.what),
		h("b", null, p.for),
		...periodCounts(p),
		hasFullRole("legislator") && [
			rowButton("Change…", `Change the period of ${p.what}`, () => periodDialog(p)),
			rowButton("Remove…", `Remove the period of ${p.what}`, () => removalDialog(p)),
		],
	]);
	if (rows.length === 0) return remarks(["None, so payloads are kept for ever."]);
	return [
		paused &&
			h(
				"div",
				{ class: "offer warning" },
				h("p", null, "Expiry is paused, so payloads outlive their periods."),
				action("Resume expiry…", resumeDialog, "operator"),
			),
		table(["Events", "Kept for", "#Due now", "#Expire later", "#Held", "Next expiry", ""], rows),
		remarks([!periods.some((p) => p.what === "*") && "Other payloads are kept for ever.", ...notes]),
		offers.map(offer),
	];
}

/**
 * Warns of a restore or a recovery. The node reports each one until its review is closed.
 * @param {AbortSignal} signal
 */
function restoredBanner(signal) {
	const root = h("div", { role: "status" });
	const draw = () => patch(root, session.status?.recoveries?.map(warning));
	changes.addEventListener("change", draw, { signal });
	draw();
	return root;
}

/** @param {{sequence: string, backTo: string}} recovery */
function warning({ sequence, backTo }) {
	return h(
		"div",
		{ class: "restored" },
		icon("warn"),
		h("b", null, "A restore or recovery took the cluster back to ", fullTime(backTo)),
		h(
			"p",
			null,
			"Erased data may be back. Repeat all later erasures, holds and lock-outs. Then ask a judge to ",
			h("a", { href: `#inbox/review/${sequence}` }, "close the review"),
			".",
		),
	);
}
