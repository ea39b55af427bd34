// Chooses the words for requests, calls and acts. The API keeps "redact", since programs may compare those values.

/** @param {{title: string}} request */
export const titleOf = ({ title }) => title.replace(/^Redact entry (?=\d+$)/, "Erase the payload of entry ");

/** @param {{summary?: string}} described  A request or a call. */
export const summaryOf = ({ summary = "" }) => (summary === "(redacted)" ? "(erased)" : summary);

/** @param {{unseen?: string}} description */
export const unseenOf = ({ unseen }) => (unseen === "the event was redacted" ? "the event's payload was erased" : unseen);

/**
 * Returns the reason in an act's payload. An erasure across workspaces has a fixed reason, which its redactions repeat, and the
 * operator's own beside it.
 * @param {string} kind @param {{reason?: string, private_reason?: string}} act
 */
export const reasonOf = (kind, act = {}) => (kind === "chain.erase" && act.private_reason) || act.reason || "";
