// @ts-check
// Encodes events as CloudEvents. Retries compare the result, so a later release must not change it.

/** @import * as api from "../types/index.js" */

import { randomUUID } from "node:crypto";
import { isUint8Array } from "node:util/types";
import { EncodingError } from "./errors.js";
import { encode } from "./json.js";
import { checkInteger, label, timeText } from "./options.js";
import { chooseWorkspace } from "./workspaces.js";

/** @typedef {{id: string, workspace: string, text: string}} Encoded */

export const eventOptions = ["id", "actor", "actorType", "subject", "time", "causes", "workspace", "attributes"];

/**
 * @param {api.Event} event @param {{workspace: string | undefined, source: string}} client
 * @returns {Encoded}
 */
export function encodeEvent(event, client) {
	const id = label(event.id ?? randomUUID(), "id");
	const actor = optional(event.actor, "actor", label);
	for (const cause of event.causes ?? []) checkInteger(cause, "a cause", 0);
	const members = {
		specversion: "1.0",
		id,
		type: label(event.kind, "kind"),
		workspace: chooseWorkspace(client.workspace, event) ?? "default",
		subject: optional(event.subject, "subject", label),
		authid: actor,
		authtype: optional(event.actorType, "actorType", label) ?? (actor && "app_user"),
		time: optional(event.time, "time", timeText),
		causes: event.causes?.join(",") || undefined,
	};
	/** @type {Record<string, unknown>} */
	const attributes = { source: client.source };
	for (const [name, value] of Object.entries(event.attributes ?? {})) {
		if (!/^[a-z0-9]+$/.test(name)) throw new EncodingError(`the attribute "${name}" may have only a-z and 0-9 in its name`);
		if (Object.hasOwn(members, name) || name === "data")
			throw new EncodingError(`attributes has ${name}, which the event's own fields set`);
		if (value !== undefined) attributes[name] = value;
	}
	if (isUint8Array(event.data)) {
		attributes.datacontenttype ??= "application/octet-stream";
		attributes.data_base64 = Buffer.from(event.data).toString("base64");
	} else {
		attributes.data = event.data;
	}
	return { id, workspace: members.workspace, text: encode({ ...attributes, ...members }, "event", -1) };
}

/** @param {unknown} value @param {string} name @param {(value: unknown, name: string) => string} convert */
function optional(value, name, convert) {
	return value === undefined || value === null ? undefined : convert(value, name);
}
