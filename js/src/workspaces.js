// @ts-check
// Names customers' workspaces, and keeps a limited client within its own.

import { createHash } from "node:crypto";
import { errorOf } from "./failures.js";
import { label } from "./options.js";

const syntax = /^[a-z0-9][a-z0-9._-]{0,63}$/;

/**
 * The prefix avoids the names "system" and "default", and all hashes. docs/apps/application.md has the same rule.
 * @param {string | number | bigint} customer
 */
export function workspaceOf(customer) {
	const id = label(customer, "the customer's ID");
	const readable = `c-${id.replace(/[A-Z.]/g, (letter) => `.${letter.toLowerCase()}`)}`;
	return syntax.test(readable) ? readable : createHash("sha256").update(id).digest("hex");
}

/**
 * Returns the workspace that a call acts on. It is undefined only if the client has no limit, and the options lack the member.
 * @param {string | undefined} limit @param {{workspace?: unknown}} options
 */
export function chooseWorkspace(limit, options) {
	if (!("workspace" in options)) return limit;
	const workspace = label(options.workspace, "workspace");
	if (!syntax.test(workspace)) {
		throw new TypeError(`the workspace ${JSON.stringify(workspace)} must have up to 64 of a-z 0-9 . _ -: pass the ID through workspaceOf`);
	}
	if (limit !== undefined && workspace !== limit) throw outside(limit);
	return workspace;
}

/** @param {string} limit */
export function outside(limit) {
	return errorOf({ code: "unauthorized", field: "workspace", message: `this client is limited to the workspace "${limit}"` });
}
