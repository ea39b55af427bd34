// The view that answers an access request. Its address is #access?person=…, with an optional workspace, from and until.

import { followDeletions } from "../acts.js";
import { dayStart } from "../calendar.js";
import { field, textInput } from "../dialog.js";
import { h, patch, visible } from "../dom.js";
import { readers } from "../entries.js";
import { plural } from "../format.js";
import { hasRole } from "../session.js";
import { doubts, failure, loading, narrowed, notAllowed, remarks, state } from "../states.js";
import { suggestions } from "../suggest.js";
import { answerPanel } from "./access-answer.js";
import { rivalIDs } from "./access-ids.js";
import { recall } from "./access-memory.js";
import { longDay } from "./access-page.js";
import { review } from "./access-review.js";
import { findPerson } from "./access-search.js";
import { anyOf, pasteLines, personExample, personValue } from "./events-filter.js";
import { spellingOffer } from "./events-people.js";

/** @param {URLSearchParams} search */
const personOf = (search) => search.getAll("person").join("\n");

/** @type {Show} */
export function show(root, route, signal) {
	if (!hasRole(...readers)) return void root.append(notAllowed("answer an access request", ["reader", "auditor"]));
	const inputs = {
		person: textInput({ placeholder: personExample, required: true, onpaste: pasteLines }),
		workspace: textInput({ placeholder: "all" }),
		from: h("input", { type: "date", min: "1700-01-01", max: "2199-12-31" }),
		until: h("input", { type: "date", min: "1700-01-01", max: "2199-12-31" }),
	};
	const below = h("div", { class: "found" });
	let end = new AbortController();
	signal.addEventListener("abort", () => end.abort());
	let search = route.query;

	/** @param {string} value */
	function add(value) {
		const next = new URLSearchParams(search);
		next.set("person", `${personOf(search)}\n${value}`);
		location.hash = `#access?${next}`;
	}

	/** Editing a field discards the results, so that nobody saves the page of another search. */
	function discard() {
		end.abort();
		end = new AbortController();
		below.replaceChildren();
	}

	/** @param {Event} event */
	function onsubmit(event) {
		event.preventDefault();
		const values = Object.entries(inputs).map(([name, { value }]) => [name, name === "person" ? personValue(value) : value.trim()]);
		const next = new URLSearchParams(values.filter(([, value]) => value));
		if (String(next) === String(search)) update({ ...route, query: next });
		else location.hash = `#access?${next}`;
	}

	/** @param {Route} to */
	function update({ query }) {
		search = query;
		discard();
		for (const [name, input] of Object.entries(inputs)) input.value = query.getAll(name).join("\n").replaceAll("\n", "; ");
		const values = personOf(query).split("\n").filter(Boolean);
		const [from, until] = [inputs.from.value, inputs.until.value];
		if (values.length === 0) inputs.person.focus();
		else if (until && from > until) patch(below, reversed(from, until));
		else load(workbench(values, add), end.signal);
	}

	/** @param {ReturnType<typeof workbench>} work @param {AbortSignal} current */
	async function load(work, current) {
		const filter = parameters(search);
		/** @param {unknown} error */
		const failed = (error) => current.aborted || below.replaceChildren(failure(error, "The search didn't work") ?? "");
		patch(below, loading("Searching"));
		/** @type {Findings | undefined} */
		let found;
		const searched = findPerson(filter, current, (done, total, notice) => patch(below, loading("Searching", done, total, notice)));
		followDeletions(current, async ({ affects }) => {
			await searched;
			if (!found?.items.some((item) => affects(item.sequence))) return;
			try {
				// The similar spellings may be erased too. Newer entries must not reach the page unseen.
				found = { ...(await findPerson({ ...filter, to: String(found.size) }, current, () => {})), at: found.at };
				if (!current.aborted) work.show(search, found);
			} catch (error) {
				failed(error);
			}
		});
		try {
			found = await searched;
			current.throwIfAborted();
			work.show(search, found);
			below.replaceChildren(work.element);
			work.element.querySelector("h2")?.focus();
		} catch (error) {
			failed(error);
		}
	}

	root.classList.add("page", "access");
	root.append(
		h(
			"header",
			{ class: "lead" },
			h("h1", null, "Answer an access request"),
			h("p", null, "Find a person's entries, decide what they may see, and download a page that they can read."),
		),
		h(
			"form",
			{ role: "search", onsubmit, oninput: discard },
			field("Person: all IDs and names, with semicolons between them", inputs.person),
			field("Workspace", inputs.workspace, suggestions(inputs.workspace, "workspace")),
			field("First day", inputs.from),
			field("Last day", inputs.until),
			h("button", null, "Search"),
		),
		below,
	);
	update(route);
	return update;
}

/** @param {string} from @param {string} until */
function reversed(from, until) {
	const text = `The first day, ${longDay(from)}, is after the last day, ${longDay(until)}. Swap them, or clear one.`;
	return h("div", { role: "alert" }, state("The days are in the wrong order", text));
}

/**
 * Returns the API's parameters. It passes on a day that it can't read, for the node to refuse.
 * @param {URLSearchParams} search @returns {Filter}
 */
function parameters(search) {
	/** @param {string} name @param {number} daysLater */
	function midnight(name, daysLater) {
		return dayStart(new Date(`${search.get(name)}T00:00`), daysLater).toJSON() ?? search.get(name) ?? "";
	}
	return {
		person: personOf(search),
		workspace: search.get("workspace") ?? "",
		event_time_from: midnight("from", 0),
		event_time_to: midnight("until", 1),
	};
}

/**
 * Says what else to search for. The node can suggest a name's ID, but not an ID's name.
 * @param {string} person @param {Findings} found
 */
function advice(person, { items }) {
	if (items.length === 0) return "Check the spelling, and try the person's other IDs, names and addresses.";
	const hasName = person.split("\n").some((value) => !/[\d/:_@]/.test(value));
	if (!hasName) return "This search misses entries that have only the person's name. Add the name above.";
	return "If your systems keep first names and surnames in separate fields, search for the surname too.";
}

/**
 * Returns the element for the results of one search.
 * @param {string[]} sought @param {(value: string) => void} add  Adds an ID or a name to the search.
 */
function workbench(sought, add) {
	const { choices, save } = recall(sought);
	let redraw = () => {};
	let redrawPanel = () => {};
	const [lead, groups] = [h("div", { class: "report" }), h("div", { class: "groups" })];
	const rows = review(groups, choices, add, { changed: () => redraw(), scrolled: () => redrawPanel() });
	const panel = answerPanel(choices, rows.reveal, () => redraw());
	return {
		element: h("div", { class: "workbench" }, h("div", null, lead, groups), panel.element),
		/** @param {URLSearchParams} search @param {Findings} found */
		show(search, found) {
			const offer = spellingOffer(found.spellings, add);
			const rivals = rivalIDs(sought);
			patch(
				lead,
				h("h2", { tabindex: -1 }, visible(`${plural(found.items.length, "entry")} with ${anyOf(personOf(search))}`)),
				h("p", { class: "to-answer" }, h("button", { type: "button", class: "as-link", onclick: panel.reveal }, "Go to the download")),
				offer && h("div", { class: "warning" }, offer),
				remarks([rivals && `“${rivals[0]}” and “${rivals[1]}” may be two people. Check that both IDs are this person's.`], "warning"),
				doubts(found),
				search.has("workspace") &&
					h("small", { class: "of-approvals" }, "Requests and denials are in the workspace system, so this search leaves them out."),
				found.partial && narrowed("Entries"),
				remarks([advice(personOf(search), found)]),
			);
			redrawPanel = () => {
				panel.draw(search, found);
				save();
			};
			redraw = () => {
				rows.draw(found.items);
				redrawPanel();
			};
			panel.closeQuestion(); // an erasure has changed the entries
			redraw();
		},
	};
}
