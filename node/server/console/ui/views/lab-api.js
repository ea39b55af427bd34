// Calls the lab (docs/API.md). Any node passes calls on to it, so they avoid nodes that the lab has stopped: the
// session would need seconds to notice a paused one, and the reader would miss the election.

import { ApiError, get, post } from "../api.js";
import { request } from "../request.js";
import { origins, session } from "../session.js";

/** @param {LabNode} node */
export const runs = (node) => node.state !== "paused" && node.state !== "down";

/**
 * The nodes in the last answer.
 * @type {LabNode[]}
 */
let nodes = [];
/**
 * When each node was last told to stop.
 * @type {Map<string, number>}
 */
const stopping = new Map();

/**
 * Reports whether a node runs, and wasn't just told to stop.
 * @param {LabNode} node
 */
export const stays = (node) => runs(node) && Date.now() - (stopping.get(node.name) ?? 0) > 3000;

/** @param {string} path @param {object | undefined} body @param {AbortSignal} signal @returns {Promise<any>} */
async function call(path, body, signal) {
	const avoided = nodes.filter((n) => !stays(n));
	const base = origins().find((origin) => !avoided.some((n) => n.api.endsWith(`:${new URL(origin).port}`)));
	if (base && base !== session.base) {
		try {
			return await request(base, path, { body, signal, token: session.token, timeout: 2000, read: (r) => r.json() });
		} catch (error) {
			if (!(error instanceof ApiError) || (error.code !== "unreachable" && error.status !== 401)) throw error;
		}
	}
	return body ? post(path, body, signal, true) : get(path, {}, signal);
}

/** @param {AbortSignal} signal @returns {Promise<Live>} */
export async function watch(signal) {
	const live = await call("/v1/lab", undefined, signal);
	nodes = live.nodes;
	return live;
}

/**
 * Carries out an action. Its ID makes it safe to repeat at another node.
 * @param {string} action @param {AbortSignal} signal
 */
export function act(action, signal) {
	const [verb, name] = action.split(" ");
	if (verb === "kill" || verb === "pause") stopping.set(name, Date.now());
	return call("/v1/lab/actions", { action, id: crypto.getRandomValues(new Uint32Array(3)).join("-") }, signal);
}

/** @param {boolean} on @param {AbortSignal} signal */
export const probe = (on, signal) => call("/v1/lab/probes", { on }, signal);
