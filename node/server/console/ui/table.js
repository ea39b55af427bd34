// Builds tables.

import { h } from "./dom.js";

/**
 * Returns a table, unless it has no rows. On a narrow screen, they become lists of labelled values.
 * @param {string[]} columns  "#" before a title marks numbers. A column of buttons has the title "".
 * @param {Child[][]} rows
 */
export function table(columns, rows) {
	const titles = columns.map((title) => title.replace(/^#/, ""));
	const classes = columns.map((title) => (title ? title.startsWith("#") && "num" : "actions"));
	return (
		rows.length > 0 &&
		h(
			"table",
			{ class: "stacking" },
			tableHead(titles.map((title, i) => h(title ? "th" : "td", { class: classes[i] }, title))),
			h(
				"tbody",
				null,
				rows.map((cells) =>
					h(
						"tr",
						null,
						cells.map((cell, i) => h("td", { class: classes[i], "data-label": titles[i] }, cell)),
					),
				),
			),
		)
	);
}

/**
 * Returns a button whose label starts with its text, so that people who use voice control can say what they see.
 * @param {string} text @param {string} row  Such as "hold case-7". @param {() => unknown} onclick
 */
export const rowButton = (text, row, onclick) =>
	h("button", { type: "button", class: "as-link", "aria-label": `${text.replace(/…$/, "")}: ${row}`, onclick }, text);

/** @param {Child[]} cells */
export const tableHead = (...cells) => h("thead", null, h("tr", null, ...cells));
