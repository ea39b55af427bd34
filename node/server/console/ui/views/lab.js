// The Lab view: break the cluster, and watch what it does.

import { ApiError, getText, poll } from "../api.js";
import { canvas, copyButton, download, h, patch, prose, svg } from "../dom.js";
import { plural } from "../format.js";
import { changes, hasFullRole, session } from "../session.js";
import { failure, loading, notAllowed, state } from "../states.js";
import { act, probe, watch } from "./lab-api.js";
import { lanes, lanesHeight } from "./lab-lanes.js";
import { labMap, words } from "./lab-map.js";
import { effects, happened, shellCommand, writes } from "./lab-panel.js";
import { story } from "./lab-story.js";
import { toolbox } from "./lab-tools.js";

/** The lab stops probe writes when nobody watches. They resume when the reader who started them returns. */
let writing = false;

/** @type {Show} */
export function show(root, _route, signal) {
	if (!session.status) return void root.append(notAllowed("see the lab", ["reader", "operator"]));
	root.append(loading());
	/** @type {Live} */
	let live;
	/** @type {(() => void) | undefined} */
	let redraw;
	const trouble = h("div", { class: "notice" });
	const polling = new AbortController();
	signal.addEventListener("abort", () => polling.abort());
	poll(
		200,
		polling.signal,
		async () => {
			live = await watch(signal);
			if (writing && live.probes.unwatched && hasFullRole("operator")) await probe(true, signal);
			patch(trouble);
			if (live.nodes.length) (redraw ??= bench(root, trouble, () => live, signal))();
		},
		(error) => {
			const absent = error instanceof ApiError && error.code === "unimplemented";
			if (redraw || !absent) return patch(redraw ? trouble : root, failure(error, "The lab doesn't answer"));
			polling.abort();
			root.replaceChildren(
				state(
					"This cluster has no lab",
					h("p", null, prose("Start a cluster that you can break with `exonode dev` or `exonode chaos up`.")),
				),
			);
		},
	);
}

/**
 * Builds the view, and returns a function that updates it.
 * @param {HTMLElement} root @param {HTMLElement} trouble @param {() => Live} current @param {AbortSignal} signal
 */
function bench(root, trouble, current, signal) {
	const [lead, controls, notice] = [h("header", { class: "lead", "aria-live": "polite" }), h("div"), h("div", { class: "notice" })];
	const [inEffect, probes, shell, timeline] = [h("section"), h("section", { class: "probes" }), h("section"), h("section")];
	const allowed = () => hasFullRole("operator") && session.state === "connected";
	/**
	 * Shows the error of a call.
	 * @param {Promise<unknown>} call
	 */
	const report = (call) => {
		patch(notice);
		call.catch((error) => patch(notice, failure(error)));
	};
	/** The reader's last action, and when it was sent. */
	let sent = { action: "", after: 0, at: 0 };
	/** @param {string} action */
	const send = (action) => {
		if (action === sent.action && Date.now() - sent.at < 1000) return; // the page doesn't show the first one's effect yet
		sent = { action, after: Date.parse(current().now), at: Date.now() };
		report(act(action, signal));
		redraw();
	};
	const save = () => report(getText("/v1/lab/scenario", {}, signal).then((file) => download("lab-session.yaml", file)));
	const startAfresh = () => report(act("new scenario", signal));

	const tools = toolbox(send, redraw);
	const map = labMap(() => ({ live: current(), story: story(current()), ...tools.offers(current(), allowed()) }), signal);
	const chart = svg("svg", { class: "lanes", role: "img" });
	const redrawLanes = canvas(chart, signal, (width) => lanes(current(), width));
	root.classList.add("lab");
	root.replaceChildren(
		h("div", { class: "bench" }, lead, controls, trouble, notice, map.element, chart),
		h("aside", { class: "beside" }, inEffect, probes, shell, timeline),
	);
	changes.addEventListener("change", redraw, { signal });

	let shown = "";
	function redraw() {
		const live = current();
		const now = story(live);
		patch(lead, h("h1", null, now.title), h("p", null, now.detail));
		patch(controls, hasFullRole("operator") ? tools.controls(live, allowed()) : notAllowed("break the cluster", ["operator"]));
		patch(inEffect, effects(live, allowed(), send));
		patch(
			probes,
			writes(live, now, allowed(), (on) => report(probe((writing = on), signal))),
		);
		patch(timeline, happened(live));

		// A fault from a shell or another tab replaces the reader's own action.
		const newest = live.timeline.filter((m) => m.action).at(-1);
		const foreign = newest && Date.parse(newest.at) > sent.after + 2000;
		const command = shellCommand(live, (foreign ? newest.action : sent.action) || "status");
		const content = JSON.stringify([command, live.recorded, allowed()]);
		if (content !== shown) {
			// patching would reset "Copied"
			shown = content;
			patch(
				shell,
				h("h2", null, "The same in a shell"),
				h("pre", { class: "code" }, command),
				h(
					"p",
					{ class: "buttons" },
					copyButton(command),
					h("button", { type: "button", disabled: !live.recorded, onclick: save }, "Save as scenario"),
					allowed() && h("button", { type: "button", disabled: !live.recorded, onclick: startAfresh }, "Start a new scenario"),
				),
				h("small", null, `The scenario has ${plural(live.recorded, "fault")}.`),
			);
		}
		chart.setAttribute("height", String(lanesHeight(live)));
		chart.setAttribute("aria-label", `The last minute. Now: ${live.nodes.map((n) => `${n.name} ${words[n.state]}`).join(", ")}.`);
		map.redraw();
		redrawLanes();
	}
	return redraw;
}
