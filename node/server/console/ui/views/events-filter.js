// The search fields of the Events view. The address holds their values under the names of the API's parameters.

import { h, visible } from "../dom.js";
import { fullTime, list } from "../format.js";
import { suggestions } from "../suggest.js";
import { bounds, clockOf, preset } from "./events-period.js";

export const personExample = "patient/17; Ann Lee";

/**
 * Converts the text of a field Person, with semicolons, to the API's form, with line feeds.
 * @param {string} text
 */
export const personValue = (text) =>
	text
		.split(";")
		.map((value) => value.trim())
		.filter(Boolean)
		.join("\n");

/**
 * Pastes lines or cells as separate values. The browser would join them into one name, which matches nothing.
 * @param {ClipboardEvent} event
 */
export function pasteLines(event) {
	const input = /** @type {HTMLInputElement} */ (event.target);
	const values =
		event.clipboardData
			?.getData("text")
			.trim()
			.split(/[\r\n\t]+/) ?? [];
	if (values.length < 2) return;
	event.preventDefault();
	input.setRangeText(values.join("; "), input.selectionStart ?? 0, input.selectionEnd ?? 0, "end");
	for (const name of ["input", "change"]) input.dispatchEvent(new Event(name, { bubbles: true }));
}

/**
 * Returns the value of a filter in an address. person may be repeated, as in the API.
 * @param {URLSearchParams} search @param {string} name
 */
const valueOf = (search, name) => (name === "person" ? search.getAll(name).join("\n") : (search.getAll(name).at(-1) ?? ""));

/** The words for decisions. */
const verdicts = { permit: "permitted", warn: "warned", escalate: "needed approval", deny: "denied", emergency: "emergency" };

/**
 * The fields. Those with more set are hidden until asked for.
 * @type {{name: string, label: string, more?: boolean, type?: "time", choices?: Record<string, string>, example?: string}[]}
 */
const fields = [
	{ name: "kind", label: "Kind", example: "order.refund, or order.* for a prefix" },
	{ name: "person", label: "Person", example: `IDs and names, with semicolons between them: ${personExample}` },
	{ name: "subject", label: "Subject" },
	{ name: "actor", label: "Actor", example: "Who did it, as the sender claims" },
	{ name: "workspace", label: "Workspace" },
	{ name: "text", label: "Text in payloads" },
	{ name: "principal", label: "Sent by", more: true, example: "a principal" },
	{ name: "source", label: "Source", more: true },
	{ name: "id_prefix", label: "ID starts with", more: true },
	{ name: "verdict", label: "Verdict", more: true, choices: verdicts },
	{ name: "others", label: "Other subjects", more: true, choices: { omit: "left out", only: "only these", include: "included" } },
	{ name: "where", label: "Payload field", more: true, example: 'data.order == "4711"' },
	{ name: "event_time_from", label: "Happened from", more: true, type: "time" },
	{ name: "event_time_to", label: "Happened before", more: true, type: "time" },
	{ name: "time_from", label: "Recorded from", more: true, type: "time" },
	{ name: "time_to", label: "Recorded before", more: true, type: "time" },
	{ name: "from", label: "From entry", more: true },
	{ name: "to", label: "Before entry", more: true },
	{ name: "cause", label: "Caused by entry", more: true },
];

/** Matches the names in an address that concern time. */
const timely = /^(last|clock|(event_)?time_(from|to))$/;

/**
 * Reports whether a search has no fields but times. It then lists only users' events, unless it has "all".
 * @param {URLSearchParams} search
 */
export const browses = (search) => [...search.keys()].every((name) => name === "all" || name === "column" || timely.test(name));

/**
 * Returns a link to the events with a value in a field. It keeps the workspace, the period and the columns of the search.
 * @param {URLSearchParams} search @param {string} field @param {string} value @param {Attributes} attributes
 */
export function pivot(search, field, value, attributes = {}) {
	const kept = new URLSearchParams([...search].filter(([name]) => name === "workspace" || name === "column" || timely.test(name)));
	kept.set(field, value);
	return h("a", { href: `#events?${kept}`, ...attributes }, visible(value));
}

/**
 * Returns the API's parameters for the search in an address. A preset counts back from now, so all readers of one
 * search share one result.
 * @param {URLSearchParams} search @returns {Record<string, string>}
 */
export function parameters(search) {
	const { all, last, clock, column, ...filter } = Object.fromEntries([...search.keys()].map((name) => [name, valueOf(search, name)]));
	return { ...preset(search), ...filter, ...(all === undefined && browses(search) && { user_events: "true" }) };
}

/**
 * Returns the selection of a search: its parameters without those that only change the view.
 * @param {Filter} filter
 */
export const selection = ({ user_events, ...chosen }) => chosen;

/**
 * Quotes each value of the filter person, so that the reader sees where it was split.
 * @param {string} person
 */
export function anyOf(person) {
	const quoted = person.split("\n").map((value) => `“${value}”`);
	return list(quoted, "or");
}

/**
 * Returns the label and value of each parameter of a selection, including those without a field.
 * @param {Record<string, string>} chosen @returns {[string, string | HTMLElement][]}
 */
export const described = (chosen) =>
	Object.entries(chosen).map(([name, value]) => {
		const field = fields.find((f) => f.name === name);
		return [
			field?.label ?? name,
			field?.type === "time" && localTime(value)
				? fullTime(new Date(value))
				: visible(name === "person" ? anyOf(value) : (field?.choices?.[value] ?? value)),
		];
	});

/**
 * Converts RFC 3339 to the value of a field, in the reader's zone.
 * @param {string} text
 */
function localTime(text) {
	const d = new Date(text);
	return Number.isNaN(d.getTime()) ? "" : new Date(d.getTime() - d.getTimezoneOffset() * 60_000).toISOString().slice(0, 19);
}

/**
 * Returns the search form. It calls search with the new filter when the reader changes a field.
 * @param {(filter: URLSearchParams) => void} search @param {(HTMLElement | false)[]} buttons
 */
export function filterForm(search, buttons) {
	let filter = new URLSearchParams();
	const inputs = fields.map(({ name, type, choices, example, more }) =>
		choices
			? h(
					"select",
					{ name },
					h("option", { value: "" }, "any"),
					Object.entries(choices).map(([value, word]) => h("option", { value }, word)),
				)
			: h("input", {
					name,
					type: type ? "datetime-local" : "text",
					step: type && 1,
					min: type && "1700-01-01T00:00",
					max: type && "2200-01-01T00:00",
					title: example,
					placeholder: more && example,
					autocomplete: "off",
					autocapitalize: "off",
					spellcheck: "false",
					onpaste: name === "person" && pasteLines,
				}),
	);
	const labels = fields.map(({ name, label }, i) =>
		h(
			"label",
			{ class: name === "verdict" && "of-approvals" },
			h("span", null, label),
			inputs[i],
			(name === "kind" || name === "workspace") && suggestions(inputs[i], name),
		),
	);
	/** @type {HTMLButtonElement} */
	const more = h("button", { type: "button", onclick: () => expand(more.ariaExpanded !== "true") }, "More");
	/** @param {boolean} open */
	const expand = (open) => {
		more.ariaExpanded = String(open);
		form.classList.toggle("expanded", open);
	};
	/** @param {Event} event */
	const onchange = (event) => {
		const { name, value, type, validity } = /** @type {HTMLInputElement} */ (event.target);
		if (validity.rangeUnderflow) return; // the year is being typed
		const changed = new URLSearchParams(filter);
		// Spaces count in the searched text. Elsewhere, they come from copying.
		const text = name === "text" ? value : name === "person" ? personValue(value) : value.trim();
		text.trim() ? changed.set(name, type === "datetime-local" ? new Date(value).toISOString() : text) : changed.delete(name);
		if (bounds[clockOf(filter)].includes(name)) changed.delete("last");
		if (name === "person" && !text) changed.delete("others");
		search(changed);
	};
	/**
	 * A date without a time changes nothing, so Enter says what is missing.
	 * @param {KeyboardEvent} event
	 */
	const onkeydown = ({ key, target }) => key === "Enter" && target instanceof HTMLInputElement && target.reportValidity();
	const form = h(
		"form",
		{ class: "filter", role: "search", onchange, onkeydown, onsubmit: (/** @type {Event} */ event) => event.preventDefault() },
		h(
			"div",
			{ class: "fields" },
			labels.filter((_, i) => !fields[i].more),
		),
		h("div", { class: "buttons" }, more, buttons),
		h(
			"div",
			{ class: "fields more" },
			labels.filter((_, i) => fields[i].more),
		),
	);
	expand(false);
	return {
		form,
		/** @param {string} name */
		edit(name) {
			expand(true);
			inputs.find((input) => input.name === name)?.focus();
		},
		/** @param {URLSearchParams} shown */
		set(shown) {
			fields.forEach(({ name, type, more }, i) => {
				const value = valueOf(shown, name);
				if (value !== valueOf(filter, name)) inputs[i].value = type === "time" ? localTime(value) : value.replaceAll("\n", "; ");
				labels[i].classList.toggle("set", value !== "");
				// The histogram names the times.
				if (value && more && !bounds[clockOf(shown)].includes(name)) expand(true);
			});
			filter = shown;
		},
	};
}
