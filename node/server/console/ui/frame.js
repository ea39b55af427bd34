// Draws what surrounds the views: the caller's name, and the state of the connection.

import { keepToken } from "./device.js";
import { h, patch, prose, visible } from "./dom.js";
import { ago, duration, list, number, plural, sentence, short, time } from "./format.js";
import { removeKey } from "./keys.js";
import { abandonTab, clearAddress, clearStorage } from "./owner.js";
import { askForToken, check, forgetCaller, limited, nodeName, roles, session } from "./session.js";

/** @param {string} selector */
const part = (selector) => /** @type {HTMLElement} */ (document.querySelector(selector));

/**
 * Shows a number beside a view's name, unless it is 0.
 * @param {string} view @param {number} n @param {string} meaning
 */
export function setCount(view, n, meaning) {
	const link = part(`.top nav a[href="#${view}"]`);
	patch(link, link.firstChild, n > 0 && h("span", { class: "count" }, n, h("span", { class: "unseen" }, ` ${meaning}`)));
}

/** Describes the newest usable backup, or else the newest of all. Its tooltip has a line for each location. */
function backups() {
	const all = session.status?.backups ?? [];
	const size = Number(session.status?.head?.size);
	/** @param {(typeof all)[number]} b */
	const facts = (b) => {
		const made = ago(new Date(Date.now() - 1000 * Number.parseFloat(b.age)).toISOString());
		if (b.damage) return "the backup can't be restored";
		if (b.unconfirmed) return `backup unconfirmed: sent to a pipe ${made}`;
		return [
			`backed up ${made}`,
			b.entries && `${plural(Math.max(0, size - Number(b.entries)), "entry")} since`,
			b.reachesBackTo && `reaches back ${duration(Date.now() - Date.parse(b.reachesBackTo))}`,
			b.verified ? `verified ${ago(b.verified)}` : "never verified",
		]
			.filter(Boolean)
			.join(", ");
	};
	const shown = all.find((b) => !b.damage && !b.unconfirmed) ?? all[0];
	const title = all.map((b) => `${visible(b.location ?? "single backups")}: ${facts(b)}`).join("\n");
	return shown && h("span", { class: "far", title }, facts(shown));
}

/** Draws the frame for the current state of the session. */
export function drawFrame() {
	const { state, me, status, token } = session;
	const node = nodeName(status?.nodeId) || new URL(session.base).host;
	patch(
		part(".who"),
		state !== "signed-out" &&
			me &&
			!me.open && [
				h("span", { title: list(roles()) }, visible(me.principal.name)),
				h("button", { class: "plain", type: "button", onclick: token ? leave : askForToken }, token ? "Sign out" : "Sign in"),
			],
	);
	const final = status?.checkpoint;
	const connected = session.late
		? `${node} doesn't answer`
		: session.leaderless
			? `${node} has no leader`
			: session.stale
				? `${node} is behind`
				: `Connected to ${node}`;
	const words = { connecting: "Connecting", connected, lost: "Disconnected", "signed-out": "Signed out" };
	patch(
		part(".foot"),
		h(
			"span",
			{ class: state === "connected" && (session.late || session.leaderless || session.stale) ? "live alarm" : "live", role: "status" },
			words[state],
		),
		state !== "signed-out" &&
			status &&
			!limited() && [
				h("span", { class: "far" }, plural(status.head?.size, "entry")),
				h(
					"span",
					null,
					final?.finalAt ? `final up to ${number(Number(final.finalSize) - 1)}, ${ago(final.finalAt)}` : "nothing is final yet",
				),
				backups(),
				h("span", { class: "far chain", title: status.head?.chainId }, `chain ${short(status.head?.chainId ?? "")}`),
			],
	);
	patch(
		part(".banner"),
		state === "lost"
			? banner(node)
			: state === "connected" &&
					(session.stale || (session.leaderless > 0 && Date.now() - session.leaderless > election)) && [
						h("b", null, session.leaderless ? "The cluster has no leader" : `${node} is behind the cluster`),
						h(
							"span",
							null,
							session.leaderless > 0 && `Either too few nodes run, or ${node} is cut off from them. `,
							`This page shows what ${node} has, and may be missing new entries.`,
						),
						!limited() && h("a", { href: "#overview" }, "See what to do"),
					],
	);
}

/** An election usually takes less than this many milliseconds, and needs no banner. */
const election = 2000;

/** @param {string} node */
function banner(node) {
	const { me, error, answered } = session;
	if (error?.code === "other_cluster") {
		return [
			h("b", null, error.message),
			h("span", null, "This page still shows the previous one."),
			h("button", { type: "button", onclick: () => location.reload() }, "Reload"),
		];
	}
	const silent = error?.code === "unreachable";
	return [
		h("b", null, silent ? "No node answers" : `${node} can't serve the console`),
		h(
			"span",
			null,
			error && !silent && [prose(`${sentence(error.message, false)} ${sentence(error.hint)}`), " "],
			me && ["This page shows the cluster as of ", time(answered), ". "],
			"It reconnects automatically.",
		),
		h("button", { type: "button", onclick: check }, "Try now"),
	];
}

/** Tells the other tabs who has signed out. */
const tabs = new BroadcastChannel("sign-out");
tabs.onmessage = (/** @type {MessageEvent} */ { data }) => data === session.me?.principal.name && close();

/** Reloads the page without the token, so that nothing of the caller's data remains in it. */
function close() {
	forgetCaller();
	clearStorage();
	clearAddress();
	abandonTab();
}

/** Signs out, and removes the token and the key from this device. */
async function leave() {
	await Promise.allSettled([keepToken(""), removeKey()]);
	tabs.postMessage(session.me?.principal.name);
	close();
}
