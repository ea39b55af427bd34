// Draws effects against their thresholds.

import { h, svg } from "./dom.js";

/** Returns "0.60". It never rounds, since a ten-thousandth can decide. */
export const decimal = new Intl.NumberFormat("en-GB", { minimumFractionDigits: 2, maximumFractionDigits: 4 }).format;

/**
 * Returns the highest threshold that a score exceeds, if any.
 * @param {Score} score
 */
export const exceeded = ({ value, elevate, reject }) => [reject, elevate].find((limit) => limit !== undefined && value > limit);

/**
 * Returns a score's value. A norm has two decimals, unless that would put it on the other side of its threshold.
 * @param {Score} score
 */
export function value(score) {
	const rounded = Math.round(score.value * 100) / 100;
	return decimal(score.name === "norm" && rounded > score.elevate === score.value > score.elevate ? rounded : score.value);
}

/**
 * Returns "above 0.55", "at 0.55" or "below 0.55".
 * @param {Score} score
 */
export function position(score) {
	const limit = exceeded(score);
	if (limit !== undefined) return `above ${decimal(limit)}`;
	return `${score.value === score.elevate ? "at" : "below"} ${decimal(score.elevate)}`;
}

/**
 * Returns a bar for a score. The first mark is the threshold for approval, and the second that for denial.
 * @param {Score} score
 */
export function scale(score) {
	const end = Math.max(1, score.value, score.elevate);
	const x = (/** @type {number} */ n) => `${(100 * n) / end}%`;
	const bar = (/** @type {string} */ name, /** @type {number} */ n) => svg("line", { class: name, x1: 0, x2: x(n), y1: 8, y2: 8 });
	return svg(
		"svg",
		{ class: "scale", "aria-hidden": "true" },
		bar("track", end),
		bar(exceeded(score) === undefined ? "value" : "value over", score.value),
		[score.elevate, score.reject].map((n) => n !== undefined && svg("line", { class: "mark", x1: x(n), x2: x(n), y1: 2, y2: 14 })),
	);
}

/**
 * Returns a table with a bar for each score.
 * @param {Score[]} scores
 */
export function scales(scores) {
	return (
		scores.length > 0 &&
		h(
			"table",
			{ class: "scales" },
			h(
				"thead",
				{ class: "unseen" },
				h(
					"tr",
					null,
					["Effect", "Value", "Picture", "Threshold"].map((name) => h("th", null, name)),
				),
			),
			h(
				"tbody",
				null,
				scores.map((s) =>
					h(
						"tr",
						{ class: exceeded(s) !== undefined && "over" },
						h("th", { scope: "row" }, s.name),
						h("td", { class: "num" }, value(s)),
						h("td", null, scale(s)),
						h("td", null, position(s)),
					),
				),
			),
		)
	);
}
