// The panel that shapes the page for the person who asked, and saves it.

import { field, textInput } from "../dialog.js";
import { download, h, patch, visible } from "../dom.js";
import { fileName } from "../files.js";
import { plural } from "../format.js";
import { headingFields } from "../letter.js";
import { cut } from "../outline.js";
import { remarks } from "../states.js";
import { accessPage, defaultTitle, omissions } from "./access-page.js";
import { askAboutUnseen } from "./access-unseen.js";
import { inWords, reword, wordingOf } from "./access-words.js";

/** The most kinds and fields that the panel lists. */
const maxListed = 200;

/**
 * Returns the panel, and the functions that draw it, scroll to it, and close its question.
 * @param {import("./access-choices.js").Choices} choices
 * @param {(items: Item[]) => void} showEntries @param {() => void} changed
 */
export function answerPanel(choices, showEntries, changed) {
	const heading = headingFields(choices.heading ?? { title: defaultTitle, reference: "" });
	heading.element.addEventListener("input", () => {
		choices.heading = heading.typed();
		changed();
	});
	/** @type {Dialog | undefined} */
	let question;
	const rest = h("div", { class: "report" });
	const element = h("section", { class: "answer report", "aria-label": "The page" }, h("h2", null, "The page"), heading.element, rest);

	/** @param {string} label @param {boolean} checked @param {(checked: boolean) => unknown} set */
	function box(label, checked, set) {
		/** @param {{target: HTMLInputElement}} event */
		function onchange({ target }) {
			set(target.checked);
			changed();
		}
		return h("label", { class: "stay", "data-key": label }, h("input", { type: "checkbox", checked, onchange }), label);
	}

	/** @param {string} name */
	const fieldBox = (name) =>
		box(visible(cut(inWords(name), 80)) || "Text without a name", !choices.hiddenFields.has(name), (checked) =>
			checked ? choices.hiddenFields.delete(name) : choices.hiddenFields.add(name),
		);

	/** @param {string} kind */
	function wording(kind) {
		/** @param {{target: HTMLInputElement}} event */
		function oninput({ target }) {
			reword(kind, target.value);
			changed();
		}
		return field(kind, textInput({ name: "wording", "data-key": kind, value: wordingOf(kind), oninput }));
	}

	/** @param {string} summary @param {HTMLElement[]} controls */
	const fold = (summary, controls) =>
		h(
			"details",
			{ hidden: controls.length === 0 },
			h("summary", null, summary),
			h(
				"div",
				{ class: "ticks" },
				controls.slice(0, maxListed),
				controls.length > maxListed && h("small", null, `Only the first ${maxListed} are listed.`),
			),
		);

	/**
	 * Returns an actor that a payload on the page would reveal. It looks for the first 200.
	 * @param {Item[]} items
	 */
	function actorInPayloads(items) {
		const shown = items
			.flatMap(choices.fields)
			.map(({ text }) => text)
			.join("\n");
		const actors = new Set(items.filter((item) => item.group !== "acted").map((item) => item.by));
		return [...actors].slice(0, maxListed).find((actor) => shown.includes(actor));
	}

	/**
	 * Saves the page. It has an entry that wasn't on screen only if the officer says so for this download.
	 * @param {URLSearchParams} search @param {Findings} found
	 */
	function save(search, found) {
		const typed = heading.read();
		if (!typed) return;
		const name = fileName("access-request", [typed.reference, ...search.getAll("person")], "html");
		const include = () => download(name, accessPage(search, found, choices, typed));
		const omit = () => download(name, accessPage(search, found, choices.withoutUnseen(found.items), typed));
		const unseen = choices.unseen(found.items);
		if (unseen.length === 0) return omit();
		const listed = found.items.filter((item) => choices.showing(item) !== "none");
		question = askAboutUnseen(unseen.length, listed.length, { show: () => showEntries(unseen), include, omit });
	}

	/** @param {URLSearchParams} search @param {Findings} found */
	function draw(search, found) {
		const listed = found.items.filter((item) => choices.showing(item) !== "none");
		const withPayload = listed.filter((item) => choices.showing(item) === "full");
		const names = new Set(withPayload.flatMap((item) => item.fields.map(({ name }) => name)));
		const kinds = new Set(listed.map((item) => item.kind));
		const leak = !choices.namesActors && actorInPayloads(found.items);
		const unseen = choices.unseen(found.items);
		patch(
			rest,
			box("Say who acted", choices.namesActors, (checked) => (choices.namesActors = checked)),
			h("div", { class: "report", hidden: !leak }, remarks([leak && `A payload on the page still has the actor “${leak}”.`], "warning")),
			fold("Choose payload fields", [...names].map(fieldBox)),
			fold("Reword the kinds", [...kinds].sort().map(wording)),
			h(
				"button",
				{ type: "button", class: "main", onclick: () => save(search, found) },
				`Download page with ${plural(listed.length, "entry")}`,
			),
			remarks([unseen.length > 0 && `Not yet on screen: ${plural(unseen.length, "entry")}.`, ...omissions(found, choices)]),
		);
	}

	function reveal() {
		element.scrollIntoView();
		element.querySelector("input")?.focus({ preventScroll: true });
	}
	return { element, draw, reveal, closeQuestion: () => question?.close() };
}
