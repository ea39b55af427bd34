// Reads entries.

import { getText } from "./api.js";
import { elements, members } from "./json.js";
import { nodeName } from "./session.js";

/** The roles that may read entries. */
export const readers = ["reader", "auditor", "approver", "operator", "legislator", "judge"];

/**
 * What an entry is for the event that it tells about.
 * @type {Record<string, string>}
 */
export const roleWords = {
	"governance.escalate": "request",
	"governance.deny": "denial",
	"governance.call": "call",
	"governance.permit": "permit",
	"governance.warn": "permit",
	"governance.approve": "approval",
	"governance.reject": "rejection",
	"governance.veto": "veto",
	"governance.withdraw": "withdrawal",
	"governance.expire": "expiry",
	"governance.retract": "rejection taken back",
	"governance.start": "start",
	"governance.forgo": "unused permit",
};

/**
 * Reports whether an entry has a payload that can be erased, or can expire.
 * @param {Entry} e
 */
export const deletable = (e) => (e.workspace === "system" ? Boolean(e.beside) : !e.payload.redacted && !e.payload.lost);

/**
 * Yields the pages of a listing, with each entry's JSON text. By default, they show what the node has, so they need no leader.
 * @param {Query} query @param {AbortSignal} signal
 * @returns {AsyncGenerator<{texts: string[], size: number, scanned: number, total: number, last: boolean, partial: boolean, notice: string,
 *   undecided: number, columns: string[], rows: string[][]}>}
 */
export async function* pages(query, signal) {
	for (let token = ""; ; ) {
		const page = members(await getText("/v1/entries", { consistency: "stale", ...query, page_token: token }, signal));
		const [size, scanned, total] = ["chain_size", "scanned", "total"].map((name) => Number(page.get(name)));
		token = JSON.parse(page.get("next_page_token") ?? '""');
		const notice = JSON.parse(page.get("notice") ?? '""');
		const undecided = Number(page.get("undecided") ?? 0);
		yield {
			texts: elements(page.get("entries") ?? "[]"),
			size,
			scanned,
			total,
			last: !token,
			partial: page.get("partial") === "true",
			notice,
			undecided,
			columns: JSON.parse(page.get("columns") ?? "[]"),
			rows: JSON.parse(page.get("rows") ?? "[]"),
		};
		if (!token) return;
	}
}

/**
 * Returns a payload as it was recorded: the text of its JSON, its text, or base64.
 * @param {string} entry  An entry's JSON. @param {"payload" | "beside"} part
 * @returns {{text: string, form: "json" | "text" | "base64"}}
 */
export function content(entry, part = "payload") {
	const fields = members(members(entry).get(part) ?? "{}");
	const [data, base64] = [fields.get("data") ?? '""', fields.get("data_base64")];
	if (base64) return { text: JSON.parse(base64), form: "base64" };
	return data.startsWith('"') && !/json/i.test(fields.get("content_type") ?? "")
		? { text: JSON.parse(data), form: "text" }
		: { text: data, form: "json" };
}

/**
 * Returns the kind and subject of the event that an entry or a request tells about. Requests, denials, permits and calls
 * tell about another event, and a request can ask for a permit.
 * @param {{workspace: string, kind: string, subject?: string, payload?: Entry["payload"]}} e
 */
export function concerns({ workspace, kind, subject = "", payload }) {
	if (workspace !== "system") {
		const [called, ...rest] = subject.split(" ");
		return kind === "governance.call" && called ? { kind: called, subject: rest.join(" ") } : { kind, subject };
	}
	if (/^governance\.(escalate|deny)$/.test(kind) && payload?.data?.kind) ({ workspace, kind } = payload.data);
	const operation =
		workspace === "system" && /^governance\.(permit|warn|start|forgo)$/.test(kind) && /^\S+ (\S+) "(?:[^"\\]|\\.)*" ?(.*)$/s.exec(subject);
	return operation ? { kind: operation[1], subject: operation[2] } : { kind, subject };
}

/**
 * Returns an entry's subject for people. Decisions have the number of their request, and nodes have their names.
 * @param {Entry} e
 */
export function about(e) {
	const { workspace, kind, subject = "", payload, beside } = e;
	const asks = kind === "governance.escalate" && payload.data?.workspace === "system";
	if (workspace === "system" && /^(cluster|mesh|discovery)\./.test(asks ? payload.data.kind : kind)) {
		const data = (asks ? beside : payload)?.data ?? {};
		const id = data.node_id || subject;
		if (id) return String(data.name || data.to_name || nodeName(id));
		const servers = [data.voters, data.nonvoters, data.servers].flatMap((list) => list ?? []);
		return servers.map((s) => nodeName(s.address)).join(", ") || String(data.address ?? "");
	}
	return workspace === "system" && subject === String(payload.data?.request_seq) ? `request ${subject}` : concerns(e).subject;
}

/**
 * Returns the actor that the sender claims, or "". A request has that of the event that waits.
 * @param {Entry} e
 */
export const actorOf = (e) => e.actor ?? "";

/**
 * Returns the time by which the node counts and finds an event: its own, or else that of its entry. A time that the header
 * couldn't hold is any text that the sender chose.
 * @param {Entry} e
 */
export const happened = ({ time, extra: { client_time, extensions } }) =>
	client_time && client_time !== String(extensions?.time) ? client_time : time;
