// The Records view: the legal holds, the retention periods, the erasures, and the requests about them.

import { followActs, retentionActs } from "../acts.js";
import { get, rpc } from "../api.js";
import { periodCounts, selected } from "../deletion.js";
import { h, patch, visible } from "../dom.js";
import { list, plural } from "../format.js";
import { hasFullRole, session } from "../session.js";
import { failure, loading, narrowed, notAllowed, remarks } from "../states.js";
import { rowButton, table } from "../table.js";
import { described } from "./events-filter.js";
import { governing, updates } from "./inbox-docket.js";
import { eraseDialog } from "./records-erase.js";
import { erasureTable, offer, readErasures, rests } from "./records-erasures.js";
import { covered, extendDialog, heldEntriesDialog, holdDialog, releaseDialog } from "./records-hold.js";
import { periodDialog, removalDialog, resumeDialog } from "./records-period.js";
import { failedRequests, requestLine, waitingRequests } from "./records-requests.js";
import { restoredBanner } from "./records-restored.js";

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
				erasureTable(found.erasures, signal) || remarks(["None. You can erase chosen payloads now, such as those of one person."]),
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
			h("p", null, "A payload is erased on request, or when it expires, unless a hold covers it. The entry's header stays for ever."),
		),
		restoredBanner(signal),
		waiting,
		h(
			"section",
			{ "aria-label": "Access requests" },
			h(
				"header",
				null,
				h("h2", null, "Access requests"),
				h("button", { type: "button", onclick: () => (location.hash = "#access") }, "Answer an access request…"),
			),
			h("div", { class: "report" }, remarks(["Give a person a readable page of their entries: when, what and by whom."])),
		),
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
			hold.listed && hasFullRole("operator", "judge") && rowButton("Add entries…", `hold ${hold.id}`, () => extendDialog(hold)),
			hasFullRole("judge") && rowButton("Release…", `hold ${hold.id}`, () => releaseDialog(hold)),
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
			rowButton(plural(hold.listed, "listed entry"), `hold ${hold.id}`, () => heldEntriesDialog(hold)),
			!coverage?.warning && h("small", null, "Later matches are covered too, unless its search had an end."),
			remarks([coverage?.warning, coverage?.limit]),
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
			rowButton("Change…", `period of ${p.what}`, () => periodDialog(p)),
			rowButton("Remove…", `period of ${p.what}`, () => removalDialog(p)),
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
