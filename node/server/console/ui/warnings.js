// Shows the node's warnings about the reader's changes, in the frame. They stay until the reader dismisses them, or makes
// another change, which may have ended their cause. The Overview lists those that still apply.

import { h, patch } from "./dom.js";
import { statement } from "./statement.js";

const region = /** @type {HTMLElement} */ (document.querySelector(".warnings"));

/**
 * The warnings on screen. One button can make several changes, so a later response adds to them.
 * @type {Set<string>}
 */
const shown = new Set();

/** Whether the reader has used the page since the last warning. */
let readerActed = false;
for (const name of ["click", "submit"]) addEventListener(name, () => (readerActed = true), true);

/**
 * Shows the warnings of a response, if it has any.
 * @param {Response} response @param {boolean} changed  The call has changed something.
 */
export function showWarnings(response, changed) {
	if (changed && readerActed) clear();
	const joined = response.headers.get("Exonode-Warning");
	if (!joined) return;
	readerActed = false;
	// Browsers join a header's values with commas. Each warning has commas too, but ends with a full stop.
	for (const warning of joined.split(/(?<=\.), /)) shown.add(warning);
	patch(
		region,
		h("b", null, "Your change took effect, but needs attention"),
		h("button", { type: "button", onclick: dismiss }, "Dismiss"),
		h("ul", { tabindex: 0, "aria-label": "Warnings" }, [...shown].map(item)),
	);
}

/** @param {string} warning */
function item(warning) {
	const { claim, details } = statement(warning);
	return h("li", null, h("strong", null, claim, "."), " ", details);
}

function clear() {
	shown.clear();
	patch(region);
}

function dismiss() {
	clear();
	document.querySelector("main")?.focus();
}
