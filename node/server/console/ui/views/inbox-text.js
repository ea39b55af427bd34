// Shows texts, payloads and commands so that no character is hidden from an approver.

import { h } from "../dom.js";
import { indent } from "../json.js";
import { bytes } from "../keys.js";

/** Characters without a glyph of their own, as on the command line. */
const hidden = /([^\p{L}\p{M}\p{N}\p{P}\p{S} ]+|\p{Default_Ignorable_Code_Point}+)/u;

/**
 * Returns text with its invisible characters spelt out and marked. It is stricter than visible in dom.js, because
 * approvers sign this text.
 * @param {string} text @param {boolean} lines  Line feeds break lines.
 */
export function exact(text = "", lines = false) {
	const spell = (/** @type {string} */ c) =>
		c === "\n" ? (lines ? c : "\\n") : c === "\t" ? "\\t" : `\\u{${c.codePointAt(0)?.toString(16)}}`;
	const element = h("bdi");
	let plain = "";
	text.split(hidden).forEach((part, i) => {
		if (i % 2 === 0 || (lines && /^\n+$/.test(part))) return void (plain += part);
		element.append(plain, h("span", { class: "hidden-character" }, [...part].map(spell).join("")));
		plain = "";
	});
	element.append(plain);
	return element;
}

/**
 * Decodes a payload. It returns null unless that is UTF-8.
 * @param {string | undefined} data  In base64.
 */
export function textOf(data) {
	try {
		return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes(data));
	} catch {
		return null;
	}
}

/**
 * Indents JSON, and returns other text as it is.
 * @param {string} text
 */
function indented(text) {
	try {
		JSON.parse(text);
	} catch {
		return text;
	}
	return indent(text.replace(/("[^"\\]*(?:\\.[^"\\]*)*")|\s+/g, "$1"));
}

/**
 * Shows a payload in full.
 * @param {string} text
 */
export const block = (text) => h("pre", { class: "code whole" }, exact(indented(text), true));

/**
 * Shows a payload in full, in hex if it is binary.
 * @param {string | undefined} data  In base64.
 */
export function payload(data) {
	return block(textOf(data) ?? `Binary data, in hex:\n${[...bytes(data)].map((b) => b.toString(16).padStart(2, "0")).join(" ")}`);
}

/**
 * Shows a program and its arguments as a shell reads them.
 * @param {string[]} args
 */
export function commandLine(args) {
	const words = args.map((arg) => (/^[\w%+,./:=@-]+$/.test(arg) ? arg : `'${arg.replaceAll("'", "'\\''")}'`));
	return h("pre", { class: "code whole runs" }, exact(words.join(" ")));
}
