// The search fields of the Events view. The address holds their values under the names of the API's parameters.

import { h } from "../dom.js";
import { time } from "../format.js";

/**
 * The fields. Those with more set are hidden until asked for.
 * @type {{name: string, label: string, more?: boolean, type?: "time" | "choice", example?: string}[]}
 */
const fields = [
	{ name: "kind", label: "Kind", example: "order.refund, or order.* for a prefix" },
	{ name: "subject", label: "Subject" },
	{ name: "principal", label: "By" },
	{ name: "workspace", label: "Workspace" },
	{ name: "text", label: "Text in payloads" },
	{ name: "source", label: "Source", more: true },
	{ name: "id_prefix", label: "ID starts with", more: true },
	{ name: "verdict", label: "Verdict", more: true, type: "choice" },
	{ name: "where", label: "Payload field", more: true, example: 'data.order == "4711"' },
	{ name: "time_from", label: "Recorded from", more: true, type: "time" },
	{ name: "time_to", label: "Recorded before", more: true, type: "time" },
	{ name: "event_time_from", label: "Happened from", more: true, type: "time" },
	{ name: "event_time_to", label: "Happened before", more: true, type: "time" },
	{ name: "from", label: "From entry", more: true },
	{ name: "to", label: "Before entry", more: true },
	{ name: "cause", label: "Caused by entry", more: true },
];

/**
 * Reports whether a search has no fields but times. It then lists only users' events, unless it has "all".
 * @param {URLSearchParams} search
 */
export const browses = (search) => [...search.keys()].every((name) => /^(all|time_from|time_to)$/.test(name));

/**
 * Returns the API's parameters for the search in an address.
 * @param {URLSearchParams} search @returns {Record<string, string>}
 */
export function parameters(search) {
	const { all, ...filter } = Object.fromEntries(search);
	return all === undefined && browses(search) ? { ...filter, user_events: "true" } : filter;
}

/**
 * Returns the selection of a search: its parameters without those that only change the view.
 * @param {URLSearchParams} search
 */
export function selection(search) {
	const { user_events, ...chosen } = parameters(search);
	return chosen;
}

/**
 * Returns the label and value of each parameter of a selection, including those without a field.
 * @param {Record<string, string>} chosen @returns {[string, string | HTMLElement][]}
 */
export const described = (chosen) => Object.entries(chosen).map(([name, value]) => {
	const field = fields.find((f) => f.name === name);
	return [field?.label ?? name, field?.type === "time" && localTime(value) ? time(new Date(value)) : value];
});

/** The words for decisions. */
const verdicts = { permit: "permitted", warn: "warned", escalate: "needed approval", deny: "denied", emergency: "emergency" };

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
	const inputs = fields.map(({ name, type, example, more }) => (type === "choice"
		? h("select", { name }, h("option", { value: "" }, "any"), Object.entries(verdicts).map(([value, word]) => h("option", { value }, word)))
		: h("input", { name, type: type ? "datetime-local" : "text", step: type && 1, min: type && "1700-01-01T00:00", max: type && "2200-01-01T00:00",
			title: example, placeholder: more && example, autocomplete: "off", autocapitalize: "off", spellcheck: "false" })));
	const labels = fields.map(({ label }, i) => h("label", null, h("span", null, label), inputs[i]));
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
		const text = name === "text" ? value : value.trim();
		text ? changed.set(name, type === "datetime-local" ? new Date(value).toISOString() : text) : changed.delete(name);
		search(changed);
	};
	/**
	 * A date without a time changes nothing, so Enter says what is missing.
	 * @param {KeyboardEvent} event
	 */
	const onkeydown = ({ key, target }) => key === "Enter" && target instanceof HTMLInputElement && target.reportValidity();
	const form = h("form", { class: "filter", role: "search", onchange, onkeydown, onsubmit: (/** @type {Event} */ event) => event.preventDefault() },
		h("div", { class: "fields" }, labels.filter((_, i) => !fields[i].more)),
		h("div", { class: "buttons" }, more, buttons),
		h("div", { class: "fields more" }, labels.filter((_, i) => fields[i].more)));
	expand(false);
	return {
		form,
		/** @param {URLSearchParams} shown */
		set(shown) {
			fields.forEach(({ name, type, more }, i) => {
				const value = shown.getAll(name).at(-1) ?? "";
				if (value !== (filter.get(name) ?? "")) inputs[i].value = type === "time" ? localTime(value) : value;
				labels[i].classList.toggle("set", value !== "");
				// The histogram names the times.
				if (value && !name.startsWith("time_") && (more || (i > 1 && matchMedia("(max-width: 900px)").matches))) expand(true);
			});
			filter = shown;
		},
	};
}
