// @ts-check
// Reads tokens and certificates, and follows their files. No error quotes a secret.

/** @import * as api from "../types/index.js" */

import { X509Certificate } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import { createSecureContext } from "node:tls";
import { SettingsError, Unavailable } from "./errors.js";
import { NoToken, warn } from "./failures.js";
import { decodeObject } from "./json.js";

/** @typedef {string | Uint8Array | undefined} Pem  A path, or the content. */

/** People copy these words along with a token, from a shell script, an HTTP header or PowerShell. */
const labels = ["export", "set", "$env", "exonode_token", "authorization", "bearer"];

/**
 * Returns a function that gives the current token, or "" for none.
 * @param {api.ClientOptions} options @param {NodeJS.ProcessEnv} env
 * @returns {(refused: boolean) => string | Promise<string>}
 */
export function tokenSource({ token, tokenFile }, env) {
	if (token !== undefined && tokenFile !== undefined) throw new SettingsError("give token or tokenFile, not both");
	if (typeof token === "function") {
		return async (refused) => {
			let text;
			try {
				text = await token({ refused });
			} catch (cause) {
				throw new Unavailable(`the token function failed: ${cause}`, { cause });
			}
			return findToken(String(text), "the token function's result");
		};
	}
	const path = token === undefined && (tokenFile ?? env.EXONODE_TOKEN_FILE);
	if (path) return followToken(path);
	const text = String(token ?? env.EXONODE_TOKEN ?? "").trim();
	const found = text && findToken(text, token === undefined ? "EXONODE_TOKEN" : "token");
	return () => found;
}

/**
 * Returns a function that gives a file's token. The file may come later: a sidecar can't write it while the cluster is down.
 * @param {string} path
 */
function followToken(path) {
	const start = () => follow([path], () => findToken(read(path, "token file"), `the token file ${path}`));
	if (maybeSecret(path) || !isUnwritten(path)) return start();
	const missing = `the token file ${path} is missing or empty`;
	warn(`${missing}, so requests wait for it`);
	/** @type {ReturnType<typeof start> | undefined} */
	let current;
	return (refused = false) => {
		if (!current && isUnwritten(path)) throw new NoToken(missing);
		current ??= start();
		return current(refused);
	};
}

/** @param {string} path */
function isUnwritten(path) {
	try {
		const file = statSync(path);
		return file.isFile() && file.size === 0;
	} catch (error) {
		return Object(error).code === "ENOENT";
	}
}

/** @param {string} path */
const maybeSecret = (path) => /exo_|^[\w+/=\s]{100,}$/.test(path);

/**
 * Follows FindToken in cmd/exonode/internal/onboarding/credential.
 * @param {string} text @param {string} where
 */
function findToken(text, where) {
	const plain = String(decodeObject(text).token ?? text); // `exonode token issue -o json` prints an object
	const [word = "", ...others] = plain.split(/[\s\p{C}"'`“”‘’=:;,]+/u).filter((word) => word && !labels.includes(word.toLowerCase()));
	if (others.length > 0 || !/^exo_[!-~]+$/.test(word)) {
		throw new SettingsError(`${where} must contain one token, which begins with exo_, and nothing else`);
	}
	return word;
}

/**
 * Returns a function that gives the current options for TLS.
 * @param {Pem} ca @param {Pem} cert @param {Pem} key
 */
export function tlsSource(ca, cert, key) {
	if (!cert !== !key) throw new SettingsError("a client certificate needs its key: set both clientCert and clientKey");
	const paths = [ca, cert, key].filter(isPath).map(String);
	return follow(paths, () => {
		const options = { ca: readPem(ca, "tlsCa"), cert: readPem(cert, "clientCert"), key: readPem(key, "clientKey") };
		try {
			if (options.ca) new X509Certificate(options.ca); // TLS would ignore a broken one
			if (options.cert) createSecureContext(options);
		} catch (cause) {
			throw new SettingsError(`tlsCa, clientCert or clientKey is invalid: ${cause}`, { cause });
		}
		return { ...options, allowPartialTrustChain: true }; // the authority may be an intermediate one
	});
}

/** @param {Pem} given */
const isPath = (given) => typeof given === "string" && given !== "" && !given.includes("-----BEGIN");

/** @param {Pem} given @param {string} name */
function readPem(given, name) {
	if (!given) return undefined;
	const text = isPath(given) ? read(String(given), `${name} file`) : savedText(Buffer.from(given));
	if (!text.includes("-----BEGIN")) throw new SettingsError(`${name} is not in PEM form`);
	return text.replaceAll("\\n", "\n").replace(/^[ \t]+/gm, ""); // as in a variable, or in YAML
}

/** @param {string} path @param {string} what */
function read(path, what) {
	try {
		return savedText(readFileSync(path));
	} catch (error) {
		const name = maybeSecret(path) ? "(its name looks like a secret, not a path)" : path;
		throw new SettingsError(`can't read the ${what} ${name}: ${/** @type {NodeJS.ErrnoException} */ (error).code}`);
	}
}

/**
 * Returns a file's text, also if PowerShell or Notepad has saved it.
 * @param {Uint8Array} bytes
 */
export function savedText(bytes) {
	const encoding = { "255,254": "utf-16le", "254,255": "utf-16be" }[bytes.subarray(0, 2).join()];
	return new TextDecoder(encoding).decode(bytes);
}

/**
 * Returns a function that gives a value from files, and loads it again if they were replaced. It ignores a broken replacement.
 * After a refusal, it also repeats a load that has failed.
 * @template T
 * @param {string[]} paths @param {() => T} load
 */
function follow(paths, load) {
	let seen = paths.map(stamp).join();
	let value = load();
	let failed = false;
	return (refused = false) => {
		const current = paths.map(stamp).join();
		const changed = current !== seen;
		if (!changed && !(refused && failed)) return value;
		seen = current;
		try {
			value = load();
			failed = false;
		} catch (error) {
			failed = true;
			if (changed) warn(`keeping the previous credential: ${error}`);
		}
		return value;
	};
}

/** @param {string} path */
function stamp(path) {
	try {
		const file = statSync(path);
		return file.isFile() ? `${file.ino} ${file.ctimeMs} ${file.size}` : ""; // a pipe can be read only once
	} catch {
		return "";
	}
}
