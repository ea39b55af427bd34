// The Overview: is the cluster healthy, and if not, what must be done?

import { get, local, poll, post, rpc } from "../api.js";
import { chart } from "../chart.js";
import { canvas, h, patch, svg, visible } from "../dom.js";
import { ago, entryLink, list, number, plural } from "../format.js";
import { byName, map } from "../map.js";
import { ask, changes, origins, session } from "../session.js";
import { failure, loading, state } from "../states.js";
import { tableHead } from "../table.js";
import { disks } from "./overview-disks.js";
import { problems } from "./overview-problems.js";

/** @type {Record<string, MapNode["kind"]>} */
const kinds = {
	leads: "leads",
	follows: "follows",
	"no leader": "alone",
	forked: "down",
	barred: "down",
	incompatible: "down",
	"does not answer": "down",
};

/** @type {Show} */
export function show(root, _, signal) {
	if (!session.status)
		return void root.append(
			state(
				"To see the cluster, you need a role",
				"You have none, or you are suspended. An operator can grant you one, and a judge can lift a suspension.",
			),
		);
	root.classList.add("page");
	root.tabIndex = 0; // it may scroll, and have no control
	/** @type {NodeHealth[]} */
	let nodes = [];
	const [top, table, facts, waiting, space, error] = [
		h("div", null, loading()),
		h("div"),
		h("div"),
		h("dl", { class: "facts" }),
		h("div"),
		h("div"),
	];
	const picture = svg("svg", { class: "map", role: "img", "aria-label": "Map of the nodes. The table beside it has the same facts." });
	const redraw = canvas(picture, signal, (width, height) =>
		map(
			nodes.map((n) => ({ name: visible(n.name), kind: kinds[n.state], word: n.state })),
			(a, b) => reaches(nodes[a], nodes[b]),
			width,
			height,
		),
	);
	const rate = figure("Events per second", "", signal);
	const latency = figure("Commit time, 99th percentile", " ms", signal);
	root.append(
		error,
		top,
		h("div", { class: "split" }, picture, h("section", { class: "nodes" }, table, facts, waiting)),
		h("div", { class: "charts" }, rate.element, latency.element),
		space,
	);
	const failed = (/** @type {unknown} */ e) => patch(error, failure(e, "The overview is not up to date"));

	/** @param {{health: Health, status: Status}} answer */
	function draw({ health, status }) {
		nodes = health.nodes.sort(byName);
		patch(error);
		patch(top, headline(health), problems(health));
		patch(table, nodeTable(nodes, status));
		patch(facts, finality(status, nodes), busiest(status));
		patch(space, disks(nodes));
		redraw();
	}

	// The headline must not go on saying that the cluster is healthy.
	const unknown = () =>
		patch(
			top,
			h(
				"header",
				{ class: "lead" },
				h("h1", null, "The cluster's state is unknown."),
				h("p", null, "Check the nodes and this device's network. The rest of this page is from the last answer."),
			),
		);
	changes.addEventListener("change", () => session.state === "lost" && unknown(), { signal });

	async function drawCharts() {
		/** @type {Activity} */
		const { intervals, interval_seconds } = await get("/v1/activity", {}, signal);
		rate.set(intervals.map((i) => ({ at: Date.parse(i.start), value: i.entries / interval_seconds })));
		latency.set(intervals.map((i) => ({ at: Date.parse(i.start), value: i.commit_p99_seconds && i.commit_p99_seconds * 1000 })));
	}

	// One node's view takes a single call, so it comes first.
	const status = session.status;
	get("/v1/health", {}, signal)
		.then((health) => draw({ health, status }))
		.catch(failed)
		.then(() => {
			poll(
				1500,
				signal,
				async () => draw(await survey(signal)),
				(e) => (failed(e), unknown()),
			);
			poll(2500, signal, drawCharts, failed);
			poll(5000, signal, async () => patch(waiting, await docket(signal)), failed);
		});
}

/**
 * Asks every node that this browser reaches, like `exonode status`, and has one of them evaluate the answers.
 * @param {AbortSignal} signal @returns {Promise<{health: Health, status: Status}>}
 */
async function survey(signal) {
	const question = { askMembers: true };
	const address = (/** @type {string} */ origin) => new URL(origin).host;
	const [own, ...others] = await Promise.all([
		rpc("ClusterService/Status", question, signal).then((status) => ({ address: address(session.base), status })),
		...origins()
			.slice(1)
			.map((origin) =>
				ask(origin, "ClusterService/Status", question, signal).then(
					(status) => ({ address: address(origin), status }),
					() => null,
				),
			),
	]);
	const answers = [own];
	for (const other of others) {
		if (other && other.status.head?.chainId === own.status.head?.chainId && answers.every((a) => a.status.nodeId !== other.status.nodeId))
			answers.push(other);
	}
	const health = await post("/v1/health", answers, signal, true);
	return { health, status: (answers.find((a) => a.status.nodeId === health.view) ?? own).status };
}

/**
 * Reports whether two nodes reach each other. If neither was asked, it assumes that nodes with a leader do.
 * @param {NodeHealth} a @param {NodeHealth} b
 */
function reaches(a, b) {
	const known = [a.reaches?.includes(b.id), b.reaches?.includes(a.id)].filter((r) => r !== undefined);
	return known.length ? known.every(Boolean) : [a, b].every((n) => n.state === "leads" || n.state === "follows");
}

/** @param {Health} health */
function headline({ summary, nodes, voters, voters_working }) {
	const leader = nodes.find((n) => n.state === "leads");
	const quorum = Math.floor(voters / 2) + 1;
	return h(
		"header",
		{ class: "lead" },
		h("h1", { "aria-live": "polite" }, visible(summary)),
		voters > 0 &&
			h(
				"p",
				null,
				leader
					? `${visible(leader.name)} leads, with ${voters_working} of ${plural(voters, "voter")}. Writes need ${quorum}.`
					: `Writes are refused until ${quorum} of ${plural(voters, "voter")} elect a leader.`,
			),
	);
}

/** @param {NodeHealth[]} nodes @param {Status} status */
function nodeTable(nodes, status) {
	const most = Math.max(...nodes.map((n) => n.entries));
	return h(
		"table",
		{ "aria-label": "Nodes" },
		tableHead(h("th", null, "Node"), h("th", null, "State"), h("th", { class: "num" }, "Entries"), h("th", { class: "num" }, "Behind")),
		h(
			"tbody",
			null,
			nodes.map((n) => {
				const unreached = n.state === "follows" ? nodes.filter((m) => m !== n && m.state === "follows" && !reaches(n, m)) : [];
				return h(
					"tr",
					null,
					h("th", { scope: "row", title: n.id }, visible(n.name)),
					h(
						"td",
						{ class: { leads: "leads", follows: "" }[n.state] ?? "alarm" },
						n.state,
						n.state === "leads" && `, term ${number(status.term)}`,
						!n.votes && (n.standby ? ", standby" : ", doesn't vote"),
						unreached.length > 0 && `, cut from ${visible(list(unreached.map((m) => m.name)))}`,
					),
					h("td", { class: "num" }, n.entries ? number(n.entries) : "–"),
					h("td", { class: "num" }, n.entries ? number(most - n.entries) : "–"),
				);
			}),
		),
	);
}

/** @param {Status} status @param {NodeHealth[]} nodes */
function finality({ checkpoint: c }, nodes) {
	return h(
		"dl",
		{ class: "facts" },
		h("dt", null, "Final"),
		h(
			"dd",
			null,
			c?.finalAt
				? [
						"up to entry ",
						entryLink(Number(c.finalSize) - 1),
						`, ${ago(c.finalAt)}`,
						h(
							"small",
							null,
							`cosigned by ${plural(c.cosigned, "voter")}`,
							c.witnessedSize && `; by witnesses up to ${number(Number(c.witnessedSize) - 1)}`,
						),
					]
				: "nothing yet",
		),
		h("dt", null, "Scrubbed"),
		h(
			"dd",
			null,
			nodes.map((n) => n.storage && h("div", null, `${visible(n.name)}: ${scrubbed(n.storage)}`)),
		),
	);
}

/** @param {Status} status */
function busiest({ busiestWorkspaces }) {
	if (!busiestWorkspaces) return null;
	const rows = busiestWorkspaces.map(({ workspace, events }, i) => {
		const link = h("a", { href: `#events?${new URLSearchParams({ workspace })}` }, visible(workspace));
		return h("div", null, link, `: ${plural(events, "event")}`, i === 0 && h("small", null, "in the last minute"));
	});
	return h("dl", { class: "facts" }, h("dt", null, "Busiest"), h("dd", null, rows));
}

/** @param {NodeStorage} storage */
function scrubbed({ scrubbing, scrub_done = 0, scrub_total = 1, scrub_ended }) {
	if (scrubbing) return `running, ${Math.floor((100 * scrub_done) / scrub_total)}% done`;
	return scrub_ended ? ago(scrub_ended) : "not yet";
}

/**
 * Returns the policy's revision, and what waits for people.
 * @param {AbortSignal} signal
 */
async function docket(signal) {
	const [policy, ...lists] = await Promise.all(
		["PolicyService/GetPolicy", "GovernanceService/ListRequests", "GovernanceService/ListReviews", "GovernanceService/ListPermits"].map(
			(name) => rpc(name, local, signal),
		),
	);
	const {
		requests = [],
		reviews = [],
		permits = [],
	} = /** @type {Record<string, Record<string, unknown>[]>} */ (Object.assign({}, ...lists));
	const count = (/** @type {Record<string, unknown>[]} */ items, /** @type {string} */ flag) => items.filter((item) => item[flag]).length;
	const [dangling, overdue] = [count(permits, "dangling"), count(reviews, "overdue")];
	const parts = [
		plural(requests.length, "request"),
		plural(reviews.length, "review"),
		`${plural(dangling, "permit")} without an outcome`,
	].filter((_, i) => [requests.length, reviews.length, dangling][i] > 0);
	return [
		h("dt", null, "Policy"),
		h("dd", null, h("a", { href: "#policy" }, `revision ${number(policy.revision)}`)),
		h("dt", null, "Waiting"),
		h(
			"dd",
			null,
			parts.length ? h("a", { href: "#inbox" }, list(parts)) : "nothing",
			lists.some((l) => l.partial) && h("small", null, "as far as you may see"),
			overdue > 0 && h("small", { class: "alarm" }, `${overdue} overdue`),
		),
	];
}

/**
 * Returns a chart with a caption that has the newest value.
 * @param {string} title @param {string} unit @param {AbortSignal} signal
 */
function figure(title, unit, signal) {
	/** @type {Parameters<typeof chart>[0]} */
	let points = [];
	const [now, picture] = [h("b"), svg("svg", { class: "chart", role: "img", "aria-label": title })];
	const redraw = canvas(picture, signal, (width, height) => chart(points, unit, width, height));
	const text = (/** @type {number | undefined} */ n) => (n === undefined ? "–" : number(n.toFixed(n < 100 ? 1 : 0)) + unit);
	return {
		element: h("figure", null, h("figcaption", null, title, now), picture),
		/** @param {typeof points} newer */
		set(newer) {
			// A leader that fails takes its measurements with it.
			points = newer.map(({ at, value }) => ({ at, value: value ?? points.find((p) => p.at === at)?.value }));
			now.textContent = text(points.at(-1)?.value);
			picture.ariaLabel = `${title} in the last five minutes: at most ${text(Math.max(...points.map((p) => p.value ?? 0)))}, now ${now.textContent}`;
			redraw();
		},
	};
}
