// The layout that Inbox and People share: a list beside the chosen item.

import { h, icon } from "../dom.js";
import { exact } from "./inbox-text.js";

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
