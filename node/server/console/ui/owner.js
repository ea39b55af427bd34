// Keeps what one user leaves in a tab from the next: drafts in memory, choices in the session storage, and searches in the history.

import { changes, origins, session } from "./session.js";

/** Names the caller and the cluster. */
export const owner = () => `${session.me?.chainId} ${session.me?.principal.name}`;

/** The owner of what this page has in memory, or "". */
let pageOwner = "";
let reloading = false;

/** Clears the session storage, except for the token. */
export function clearStorage() {
	for (const key of Object.keys(sessionStorage)) {
		if (key !== "token") sessionStorage.removeItem(key);
	}
}

/** Reduces the address to its view. A request's number names nobody, and stays, since people sign in to decide that request. */
export function clearAddress() {
	history.replaceState(null, "", /^#inbox\/\d+|^#\w*/.exec(location.hash)?.[0]);
}

/** Reports whether session.me is the caller. That isn't known while the node checks a new token. */
const identified = () => session.state !== "signed-out" && session.identifiedBy === session.token;

/** Marks the history's current entry as the caller's. If it was another user's, it loses its search. */
function claimAddress() {
	if (history.state === owner()) return;
	if (history.state) clearAddress();
	history.replaceState(owner(), "");
}

/** Gives the tab to the caller. If the page has another user's data, it reloads, and claimTab returns false. */
export function claimTab() {
	if (reloading) return false;
	if (!identified()) return true;
	if (sessionStorage.getItem("owner") !== owner()) {
		clearStorage();
		sessionStorage.setItem("owner", owner());
	}
	claimAddress();
	pageOwner ||= owner();
	if (pageOwner !== owner()) reload();
	return !reloading;
}

// Back can revive an earlier page of this tab, with its user's token and drafts in memory.
addEventListener("pageshow", ({ persisted }) => {
	if (persisted && sessionStorage.getItem("owner") !== pageOwner) reload();
});

/** Empties the page at once, and loads it again. */
async function reload() {
	reloading = true;
	document.querySelector("main")?.replaceChildren();
	if (!(await reopen())) location.reload();
}

/** Loads the page again after a sign-out. If no node can serve it, it drops what is on screen, and the next sign-in reloads it. */
export async function abandonTab() {
	reloading = true;
	for (const element of document.querySelectorAll("main > :not(:has(.sign-in)), .warnings > *, .top .count")) element.remove();
	if (await reopen()) return;
	pageOwner = "nobody";
	reloading = false;
	changes.dispatchEvent(new Event("change"));
}

/** Loads the page from its own node or, if that has failed, from another. It returns false if none answers. */
async function reopen() {
	const own = serves(location.origin);
	const other = Promise.any(origins().map(serves)).catch(() => "");
	const origin = await own.catch(() => other);
	if (origin === location.origin) location.reload();
	else if (origin) location.replace(`${origin}/ui/#${new URLSearchParams({ token: session.token, to: location.hash.slice(1) })}`);
	return Boolean(origin);
}

/**
 * Returns an origin once it has served a file of the console.
 * @param {string} origin
 */
async function serves(origin) {
	const patience = new AbortController();
	setTimeout(() => patience.abort(), 2500);
	const response = await fetch(`${origin}/ui/icon.svg`, { cache: "no-store", signal: patience.signal });
	if (!response.ok) throw new Error(`${origin} answers with status ${response.status}`);
	return origin;
}
