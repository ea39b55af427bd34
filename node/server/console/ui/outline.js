// Shows JSON without its punctuation: as fields for one line, or as an outline. Both have limits, whatever the payload.

import { h, visible } from "./dom.js";
import { number } from "./format.js";
import { elements } from "./json.js";

/** The most levels, and for an outline, the most fields in all and the most characters of a name or value. */
const [maxDepth, maxFields, maxText] = [8, 300, 2000];

/**
 * Returns the names and JSON texts of an object's or array's parts. It keeps repeated names. Other values have no parts.
 * @param {string} json @returns {[name: string | number, value: string][]}
 */
export function parts(json) {
	if (json[0] === "[") return [...elements(json).entries()];
	return json[0] === "{" ? elements(json).flatMap((name, i, all) => (i % 2 ? [] : [[JSON.parse(name), all[i + 1]]])) : [];
}

/** @param {string} json */
const plain = (json) => (json[0] === '"' ? JSON.parse(json) : json);

/** @param {string} text @param {number} most */
export const cut = (text, most) => (text.length > most ? `${text.slice(0, most)}…` : text);

/**
 * Yields the paths and texts of a value's fields, such as ["items[0].sku", "A-1"] and ["tags", "[a, b]"]. It skips an empty value only
 * at the top: "after.role: null" can be the point of an event.
 * @param {string} path @param {string} json @returns {Generator<[path: string, text: string]>}
 */
export function* flattened(path, json, depth = 1, deepest = maxDepth) {
	if (depth === 1 && /^(""|\[\]|\{\}|null)$/.test(json)) return;
	const inner = parts(json);
	if (inner.length === 0) yield [path, plain(json) || json];
	else if (json[0] === "[" && inner.every(([, value]) => !"{[".includes(value[0])))
		yield [path, `[${inner.map(([, value]) => plain(value)).join(", ")}]`];
	else if (depth >= deepest) yield [path, "…"];
	else
		for (const [name, value] of inner)
			yield* flattened(path + (typeof name === "number" ? `[${name}]` : path ? `.${name}` : name), value, depth + 1, deepest);
}

/**
 * Returns a value as nested lists that the reader can fold.
 * @param {string} json @returns {HTMLElement}
 */
export function outline(json, budget = { fields: maxFields }, depth = 0) {
	const inner = parts(json);
	if (inner.length === 0)
		return h("bdi", { class: json[0] === '"' && json !== '""' ? "" : "literal" }, visible(cut(plain(json) || json, maxText)));
	// A level takes its share before those below it, so a long list doesn't hide the fields that follow it.
	const shown = inner.slice(0, depth < maxDepth ? Math.min(budget.fields, maxFields / 3) : 0);
	budget.fields -= shown.length;
	return h(
		"ul",
		null,
		shown.map(([name, value]) => {
			const [label, content] = [
				h("bdi", { class: "name" }, typeof name === "number" ? `[${name}]` : visible(cut(name, maxText))),
				outline(value, budget, depth + 1),
			];
			return h(
				"li",
				null,
				content.tagName === "UL" ? h("details", { open: true }, h("summary", null, label), content) : [label, ": ", content],
			);
		}),
		shown.length < inner.length && h("li", { class: "name" }, `… and ${number(inner.length - shown.length)} more in the JSON below`),
	);
}
