// Nodes up to release a88cfd9c say some things only in sentences. This file reads them.

/**
 * Returns the reason of an error that has none, or "". It knows only the reasons that the console needs.
 * @param {number} status @param {string} message
 */
export const oldReason = (status, message) => (status === 401 && message.includes("expired") ? "credential_expired" : "");

/**
 * Returns the remedy if a node doesn't know a newer parameter, or "".
 * @param {string} message
 */
export const oldParameter = (message) =>
	/ (actor|clock|person) is unknown$/.test(message) ? "this node runs an older release: upgrade it" : "";

/**
 * Returns the entry with the event of an approved request.
 * @param {string} ending
 */
export const oldEventSequence = (ending) => /^was approved: its event is entry (\d+)$/.exec(ending)?.[1];

/**
 * Reports whether a case's reason only names an item of the protect list.
 * @param {string} why
 */
export const oldProtectItem = (why) => why.startsWith("protect: ");
