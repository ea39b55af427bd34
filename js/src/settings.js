// @ts-check
// Reads the settings that the client shares with the exonode command.

/** @import * as api from "../types/index.js" */

import { tlsSource, tokenSource } from "./credentials.js";
import { SettingsError } from "./errors.js";
import { checkDuration, checkNames, label } from "./options.js";
import { allWorkspaces, chooseWorkspace } from "./workspaces.js";

/**
 * @typedef {{name: string, secure: boolean, target: {host: string, port: number} | {socketPath: string}}} Address
 * @typedef {ReturnType<typeof readSettings>} Settings
 */

const names = "addr token tokenFile tlsCa clientCert clientKey source workspace timeoutMs onHistoryChange env".split(" ");

/** @param {api.ClientOptions} options */
export function readSettings(options) {
	checkNames(options, names);
	const env = options.env ?? process.env;
	const ca = options.tlsCa ?? env.EXONODE_TLS_CA;
	const cert = options.clientCert ?? env.EXONODE_CLIENT_CERT;
	const key = options.clientKey ?? env.EXONODE_CLIENT_KEY;
	const timeoutMs = options.timeoutMs ?? parseDuration(env.EXONODE_TIMEOUT?.trim() || "30s");
	checkDuration(timeoutMs, "timeoutMs");
	return {
		addresses: parseAddresses(options.addr ?? env.EXONODE_ADDR ?? "127.0.0.1:7482", Boolean(ca || cert)),
		token: tokenSource(options, env),
		tls: tlsSource(ca, cert, key),
		timeoutMs,
		workspace: readWorkspace(options, env.EXONODE_WORKSPACE),
		source: label(options.source ?? (env.EXONODE_SOURCE || "exonode-js"), "source"),
	};
}

/**
 * Returns the client's limit, or undefined if it has none. The result is "" if it comes from a variable that is empty.
 * @param {api.ClientOptions} options @param {string | undefined} inherited
 */
function readWorkspace(options, inherited) {
	if (options.workspace === allWorkspaces) return undefined;
	if ("workspace" in options) return chooseWorkspace(undefined, options);
	return inherited ? chooseWorkspace(undefined, { workspace: inherited }) : inherited;
}

/** @param {string | readonly string[]} given @param {boolean} secure */
function parseAddresses(given, secure) {
	const texts = typeof given === "string" ? given.split(/[\s,]+/).filter(Boolean) : given;
	if (!texts.length) throw new SettingsError("addr or EXONODE_ADDR has no address: give a node's, such as 127.0.0.1:7482");
	return Array.from(new Set(texts), (text) => parseAddress(text.trim(), secure));
}

/** @param {string} text @param {boolean} secure @returns {Address} */
function parseAddress(text, secure) {
	if (text.startsWith("unix:")) return { name: text, secure: false, target: { socketPath: text.replace(/^unix:(\/\/)?/, "") } };
	if (text.includes("@")) throw new SettingsError("an address has a user name: give the credential as token or tokenFile");
	const isURL = /^https?:\/\/[^/?#]+\/*$/i.test(text);
	const isHostPort = /^[^/?#]+:\d+\/*$/.test(text);
	const full = isURL ? text : `${secure ? "https" : "http"}://${text}`;
	if (!(isURL || isHostPort) || !URL.canParse(full)) {
		throw new SettingsError(`${JSON.stringify(text)} is no address: want host:port, or a URL without a path, such as https://node1:7482`);
	}
	const url = new URL(full);
	const https = url.protocol === "https:";
	const target = { host: url.hostname.replace(/^\[|\]$/g, ""), port: Number(url.port || (https ? 443 : 80)) };
	return { name: url.host, secure: https, target };
}

/**
 * Returns the milliseconds of a duration in Go's form, such as 1m30s.
 * @param {string} text
 */
function parseDuration(text) {
	const units = { ms: 1, s: 1000, m: 60_000, h: 3_600_000 };
	const part = /(\d+(?:\.\d*)?|\.\d+)(ms|s|m|h)/g;
	let total = 0;
	for (const [, number, unit] of text.matchAll(part)) total += Number(number) * units[/** @type {keyof typeof units} */ (unit)];
	if (!total || text.replace(part, "")) throw new SettingsError(`EXONODE_TIMEOUT is "${text}": want a duration such as 30s or 2m`);
	return total;
}
