// The histogram of the Events view: the matches of the search over time. Choosing bars narrows the search to their time.
//
// The node counts from the newest entry back, for at most about a second per request. If it must read the entries, as
// for a search in payloads, the chart may therefore cover only the newest ones, until the reader asks for more.

import { get, poll } from "../api.js";
import { barEnd, barStart } from "../calendar.js";
import { canvas, h, patch, svg } from "../dom.js";
import { number, plural, time, times } from "../format.js";
import { session } from "../session.js";
import { advice, doubts, failure } from "../states.js";
import { breakdown } from "./events-counts.js";
import { bounds, clockOf, presetLength } from "./events-period.js";

/** The lengths of bars in seconds, as in the node. Each divides the next. */
const intervals = [1, 5, 10, 30, 60, 300, 600, 1800, 3600, 10800, 21600, 43200, 86400, 604800, 2419200, 31449600];
const maxBars = 72;

/**
 * The parameters that name the reader's zone. They become its present offset if the node doesn't know the name.
 * @type {Query}
 */
let zone = { time_zone: Intl.DateTimeFormat().resolvedOptions().timeZone };

/** @param {number} seconds */
const at = (seconds) => new Date(seconds * 1000);

/**
 * Returns "3 Nov 2026".
 * @param {Date} d
 */
const day = (d) => d.toDateString().replace(/^\w+ (\w+) 0?(\d+)/, "$2 $1");

/**
 * Returns "minute" or "5 minutes".
 * @param {number} seconds
 */
function period(seconds) {
	const [unit, size] = Object.entries({ week: 604800, day: 86400, hour: 3600, minute: 60 }).find(([, n]) => seconds % n === 0) ?? [
		"second",
		1,
	];
	return plural(seconds / size, unit).replace(/^1 /, "");
}

/**
 * Fills an element with the histogram of a search, until signal ends.
 * @param {HTMLElement} root @param {Filter} filter @param {URLSearchParams} search  Its form in the address.
 * @param {AbortSignal} signal
 * @param {(from: string, to: string) => void} narrow  Gets the chosen times, or "" for all times.
 * @param {(values: Record<string, string>) => void} change  Gets the filters that the reader chooses among the counts.
 */
export function histogram(root, filter, search, signal, narrow, change) {
	const clock = clockOf(search);
	const [since, until] = bounds[clock].map((name) => filter[name] ?? "");
	let interval = 1;
	/**
	 * By the start of the bar, in Unix seconds.
	 * @type {Map<number, number>}
	 */
	let counts = new Map();
	/**
	 * The starts of all periods from the first bar to the last, including the empty ones.
	 * @type {number[]}
	 */
	let places = [];
	/** The counts cover the sequences [low, high). */
	let [low, high, complete, loaded, busy] = [0, 0, true, false, false];
	/** The starts of the bar that the caption describes, and of the one at which a drag began. */
	let [pointed, anchor] = [NaN, NaN];
	let dragging = false;
	/** The width of a bar, in pixels. */
	let step = 1;
	/** @type {unknown} */
	let problem;
	/** The notice of a long search, from the page that ends at low. */
	let slow = "";
	let keepFocus = root.contains(document.activeElement);
	const focusedName = document.activeElement?.getAttribute("data-key");
	/** @type {HTMLElement | null} */
	let standIn = null;
	/** The node's doubts about the entries [low, high). */
	let undecided = 0;
	/** @type {Set<string>} */
	const hints = new Set();
	const byName = breakdown(filter, change, signal, restoreFocus);
	/**
	 * Actors cost nothing more if the node reads the entries anyway.
	 * @type {Query}
	 */
	const extras = { top: true, actors: filter.person || filter.text || filter.where ? true : undefined };
	const caption = h("p");
	const warnings = h("div", { class: "doubts", role: "status" });
	const picture = svg("svg", {
		role: "group",
		"aria-label": "Matches over time. The arrow keys move, and Enter narrows the search.",
		onkeydown,
		onpointerdown,
		onpointermove,
		onpointerup,
		onpointerleave: leave,
	});
	picture.addEventListener("focusout", () => dragging || leave());
	root.replaceChildren(caption, picture, byName.element, warnings);

	const endOf = (/** @type {number} */ start) => barEnd(start, interval);

	/** @param {Counted} page */
	function merge(page) {
		byName.add(page);
		undecided += page.undecided ?? 0;
		// The node's rules for the zone can differ from the browser's, but not by half a day.
		const margin = page.interval_seconds >= 86400 ? 43200 : 0;
		const all = [...counts, ...page.buckets.map((b) => [Date.parse(b.start) / 1000 + margin, b.count])];
		for (const candidate of intervals.filter((n) => n >= Math.max(interval, page.interval_seconds))) {
			[interval, counts] = [candidate, new Map()];
			for (const [t, n] of all) {
				const start = barStart(t, interval);
				counts.set(start, (counts.get(start) ?? 0) + n);
			}
			if (Math.max(...counts.keys()) - Math.min(...counts.keys()) < maxBars * interval) break;
		}
		places = [];
		for (let t = Math.min(...counts.keys()); t <= Math.max(...counts.keys()); t = endOf(t)) places.push(t);
	}

	/** @param {Query} range @returns {Promise<Counted>} */
	async function count(range) {
		const query = { ...filter, ...range, ...zone, clock: clock === "event" ? clock : "", consistency: "stale" };
		try {
			return await get("/v1/histogram", { ...query, ...extras }, signal);
		} catch (error) {
			if (Object(error).field !== "time_zone" || !zone.time_zone) throw error;
			zone = { utc_offset: -60 * new Date().getTimezoneOffset() };
			return count(range);
		}
	}

	/** Counts the new entries. If they are too many for one request, the chart starts again from them. */
	async function later() {
		if (loaded && high >= Math.min(Number(session.status?.head?.size), Number(filter.to) || Infinity)) return;
		const page = await count(loaded ? { from: Math.max(high, Number(filter.from ?? 0)) } : {});
		if (!loaded || !page.complete) [counts, interval, low, complete, slow] = [new Map(), 1, page.from, page.complete, page.notice ?? ""];
		if (!page.complete) {
			undecided = 0;
			byName.clear();
		}
		if (!loaded || page.undecided) page.hints?.forEach((hint) => hints.add(hint)); // a few new entries say little about a filter
		merge(page);
		[high, loaded, problem] = [Math.max(high, page.to), true, undefined];
		draw();
	}

	/** Counts the earlier entries, until all are counted or the reader stops it. */
	async function earlier() {
		if ((busy = !busy) === false) return draw();
		try {
			for (draw(); busy && !complete; draw()) {
				const page = await count({ to: low });
				if (page.to !== low) continue; // the chart has started again, or another loop was quicker
				page.hints?.forEach((hint) => hints.add(hint));
				merge(page);
				[low, complete, slow] = [page.from, page.complete, page.notice ?? ""];
			}
		} catch (error) {
			problem = error;
		}
		busy = false;
		draw();
	}

	/**
	 * The first and the last bar can reach beyond the period, but count only what is in it.
	 * @param {number} t
	 */
	const within = (t) => at(Math.min(Math.max(t, Date.parse(since) / 1000 || -Infinity), Date.parse(until) / 1000 || Infinity));

	/** @param {number} a @param {number} b  The starts of two bars. */
	function choose(a, b) {
		narrow(within(Math.min(a, b)).toISOString(), within(endOf(Math.max(a, b))).toISOString());
	}

	/** @param {number} start */
	function point(start) {
		pointed = start;
		draw();
	}

	function leave() {
		[pointed, anchor, dragging] = [NaN, NaN, false];
		queueMicrotask(draw); // a bar also loses the focus while it is removed
	}

	/**
	 * Returns the start of the period under the pointer. A drag may begin and end in a period without a bar.
	 * @param {PointerEvent} event
	 */
	function under({ clientX }) {
		const i = Math.floor((clientX - picture.getBoundingClientRect().left) / step);
		return places[Math.max(0, dragging ? Math.min(i, places.length - 1) : i)] ?? NaN;
	}

	/** @param {PointerEvent} event */
	function onpointerdown(event) {
		if ((dragging = event.button === 0 && counts.size > 0)) anchor = under(event);
	}

	/** @param {PointerEvent} event */
	function onpointermove(event) {
		const start = under(event);
		// Capturing earlier would take the click from the bar.
		if (dragging && start !== anchor) picture.setPointerCapture(event.pointerId);
		if (!Object.is(start, pointed)) point(start);
	}

	/** @param {PointerEvent} event */
	function onpointerup(event) {
		if (dragging && picture.hasPointerCapture(event.pointerId)) choose(anchor, under(event));
		[anchor, dragging] = [NaN, false];
	}

	/** @param {KeyboardEvent} event */
	function onkeydown(event) {
		const bars = [...picture.querySelectorAll("g")];
		const i = bars.findIndex((bar) => bar === event.target);
		const start = Number(bars[i]?.dataset.key);
		const next = { ArrowLeft: i - 1, ArrowRight: i + 1, Home: 0, End: bars.length - 1 }[event.key];
		if (next !== undefined) {
			const from = event.shiftKey ? anchor || start : NaN;
			bars[next]?.focus();
			anchor = from;
			draw();
		} else if (event.key === "Enter" || event.key === " ") {
			choose(anchor || start, start);
		} else {
			return;
		}
		event.preventDefault();
	}

	/** @param {number} start */
	function describe(start) {
		const [from, to] = times(within(start), within(endOf(start)));
		return `${plural(counts.get(start), "entry")} from ${from.textContent} to ${to.textContent}`;
	}

	const redraw = canvas(picture, signal, (width, height) => {
		if (!counts.size) return [];
		const starts = [...counts.keys()].sort((a, b) => a - b);
		const [first, last, top, base] = [starts[0], starts[starts.length - 1], Math.max(...counts.values()), height - 18];
		step = Math.min(48, width / places.length);
		const x = (/** @type {number} */ t) => places.indexOf(t) * step;
		const stop = counts.has(pointed) ? pointed : last;
		// A chart of several days has its labels at midnights.
		const unit = last - first >= 3 * 86400 ? Math.max(interval, 86400) : interval;
		/** @param {number} t */
		function label(t) {
			if (unit < 86400) return time(within(t)).textContent?.replace(unit < 60 ? "" : /:00$/, "");
			return day(within(t));
		}
		const room = unit >= 86400 ? 110 : at(first).toDateString() !== new Date().toDateString() ? 140 : 90;
		const every = Math.ceil(room / ((step * unit) / interval));
		const ticks = places.filter((t) => barStart(t, unit) === t).filter((t, i) => i % every === 0 && x(t) < width - 100);
		return [
			starts.map((t) => {
				const size = Math.max(2, ((base - 2) * (counts.get(t) ?? 0)) / top);
				const chosen = t === pointed || (t - anchor) * (t - pointed) <= 0;
				return svg(
					"g",
					{
						"data-key": t,
						role: "button",
						tabindex: t === stop ? 0 : -1,
						"aria-label": describe(t),
						class: `${chosen ? "chosen" : ""} ${!complete && t === first ? "unfinished" : ""}`,
						onfocus: () => point(t),
						onclick: () => choose(t, t),
					},
					svg("rect", { class: "column", x: x(t), y: 0, width: step, height: base }),
					svg("rect", { class: "bar", x: x(t), y: base - size, width: Math.max(1, step - (step > 8 ? 2 : 1)), height: size }),
				);
			}),
			svg("line", { class: "axis", x1: 0, x2: width, y1: base + 0.5, y2: base + 0.5 }),
			ticks.map((t) => svg("text", { x: x(t), y: height - 2 }, label(t))),
		];
	});

	function draw() {
		if (signal.aborted) return;
		const total = [...counts.values()].reduce((a, b) => a + b, 0);
		const button = (/** @type {string} */ label, /** @type {() => void} */ onclick) =>
			h("button", { type: "button", class: "as-link", onclick }, label);
		const ends = [since, until].map((t) => new Date(t));
		const [from, to] = ends.every(Number) ? times(...ends) : ends.map((d) => (Number(d) ? time(d) : ""));
		const last = presetLength(search);
		const range = last ? [` in the last ${last}`] : [from ? [" from ", from] : "", to ? [from ? " and before " : " before ", to] : ""];
		patch(
			caption,
			loaded &&
				h(
					"span",
					null,
					h("b", null, `${complete ? "" : "At least "}${plural(total, "entry")}`),
					...range,
					!complete && `: only the newest ${number(high - low)} of the chain's ${number(high)} were counted`,
				),
			loaded && !complete && button(busy ? "Stop counting" : "Count the rest", earlier),
			Boolean(from || to) && button("Show all times", () => narrow("", "")),
			total > 0 &&
				h(
					"small",
					null,
					counts.has(pointed) ? describe(pointed) : `Each bar is ${/^\d/.test(period(interval)) ? "" : "one "}${period(interval)}`,
				),
			busy && advice(slow),
			Boolean(problem) && failure(problem, "The chart is not up to date"),
		);
		patch(warnings, byName.spellings(), doubts({ undecided, hints }));
		root.classList.toggle("empty", loaded && !total);
		redraw();
		restoreFocus();
	}

	/** Returns the focus to the chosen name. Actors arrive later, so another control has it meanwhile. */
	function restoreFocus() {
		if (!keepFocus || !loaded || signal.aborted) return;
		if (standIn && document.activeElement !== standIn) return void (keepFocus = false);
		const sameName = [...root.querySelectorAll("button")].find((b) => b.dataset.key === focusedName);
		keepFocus = !sameName;
		standIn = sameName ?? standIn ?? root.querySelector('[tabindex="0"]') ?? root.querySelector("button");
		standIn?.focus();
	}

	poll(2000, signal, later, (error) => {
		// The list explains a wrong search.
		if (Object(error).status === 400 && Object(error).field !== "clock") root.classList.add("empty");
		else (problem = error), draw();
	});
}
