// The parts that Inbox and People share: a list beside the chosen item, text that hides nothing, and the caller's key.

import { h, icon, patch, prose } from "../dom.js";
import { indent } from "../json.js";
import { bytes, importKey, loadKey, noCrypto, registered, removeKey } from "../keys.js";
import { changes, session } from "../session.js";
import { failure } from "../states.js";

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

/**
 * Returns labelled values, without the empty ones. Strings are shown exactly.
 * @param {Child[][]} rows
 */
export function facts(...rows) {
	return h(
		"dl",
		{ class: "facts" },
		rows
			.filter(([, value]) => value)
			.map(([name, value]) => [h("dt", null, name), h("dd", null, typeof value === "string" ? exact(value) : value)]),
	);
}

/** @param {string} title @param {Child[]} children */
export const section = (title, ...children) => h("section", { "data-key": title }, h("h3", null, title), ...children);

/** @param {Child} title @param {Child[]} lead */
export const heading = (title, ...lead) => h("header", null, h("h2", null, title), h("p", null, ...lead));

/** @param {string} href @param {boolean} current @param {string} title @param {Child} left @param {Child} right @param {string} [summary] */
export function row(href, current, title, left, right, summary) {
	return h(
		"li",
		{ "data-key": href },
		h(
			"a",
			{ href, "aria-current": current && "true" },
			h("b", null, exact(title)),
			summary && h("code", null, exact(summary)),
			h("span", null, left),
			h("small", null, right),
		),
	);
}

/** The outcomes that can still change. */
export const unsettled = ["waiting", "approved", "started", "permitted"];

/**
 * Returns the state of an outcome, with its sign.
 * @param {string} state
 */
export function outcomeWord(state) {
	const word = { waiting: "waits for approval", approved: "waits for the caller", "not-run": "not run" }[state] ?? state;
	const sign = unsettled.includes(state)
		? "wait"
		: /^(succeeded|recorded|reported)$/.test(state)
			? "check"
			: /^(failed|un)/.test(state)
				? "warn"
				: "cross";
	return h("span", { class: `outcome ${state}` }, icon(sign), word);
}

/**
 * Fills a view with a list and a pane. Arrows move through the list, and Escape returns to it.
 * @param {HTMLElement} root @param {string} name
 */
export function panes(root, name) {
	const home = `#${name.toLowerCase()}`;
	const list = h("nav", { class: "queue", "aria-label": name });
	const pane = h("article", { class: "pane", tabindex: -1 });
	root.classList.add("panes");
	root.append(h("h1", { class: "unseen" }, name), list, h("a", { class: "to-list", href: home }, `Back to ${name}`), pane);
	list.onkeydown = (event) => {
		const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
		const links = [...list.querySelectorAll("a")];
		if (step) event.preventDefault(), links[links.findIndex((a) => a === event.target) + step]?.focus();
	};
	list.onclick = (event) => {
		if (event.target instanceof Element && event.target.closest("a")) requestAnimationFrame(() => pane.focus());
	};
	pane.onkeydown = (event) => {
		if (event.key !== "Escape" || event.defaultPrevented) return;
		const current = /** @type {HTMLElement | null} */ (list.querySelector("[aria-current]"));
		if (!list.offsetParent) location.hash = home;
		requestAnimationFrame(() => current?.focus());
	};
	return { list, pane };
}

/** @param {AbortSignal} signal @param {() => void} changed  Is called when the result of ready may have changed. */
export function keyLine(signal, changed = () => {}) {
	const element = h("div", { class: "key-line" });
	/** @type {Key | undefined} */
	let key;
	/** @type {unknown} */
	let problem;
	const ready = () => Boolean(session.me?.open || (key && registered(key)));

	/** @param {() => Promise<unknown>} change */
	async function apply(change) {
		try {
			await change();
			[key, problem] = [await loadKey(), null];
		} catch (error) {
			problem = error;
		}
		draw();
		if (problem) element.scrollIntoView({ block: "nearest" });
	}

	/** @param {Event} event */
	function onchange(event) {
		const input = /** @type {HTMLInputElement} */ (event.currentTarget);
		const file = input.files?.[0];
		if (file) apply(() => importKey(file)).then(() => (input.value = ""));
	}

	function draw() {
		const { name, keys } = session.me?.principal ?? {};
		const remove = h("button", { type: "button", class: "as-link", onclick: () => apply(removeKey) }, "Remove key");
		const choose = [
			h("button", { type: "button", onclick: () => element.querySelector("input")?.click() }, "Import key"),
			h("input", { type: "file", hidden: true, onchange }),
		];
		patch(
			element,
			h(
				"p",
				null,
				key && ready()
					? h("span", null, "Decisions are signed with your key ", h("code", null, key.id), ", which never leaves this browser. ", remove)
					: key
						? h("span", { class: "alarm" }, "The key in this browser was revoked. Remove it, and import your current key. ", remove)
						: keys?.some((k) => !k.revoked)
							? [choose, h("span", null, `To sign decisions, import your key file (${name}.key) once. It stays in this browser.`)]
							: h(
									"span",
									{ class: "alarm" },
									prose(`Decisions are signed, but no key is registered to ${name}. Run \`exonode key new\` and \`exonode key register\`.`),
								),
			),
			Boolean(problem) && failure(problem, "The key can't be used"),
		);
		changed();
	}

	if (noCrypto && !session.me?.open) {
		element.append(
			h(
				"p",
				{ class: "alarm" },
				h("span", null, prose(`This page can't sign. ${noCrypto} Use HTTPS, an SSH tunnel or \`exonode request\`.`)),
			),
		);
	} else if (!session.me?.open) {
		apply(async () => {}).then(() => changes.addEventListener("change", draw, { signal }));
	}
	return { element, ready };
}
