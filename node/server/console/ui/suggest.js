// Finds the workspaces and kinds in use, and suggests them. The node names only those that the reader may see.

import { get, pause, rpc } from "./api.js";
import { h, patch } from "./dom.js";
import { readers } from "./entries.js";
import { hasRole } from "./session.js";

let lists = 0;

/** GET /v1/names returns no more than this. */
const maxNames = 50;

/** @param {string} of @param {string} prefix @param {AbortSignal} signal @returns {Promise<string[]>} */
const usedNames = async (of, prefix, signal) => (await get("/v1/names", { of, prefix }, signal)).names;

/** @param {AbortSignal} signal @returns {Promise<v1.Kind[]>} */
const readCatalog = async (signal) => (await rpc("CatalogService/ListKinds", {}, signal)).kinds ?? [];

/**
 * Returns those of some kinds that are built in, and have no entries that the caller may read.
 * @param {string[]} kinds @param {AbortSignal} signal
 */
export async function unusedKinds(kinds, signal) {
	if (!kinds.length || !hasRole(...readers)) return [];
	const catalog = await readCatalog(signal);
	const builtIn = kinds.filter((kind) => catalog.some((k) => k.builtIn && k.name === kind));
	const prefixes = new Set(builtIn.map((kind) => kind.replace(/\..*/, ".")));
	const used = await Promise.all([...prefixes].map((prefix) => usedNames("kind", prefix, signal)));
	if (used.some((names) => names.length >= maxNames)) return [];
	return builtIn.filter((kind) => !used.flat().includes(kind));
}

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
	/** @type {v1.Kind[] | undefined} */
	let catalog;
	async function load() {
		typing.abort();
		typing = new AbortController();
		const { signal } = typing;
		if (!hasRole(...readers)) return;
		await pause(150, signal);
		const prefix = input.value.trim().replace(/\*$/, "");
		let names = await usedNames(of, prefix, signal);
		if (of === "kind") {
			catalog ??= await readCatalog(signal);
			const known = catalog.filter((k) => k.name.startsWith(prefix));
			names.push(...known.filter((k) => !k.builtIn).map((k) => k.name));
			// Unused built-in kinds appear only if nothing else matches what the reader typed.
			if (prefix && !names.length) names = known.map((k) => k.name);
			names = withFamilies(names.sort());
		}
		patch(
			list,
			names.map((value) => h("option", { value })),
		);
	}
	input.setAttribute("list", list.id);
	for (const event of ["focus", "input"]) input.addEventListener(event, () => load().catch(() => {})); // the field works without them
	return list;
}
