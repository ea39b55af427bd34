// Finds out whether the cluster has agents and approval rules. Without them, the console leaves out their views and words.

import { chainSize } from "./acts.js";
import { get, local, poll, rpc } from "./api.js";
import { limited, session } from "./session.js";

/** Matches the kinds of the cluster's own acts, which need approval in most clusters. */
const ownKinds = /^(system\/|(chain|governance|auth|cluster)\.)/;

/**
 * Returns the kinds of events for which the policy has approval rules.
 * @param {AbortSignal} signal
 */
async function protectedKinds(signal) {
	if (limited()) return [];
	const answer = await rpc("PolicyService/GetPolicy", local, signal);
	/** @type {Policy} */
	const { protect = [] } = JSON.parse(answer.policy);
	return protect.map((item) => item.what).filter((what) => !ownKinds.test(what));
}

/** @param {AbortSignal} signal */
async function mayHaveSessions(signal) {
	const page = await get("/v1/sessions", { limit: 1, consistency: "stale" }, signal);
	return page.sessions.length > 0 || Boolean(page.next_page_token);
}

/** Keeps the body's classes with-agents and with-approvals up to date. */
function followFeatures() {
	const { signal } = new AbortController();
	const { classList } = document.body;
	let checked = "";
	async function check() {
		const now = `${session.me?.principal.name} ${chainSize()}`;
		if (!session.status || now === checked || classList.contains("with-agents")) return;
		const kinds = await protectedKinds(signal);
		const agents = kinds.some((what) => /(^|\/)agent\./.test(what)) || (await mayHaveSessions(signal));
		classList.toggle("with-agents", agents);
		classList.toggle("with-approvals", agents || kinds.length > 0);
		checked = now;
	}
	poll(5000, signal, check, () => {}); // the views report a node's errors
}

followFeatures();
