// The list of the Events view: a window of matching entries, newest first. It follows the chain while the reader is
// at its top, and loads more at either end. It drops rows at the other end, so memory stays bounded.

import { aborted, follow } from "../api.js";
import { h, patch, prose, visible } from "../dom.js";
import { pages } from "../entries.js";
import { number, plural, sentence } from "../format.js";
import { session } from "../session.js";
import { advice, failure, loading, state } from "../states.js";
import { tableHead } from "../table.js";
import { columnsOf } from "./events-columns.js";
import { clockOf, importedHint } from "./events-period.js";
import { rows } from "./events-row.js";

const pageRows = 100;
const maxRows = 500;

/** @param {Element | null} tr */
const sequenceOf = (tr) => Number(tr?.getAttribute("data-sequence"));

/**
 * Fills a scrolling element with the entries that match a filter, until signal ends.
 * @param {HTMLElement} scroller @param {URLSearchParams} params  The search in the address.
 * @param {Filter} filter  Its parameters for the API. @param {AbortSignal} signal
 * @param {(paused: boolean) => void} onpause  Is told when the list stops or starts following.
 * @param {(partial: boolean) => void} onpartial  Is told whether the caller's rights may have narrowed the list.
 */
export function entryList(scroller, params, filter, signal, onpause, onpartial) {
	const row = rows(scroller, params, signal);
	// A row's link covers all of it but the time, which has a tooltip.
	const onclick = (/** @type {Event} */ { target }) =>
		target instanceof HTMLTimeElement && target.closest("tr")?.querySelector("a")?.click();
	const [body, end, notice] = [h("tbody", { role: "rowgroup", onclick }), h("div", { class: "end" }), h("div", { class: "newer" })];
	const titles = {
		num: "Entry",
		time: clockOf(params) === "event" ? "Happened" : "Recorded",
		kind: "Kind",
		subject: "Subject",
		summary: "Summary",
		workspace: "Workspace",
		actor: "Claimed actor",
		by: "Sent by",
		verdict: "Verdict",
	};
	const chosen = columnsOf(params).map((path) => h("th", { class: "chosen" }, visible(path)));
	const heads = Object.entries(titles).flatMap(([name, title]) =>
		name === "summary" && chosen.length > 0 ? chosen : [h("th", { class: name === "verdict" ? "verdict of-approvals" : name }, title)],
	);
	scroller.replaceChildren(
		notice,
		h("table", { class: "entries", role: "table", "aria-label": "Entries, newest first" }, tableHead(heads), body),
		end,
	);

	// The rows are all matches in [low, high). high is undefined until the first page has arrived.
	let low = 0;
	/** @type {number | undefined} */
	let high;
	/** The position up to which the chain was followed, and the number of matches between high and it. */
	let [followed, newer] = [0, 0];
	let [paused, busy, stopped, selected] = [false, false, false, NaN];
	/** The length of the chain at the last page, and whether more pages follow. */
	let [size, searching] = [0, false];
	let partial = false;
	/** The last page's notice of a long search. */
	let slow = "";
	/** The epoch of the rows. In a later one, their sequences may belong to other entries. */
	const epoch = Number(session.status?.head?.epoch ?? 0);
	/** The value of high at the pause. */
	let pausedAt = 0;
	let watch = new AbortController();
	/**
	 * Why the list no longer follows the chain.
	 * @type {unknown}
	 */
	let broken;
	const retry = () => h("button", { type: "button", onclick: () => onpause(false) }, "Try again");

	/**
	 * Adds rows at one end without moving those on screen, unless the reader is at the top.
	 * @param {string[]} texts  Newest first. @param {boolean} above
	 */
	function add(texts, above) {
		const added = texts.map(row.make);
		const anchor = above ? (scroller.scrollTop > 0 || newer > 0) && body.firstElementChild : body.lastElementChild;
		const place = () => (anchor ? anchor.getBoundingClientRect().top : 0);
		const before = place();
		above ? body.prepend(...added) : body.append(...added);
		while (body.childElementCount > maxRows) {
			const gone = above ? body.lastElementChild : body.firstElementChild;
			if (above) low = sequenceOf(gone) + 1;
			else [high, newer] = [sequenceOf(gone), newer + 1];
			if (gone) gone.remove(), row.drop(gone);
		}
		if (anchor && anchor.isConnected) scroller.scrollTop += place() - before;
		mark();
	}

	/** Marks the selected row. It, or else the first, is the list's only stop for the Tab key. */
	function mark() {
		const current = body.querySelector(`[data-sequence="${selected}"]`);
		body.querySelector("[aria-current]")?.removeAttribute("aria-current");
		current?.setAttribute("aria-current", "true");
		body.querySelector('[tabindex="0"]')?.setAttribute("tabindex", "-1");
		(current ?? body).querySelector("a")?.setAttribute("tabindex", "0");
	}

	function drawNotice() {
		if (broken)
			return patch(notice, h("p", { role: "alert" }, prose(`New entries don't appear. ${sentence(Object(broken).message)} `), retry()));
		patch(
			notice,
			(paused || newer > 0) &&
				h(
					"p",
					null,
					paused && "Paused. ",
					`${plural(newer, "newer entry")}.`,
					!paused && h("button", { class: "plain", type: "button", onclick: () => onpause(false) }, "Go to the newest"),
				),
		);
	}

	/** @returns {void} */
	function drawEnd() {
		if (low > 0 && (searching || stopped)) {
			const searched = `${number(size - low)} of ${plural(size, "entry")}`;
			const onclick = () => ((stopped = !stopped), drawEnd(), load());
			return patch(
				end,
				stopped
					? state("The search is stopped", `It has covered ${searched}.`, advice(slow))
					: loading(`Searching: ${searched}`, size - low, size, slow),
				h("button", { type: "button", onclick }, stopped ? "Continue" : "Stop"),
			);
		}
		const clear = h("a", { href: "#events" }, "Clear the filter");
		const first = h("p", null, prose("Events appear here as they arrive. To submit one, run `exonode submit`."));
		const empty = [...params.keys()].some((name) => name !== "all" && name !== "column")
			? state(
					partial ? "No entry that you may see matches" : "No entry matches",
					"Fields must match exactly, except names and the payload's text. New matches appear here.",
					importedHint(params),
					clear,
				)
			: state(partial ? "There are no events that you may see yet" : "There are no events yet", first);
		patch(end, low === 0 && !body.firstChild && newer === 0 && empty);
	}

	/** Follows the chain from where the last stream ended. Browsers allow few connections, so hidden tabs don't. */
	function rewatch() {
		watch.abort();
		watch = new AbortController();
		if (high === undefined || document.hidden || signal.aborted || broken || filter.to) return;
		if (epoch && Number(session.status?.head?.epoch) > epoch) {
			broken = new Error("the cluster was restored or recovered");
			return drawNotice();
		}
		follow("/v1/watch", { ...filter, from: followed }, watch.signal, arrive).catch((error) => {
			if (aborted(error)) return;
			broken = error;
			drawNotice();
		});
	}

	/**
	 * Matches that wait for the next frame, newest first.
	 * @type {string[]}
	 */
	let arrived = [];

	/** @param {string[]} texts */
	function arrive(texts) {
		followed = JSON.parse(texts[texts.length - 1]).sequence + 1;
		// The row with the keyboard's focus must not be pushed out.
		const focused = body.querySelector(":focus-visible")?.closest("tr");
		const crowded = focused && focused.sectionRowIndex + arrived.length + texts.length >= maxRows;
		if (paused || newer > 0 || scroller.scrollTop > 0 || crowded) newer += texts.length;
		else arrived = [...texts.reverse(), ...arrived].slice(0, maxRows + 1);
		drawNotice();
		// After a long absence or in a flood, starting again is quicker than catching up.
		if (arrived.length > maxRows && Number(session.status?.head?.size) - followed > 10 * maxRows) onpause(false);
	}

	function flush() {
		if (arrived.length === 0) return;
		high = JSON.parse(arrived[0]).sequence + 1;
		add(arrived.splice(0), true);
		if (!end.querySelector("[role=alert]")) drawEnd();
	}

	/** Loads the next rows below the window, with progress. */
	async function older() {
		const to = high === undefined ? filter.to : low;
		let [found, reached] = [0, low];
		for await (const page of pages({ ...filter, reverse: true, limit: pageRows, to }, signal)) {
			const top = Math.min(page.size, Number(to || Infinity));
			onpartial((partial = page.partial));
			if (high === undefined) {
				high = followed = top;
				rewatch();
			}
			if (low !== reached) return; // new entries have pushed rows out meanwhile
			low = reached = page.last ? 0 : top - page.scanned;
			add(page.texts, false);
			found += page.texts.length;
			[size, searching, slow] = [page.size, !page.last && found < pageRows, page.notice];
			drawEnd();
			if (stopped || !searching) return;
		}
	}

	/** Loads the next rows above the window. */
	async function later() {
		for await (const { texts, last } of pages({ ...filter, limit: pageRows, from: high, to: followed }, signal)) {
			if (texts.length === 0 && !last) continue;
			if (texts.length > 0) high = JSON.parse(texts[texts.length - 1]).sequence + 1;
			add(texts.reverse(), true);
			newer = texts.length ? Math.max(0, newer - texts.length) : 0;
			return;
		}
	}

	/** Loads rows while the reader is near an end of the window. */
	async function load() {
		if (busy) return;
		busy = true;
		try {
			while (!signal.aborted && (high === undefined || scroller.clientHeight > 0)) {
				const below = scroller.scrollHeight - scroller.scrollTop - scroller.clientHeight;
				flush();
				if (high === undefined || (low > 0 && below < 600 && !stopped)) await older();
				else if (newer > 0 && scroller.scrollTop < 600 && (!paused || high < pausedAt)) await later();
				else break;
				drawNotice();
			}
			busy = false;
		} catch (error) {
			failed(error); // and stay busy
		}
	}

	/** @param {unknown} error */
	function failed(error) {
		if (aborted(error)) return;
		watch.abort();
		patch(end, failure(error, "The search didn't work"), retry());
	}

	// A click is lost if its row moves while the button is down.
	const timer = setInterval(() => body.matches(":active") || flush(), 200);
	scroller.addEventListener("scroll", load, { signal, passive: true });
	document.addEventListener("visibilitychange", rewatch, { signal });
	signal.addEventListener("abort", () => (clearInterval(timer), watch.abort()));
	patch(end, loading());
	load();
	return {
		/** Returns the payload fields of each row. */
		payloads: () => [...body.children].map(row.fields),
		pause() {
			flush();
			[paused, pausedAt] = [true, high ?? 0];
			drawNotice();
		},
		/** @param {number} sequence */
		select(sequence) {
			selected = sequence;
			mark();
		},
	};
}
