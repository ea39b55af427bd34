// Takes JSON apart as text, and shows it as fields for one line or as an outline. Both have limits, whatever the payload.
// JSON.parse would round large numbers and drop repeated keys, and the console must show payloads as they were recorded.

import { h, visible } from "./dom.js";
import { number } from "./format.js";

/**
 * Yields the positions of brackets, commas and colons outside strings.
 * @param {string} text
 */
function* punctuation(text) {
	for (let i = 0; i < text.length; i++) {
		if (text[i] === '"') while (++i < text.length && text[i] !== '"') i += Number(text[i] === "\\");
		else if ("{}[],:".includes(text[i])) yield i;
	}
}

/**
 * Returns the texts of an array's elements, or of an object's keys and values in turn.
 * @param {string} text
 */
export function elements(text) {
	const parts = [];
	let [depth, start] = [0, 0];
	for (const i of punctuation(text)) {
		const [opens, closes] = ["{[".includes(text[i]), "}]".includes(text[i])];
		if (!opens && depth === 1) parts.push(text.slice(start, i).trim());
		if (depth === (opens ? 0 : 1)) start = i + 1;
		depth += Number(opens) - Number(closes);
	}
	return parts.filter(Boolean);
}

/**
 * Returns the texts of an object's values, by key.
 * @param {string} text @returns {Map<string, string>}
 */
export function members(text) {
	const parts = elements(text);
	return new Map(parts.flatMap((part, i) => (i % 2 ? [] : [[JSON.parse(part), parts[i + 1]]])));
}

/**
 * Indents compact JSON.
 * @param {string} text
 */
export function indent(text) {
	let [out, depth, start] = ["", 0, 0];
	const line = () => "\n" + "  ".repeat(Math.min(depth, 20));
	for (const i of punctuation(text)) {
		const c = text[i];
		out += text.slice(start, i);
		start = i + 1;
		if (c === "{" || c === "[") out += (depth++, "}]".includes(text[i + 1]) ? c : c + line());
		else if (c === "}" || c === "]") out += (depth--, "{[".includes(text[i - 1]) ? c : line() + c);
		else out += c === "," ? c + line() : ": ";
	}
	return out + text.slice(start);
}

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
export function* flattened(path, json, depth = 1) {
	if (depth === 1 && /^(""|\[\]|\{\}|null)$/.test(json)) return;
	const inner = parts(json);
	if (inner.length === 0) yield [path, plain(json) || json];
	else if (json[0] === "[" && inner.every(([, value]) => !"{[".includes(value[0])))
		yield [path, `[${inner.map(([, value]) => plain(value)).join(", ")}]`];
	else if (depth >= maxDepth) yield [path, "…"];
	else
		for (const [name, value] of inner)
			yield* flattened(path + (typeof name === "number" ? `[${name}]` : path ? `.${name}` : name), value, depth + 1);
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
