// Suggests workspaces and kinds while the reader types. The node names only those that the reader may see.

import { get, pause } from "./api.js";
import { h, patch } from "./dom.js";
import { readers } from "./entries.js";
import { hasRole } from "./session.js";

let lists = 0;

/**
 * Returns the families of some kinds, such as "chart.*", followed by the kinds.
 * @param {string[]} kinds
 */
const withFamilies = (kinds) => [...new Set([...kinds.map((kind) => kind.replace(/\..*/, ".*")), ...kinds])];

/**
 * Returns the list of suggestions for a field. Put it beside the field.
 * @param {HTMLElement & {value: string}} input @param {"workspace" | "kind"} of
 */
export function suggestions(input, of) {
	const list = h("datalist", { id: `suggestions-${++lists}` });
	let typing = new AbortController();
	async function load() {
		typing.abort();
		typing = new AbortController();
		const { signal } = typing;
		if (!hasRole(...readers)) return;
		await pause(150, signal);
		/** @type {{names: string[]}} */
		const { names } = await get("/v1/names", { of, prefix: input.value.trim().replace(/\*$/, "") }, signal);
		patch(
			list,
			(of === "kind" ? withFamilies(names) : names).map((value) => h("option", { value })),
		);
	}
	input.setAttribute("list", list.id);
	for (const event of ["focus", "input"]) input.addEventListener(event, () => load().catch(() => {})); // the field works without them
	return list;
}
