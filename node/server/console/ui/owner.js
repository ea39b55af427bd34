// Keeps what one user leaves in a tab from the next: drafts in memory, choices in the session storage, and searches in the history.

import { session } from "./session.js";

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

/** Empties the page at once, and reloads it. */
function reload() {
	reloading = true;
	document.querySelector("main")?.replaceChildren();
	location.reload();
}
