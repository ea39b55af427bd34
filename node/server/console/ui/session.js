// Knows who is signed in, and keeps a connection: it asks a node for its status every second, and fails over to
// another member if that node stops answering, has no leader or is stale.

import { keepToken, keptToken } from "./device.js";
import { ApiError, request } from "./request.js";

/** The state of the connection. Only this file changes it, and it then dispatches "change" on changes. */
export const session = {
	/** @type {"connecting" | "connected" | "lost" | "signed-out"} */
	state: "connecting",
	/** The origin of the node that gets the calls. */
	base: location.origin,
	token: sessionStorage.getItem("token") ?? "",
	/** @type {Me | null} */
	me: null,
	/**
	 * The token for which the node returned me.
	 * @type {string | null}
	 */
	identifiedBy: null,
	/**
	 * The node's last answer. It is null for callers without a role.
	 * @type {Status | null}
	 */
	status: null,
	/** When a node last answered. */
	answered: new Date(),
	/** Whether the current check is overdue. Giving the nodes up takes some seconds longer. */
	late: false,
	/** Since when no node that answers has had a leader, in Unix milliseconds, or 0. */
	leaderless: 0,
	/** Whether the node says that it may be missing new entries. */
	stale: false,
	/**
	 * Why the token was refused, or why the node doesn't serve.
	 * @type {ApiError | null}
	 */
	error: null,
	/** Aborts when the reads from a node are given up. */
	failover: new AbortController(),
	/** Aborts when the other calls are given up too. They can't be repeated, and the node may only be slow. */
	afterGrace: new AbortController(),
};

export const changes = new EventTarget();

/** How long a node may take to answer, in milliseconds. The current one gets more if no other can replace it. */
const [patience, lastPatience] = [2500, 6000];

/** How long a node may still take to answer a change after the page has left it, in milliseconds. */
const grace = 15_000;

/** Returns the caller's roles. */
export const roles = () => [...new Set(session.me?.principal.grants?.map((g) => g.role))];

/**
 * Reports whether the caller has one of some roles, in any scope.
 * @param {string[]} wanted
 */
export const hasRole = (...wanted) => Boolean(session.me?.open) || roles().some((role) => wanted.includes(role));

/**
 * Reports whether the caller has one of some roles without a scope.
 * @param {string[]} wanted
 */
export const hasFullRole = (...wanted) =>
	Boolean(session.me?.open || session.me?.principal.grants?.some((g) => !g.scope && wanted.includes(g.role)));

/**
 * Reports whether the caller has a role for all of the cluster's own acts, such as suspensions and amendments.
 * @param {string} role
 */
export const governsAs = (role) =>
	hasFullRole(role) || Boolean(session.me?.principal.grants?.some((g) => g.role === role && g.scope === "workspace=system"));

/** Returns the workspaces to which all of the caller's roles are limited, or null if the caller's rights go further. */
export function workspaces() {
	const { grants, teams } = session.me?.principal ?? {};
	const names = (grants ?? []).map((g) => /^workspace=(\S+)/.exec(g.scope ?? "")?.[1] ?? "system");
	return names.length > 0 && !teams && !names.includes("system") ? [...new Set(names)] : null;
}

/** Reports whether the caller sees only its own part of the cluster, without the policy and the nodes' health. */
export const limited = () => Boolean(session.me?.limited);

/**
 * Returns a member's name, or the start of its ID.
 * @param {string | undefined} id
 */
export const nodeName = (id) => session.status?.members?.find((m) => m.nodeId === id)?.name ?? id?.slice(0, 8) ?? "";

/** Returns the origins of the nodes that this page may call, starting with the current one. */
export function origins() {
	const local = (/** @type {string} */ host) => /^(localhost|127\.|\[::1\])/.test(host);
	// Another machine's loopback address belongs to some other program here, which must not get the token.
	const others = (session.status?.members ?? []).filter(
		(m) => m.apiAddr && m.suffrage !== "SUFFRAGE_NONE" && m.nodeId !== session.status?.nodeId && local(m.apiAddr) === local(location.host),
	);
	return [...new Set([session.base, ...others.map((m) => `${location.protocol}//${m.apiAddr}`), location.origin])];
}

/**
 * Calls an RPC on a given node, without retries.
 * @param {string} base @param {string} name @param {object} body @param {AbortSignal} [signal] @returns {Promise<any>}
 */
export function ask(base, name, body = {}, signal = undefined, timeout = patience) {
	return request(base, `/exonode.v1.${name}`, { body, signal, token: session.token, timeout, read: (r) => r.json() });
}

/** @param {string} base @returns {Promise<{base: string, me: Me, status: Status | null, stale: boolean}>} */
async function probe(base, timeout = patience) {
	const read = async (/** @type {Response} */ r) => ({ answer: await r.json(), stale: r.headers.has("Exonode-Stale") });
	const get = (/** @type {string} */ name) => request(base, `/exonode.v1.${name}`, { body: {}, token: session.token, timeout, read });
	const who = await get("AccessService/WhoAmI");
	const me = who.answer;
	if (session.me && me.chainId !== session.me.chainId)
		throw new ApiError("other_cluster", `${new URL(base).host} now belongs to another cluster`);
	const { grants, teams, suspensions } = me.principal;
	// The node would refuse the status, and record each refusal.
	const barred = !me.open && ((!grants && !teams) || suspensions?.some((/** @type {{scope?: string}} */ s) => !s.scope));
	// Behind a load balancer, another node may answer this call.
	const { answer, stale } = barred ? { answer: null, stale: who.stale } : await get("ClusterService/Status");
	return { base, me, stale, status: answer };
}

/** Finds a node that answers, preferably one that has a leader and isn't stale. */
async function choose() {
	const [current, ...others] = origins();
	const first = probe(current, lastPatience);
	/** @type {Promise<undefined>} */
	const overdue = new Promise((resolve) => setTimeout(resolve, patience));
	const found = await Promise.race([first, overdue]).catch((error) => {
		if (error.status === 401) throw error;
	});
	if (found && !found.stale && (found.status?.leader || !found.status)) return found;
	// The current address may be a load balancer's.
	const probes = [...others, ...(found ? [current, current] : [])].map((base) => probe(base));
	const led = probes.map(async (p) => ((await p).status?.leader && !(await p).stale ? p : Promise.reject()));
	return Promise.any(led)
		.catch(() => found ?? Promise.any(probes))
		.catch(() => first);
}

/**
 * Ends the calls in progress: reads now, and changes after a delay.
 * @param {number} delay  In milliseconds.
 */
function giveUpCalls(delay) {
	const { failover, afterGrace } = session;
	failover.abort();
	setTimeout(() => afterGrace.abort(), delay);
	session.failover = new AbortController();
	session.afterGrace = new AbortController();
}

/** @param {Partial<typeof session>} fields */
function change(fields) {
	if ((fields.base ?? session.base) !== session.base || fields.state !== "connected") {
		giveUpCalls(fields.state === "signed-out" ? 0 : grace);
	}
	Object.assign(session, fields);
	session.leaderless = session.state === "connected" && session.status && !session.status.leader ? session.leaderless || Date.now() : 0;
	document.body.classList.toggle("lost", session.state === "lost");
	changes.dispatchEvent(new Event("change"));
}

/** @type {Promise<void> | null} */
let checking = null;

/** Checks the connection now. */
export function check() {
	if (checking) return checking;
	const token = session.token;
	const timer = setTimeout(() => ((session.late = true), changes.dispatchEvent(new Event("change"))), patience);
	return (checking = choose()
		.finally(() => (clearTimeout(timer), (session.late = false)))
		.then(
			(found) =>
				token === session.token && change({ ...found, identifiedBy: token, state: "connected", answered: new Date(), error: null }),
			(error) => token === session.token && (error.status === 401 ? signOut(error) : change({ state: "lost", error })),
		)
		.then(() => void (checking = null)));
}

/** Checks the connection after a call got no response. It takes a moment, so that retries don't spin. */
export async function suspect() {
	await Promise.all([session.state === "signed-out" || check(), new Promise((resolve) => setTimeout(resolve, 250))]);
}

/**
 * Waits until a node answers.
 * @param {AbortSignal} [signal]
 */
export async function connected(signal) {
	while (session.state !== "connected") {
		signal?.throwIfAborted();
		await new Promise((resolve) => changes.addEventListener("change", resolve, { once: true }));
	}
}

/**
 * Uses a token from now on. It stays in this tab's session storage.
 * @param {string} token
 */
export async function signIn(token) {
	sessionStorage.setItem("token", token);
	session.token = token;
	await checking;
	await check();
	if (session.error?.code === "other_cluster") location.reload(); // as after a restart of `exonode dev`
}

/**
 * Forgets the token.
 * @param {ApiError | null} error  The node's refusal, if that is the reason.
 */
export function signOut(error = null) {
	if (session.state === "signed-out" && !session.token) return;
	const { token } = session;
	if (error) keptToken().then((kept) => kept && kept === token && keepToken(""));
	sessionStorage.removeItem("token");
	change({ state: "signed-out", token: "", error: token ? error : null });
}

/** Signs out at the caller's own wish. Unlike after a refusal, the form then offers no way to continue. */
export function forgetCaller() {
	session.me = null;
	signOut();
}

/** Shows the sign-in form to a caller whom the node serves without a token. */
export async function askForToken() {
	await checking;
	signOut();
}

/** Reports whether the node serves this tab without a token, as a principal who is in no team. A trial does that. */
export const tokenless = () => !session.token && !session.me?.open && !session.me?.principal.teams;

/** A link to a request opens a new tab, which asks the browser's other tabs of this address for their token. */
const lenders = new BroadcastChannel("token");
lenders.addEventListener("message", ({ data }) => !data && session.token && lenders.postMessage(session.token));

/** @returns {Promise<string>} */
const borrowToken = () =>
	new Promise((resolve) => {
		lenders.addEventListener("message", ({ data }) => data && resolve(data));
		lenders.postMessage("");
		setTimeout(resolve, 500, "");
	});

/**
 * Starts the checks. A tab without a valid token makes none, since the chain records each refusal.
 * @param {boolean} given  The address has named the token. It is empty after a sign-out on another node's page.
 */
export async function connect(given) {
	if (!given && !session.token) {
		const kept = (await keptToken()) || (location.hash.startsWith("#inbox/") ? await borrowToken() : "");
		session.token ||= kept;
	}
	const tick = () => session.state !== "signed-out" && !document.hidden && check();
	setInterval(tick, 1000);
	document.addEventListener("visibilitychange", tick);
	check();
}
