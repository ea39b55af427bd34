// @ts-check
// Turns filters into a query. Every search passes through here, which keeps a limited client within its workspace.

/** @import * as api from "../types/index.js" */

import { errorOf } from "./failures.js";
import { callOptions, checkInteger, checkNames, label, timeText } from "./options.js";
import { selectsSystem } from "./systemfilters.js";
import { searchedWorkspace } from "./workspaces.js";

/** @type {Record<Exclude<keyof api.Filters, "workspace">, [parameter: string, convert: (value: unknown, name: string) => string]>} */
const filters = {
	kind: ["kind", label],
	actor: ["actor", label],
	subject: ["subject", label],
	source: ["source", label],
	principal: ["principal", label],
	idPrefix: ["id_prefix", label],
	verdict: ["verdict", label],
	cause: ["cause", label],
	text: ["text", label],
	where: ["where", label],
	person: ["person", lines],
	others: ["others", label],
	timeFrom: ["time_from", timeText],
	timeTo: ["time_to", timeText],
	eventTimeFrom: ["event_time_from", timeText],
	eventTimeTo: ["event_time_to", timeText],
	start: ["from", label],
	stop: ["to", label],
	consistency: ["consistency", label],
};

export const filterNames = Object.keys(filters);

/** In bytes. A node refuses more, but it can't say so if the URL is huge. */
const longestFilter = 4096;

/**
 * @typedef {object} Scope
 * @property {string | undefined} limit  As for searchedWorkspace.
 * @property {boolean} configured  The limit comes from the client's options or the environment, and not from forWorkspace.
 */

/**
 * @param {Scope} scope
 * @param {api.Filters} options
 * @param {string[]} others  The method's own options.
 */
export function queryOf({ limit, configured }, options, others) {
	checkNames(options, ["workspace", ...filterNames, ...others, ...callOptions]);
	if (options.stop !== undefined) checkInteger(options.stop, "stop", 1); // for a node, 0 means no end
	const workspace = searchedWorkspace(limit, options);
	const query = new URLSearchParams(workspace === undefined ? {} : { workspace });
	for (const [name, [parameter, convert]] of Object.entries(filters)) {
		const value = Reflect.get(options, name);
		if (value === undefined) continue;
		const text = convert(value, name);
		if (Buffer.byteLength(text) > longestFilter) {
			throw errorOf({ code: "bad_field", field: parameter, message: `the filter ${name} has more than ${longestFilter} bytes` });
		}
		query.set(parameter, text);
	}
	const narrowed = configured && !("workspace" in options);
	if (narrowed && workspace !== "system" && selectsSystem(query)) {
		const problem = `the filters select entries of the workspace system, but the client's workspace is "${workspace}"`;
		throw new TypeError(`${problem}: use a client that was created with { workspace: "system" } or { workspace: allWorkspaces }`);
	}
	return query;
}

/** @param {unknown} value @param {string} name */
function lines(value, name) {
	const texts = [value].flat().map((item) => label(item, name));
	return label(texts.join("\n"), name);
}
