// @ts-check
// Asks a node which history it has, and how much of an earlier one. A history is CHAIN/EPOCH, as in Exonode-History.

/** @import * as api from "../types/index.js" */
/** @import { Send, Transport } from "./transport.js" */

import { ExonodeError, Refused, Unauthorized } from "./errors.js";
import { errorOf, Misdirected } from "./failures.js";

/** No chain has this sequence. As a cause, it makes a probe: an event that is never recorded, but shows if its ID is taken. */
export const unreachable = "4611686018427387904";

const headPath = "/exonode.v1.LedgerService/Head";
const consistency = { level: "CONSISTENCY_LEVEL_LINEARIZABLE" };

/**
 * A rehearsal refuses this request, since it names an epoch.
 * @param {Send} send @param {string} epoch @param {string} size
 */
async function head(send, epoch, size) {
	const body = JSON.stringify({ consistency, epoch, size });
	const answer = await send({ path: headPath, body, headers: { "exonode-sender": "true" }, question: true });
	return (await answer.json("head")).head;
}

/**
 * Returns a node's history, or "" if the address answers no such question, as a relay doesn't.
 * @param {Send} send
 */
export async function askHistory(send) {
	try {
		const { chainId, epoch = "0" } = await head(send, "0", "0");
		if (!chainId) throw errorOf({ code: "not_ready", message: "the node has no chain yet" });
		return `${chainId}/${epoch}`;
	} catch (error) {
		const refused = error instanceof Refused && !(error instanceof Unauthorized && error.reason);
		if (refused || error instanceof Misdirected) return "";
		throw error;
	}
}

/**
 * Returns how many entries of an earlier history a node still has, or undefined if its own doesn't follow that one.
 * @param {Send} send @param {string} earlier @param {string} current  The node's history.
 */
export async function askShared(send, earlier, current) {
	if (!sameChain(earlier, current) || BigInt(epochOf(earlier)) > BigInt(epochOf(current))) return undefined;
	try {
		await head(send, epochOf(earlier), unreachable);
	} catch (error) {
		if (!(error instanceof Refused && error.code === "precondition")) throw error;
		if (error.sequence !== undefined) return Number(error.sequence);
		return error.reason === "epoch_lost" ? 0 : undefined;
	}
	throw errorOf({ code: "not_ready", message: "the address reaches two histories" });
}

/**
 * Asks which of the caller's entries were erased. It asks once, and returns undefined after any failure: a node of 0.5.0 doesn't know the question.
 * @param {Transport} transport @param {number} since  The cursor. @param {number} from  The lowest sequence of interest.
 * @param {api.CallOptions} options
 * @returns {Promise<{history: string, size: number, erased: number[], until: number} | undefined>}
 */
export function askErased(transport, since, from, options) {
	const body = JSON.stringify({ consistency, erasedSince: String(since), erasedFrom: String(from) });
	/** @param {Send} send */
	const ask = async (send) => {
		const { head, erased = [], erasedUntil = "0" } = await (await send({ path: headPath, body })).json("head");
		const history = `${head.chainId}/${head.epoch ?? "0"}`;
		return { history, size: Number(head.size), erased: erased.map(Number), until: Number(erasedUntil) };
	};
	const final = (/** @type {unknown} */ cause) => Promise.reject(new Refused("the node has not said what is erased", { cause }));
	return transport.retry((send) => ask(send).catch(final), options, { size: 0 }).catch(() => undefined);
}

/** @param {string} a @param {string} b */
export function sameChain(a, b) {
	return a.split("/")[0] === b.split("/")[0];
}

/** @param {string} history */
export function epochOf(history) {
	return history.slice(history.indexOf("/") + 1);
}

/** Returns another history of the same chain. @param {string} history @param {string} epoch */
export function inEpoch(history, epoch) {
	return `${history.split("/")[0]}/${epoch}`;
}

/** Ends a write before its events are sent, since the node has another history than the writer expects. */
export class OtherHistory extends ExonodeError {}
