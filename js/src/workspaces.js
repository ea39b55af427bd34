// @ts-check
// Names customers' workspaces, and keeps a limited client within its own.

import { createHash } from "node:crypto";
import { SettingsError } from "./errors.js";
import { errorOf } from "./failures.js";
import { label } from "./options.js";

const syntax = /^[a-z0-9][a-z0-9._-]{0,63}$/;

/**
 * It is no string, since a customer's ID could be any string.
 * @type {typeof import("../types/index.js").allWorkspaces}
 */
export const allWorkspaces = /** @type {any} */ (Symbol.for("exonode.allWorkspaces"));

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

/**
 * Returns the workspace that a search selects from, or undefined for all.
 * @param {string | undefined} limit  The client's workspace. It is "" if EXONODE_WORKSPACE is set, but empty.
 * @param {{workspace?: unknown}} options
 */
export function searchedWorkspace(limit, options) {
	if (options.workspace === allWorkspaces) {
		if (limit) throw outside(limit, "use a client that was created with { workspace: allWorkspaces }");
		return undefined;
	}
	if (limit === "" && !("workspace" in options)) {
		throw new SettingsError("EXONODE_WORKSPACE is empty: give it a value, or pass a workspace or allWorkspaces");
	}
	return chooseWorkspace(limit || undefined, options);
}

/** @param {string} limit @param {string} [hint] */
export function outside(limit, hint) {
	return errorOf({ code: "unauthorized", field: "workspace", message: `this client is limited to the workspace "${limit}"`, hint });
}
