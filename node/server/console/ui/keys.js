// Keeps the caller's signing key in this browser. The key is a non-extractable WebCrypto key in IndexedDB: the page
// can sign with it, but can't read or send it.

import { ApiError } from "./api.js";
import { stored } from "./device.js";
import { owner } from "./owner.js";
import { session } from "./session.js";

/**
 * Decodes base64.
 * @param {string} text
 */
export const bytes = (text = "") => Uint8Array.from(atob(text), (c) => c.charCodeAt(0));

/** @param {ArrayBuffer} data */
export const base64 = (data) => btoa(String.fromCharCode(...new Uint8Array(data)));

/** @param {string} text */
export const utf8 = (text) => new TextEncoder().encode(text);

/** Why this page can't use cryptography, or "". */
export const noCrypto = crypto.subtle
	? ""
	: "Browsers offer WebCrypto only over HTTPS or on localhost, and this page came over plain HTTP.";

/** @param {string} message @param {string} hint */
const unusable = (message, hint = "") => new ApiError("bad_key", message, hint);

/** @returns {Promise<Key | undefined>} */
export const loadKey = () => stored("readonly", (keys) => keys.get(owner()));

export const removeKey = () => stored("readwrite", (keys) => keys.delete(owner()));

/**
 * Reports whether the cluster accepts a key's signatures from the caller.
 * @param {Key} key
 */
export const registered = (key) => Boolean(session.me?.principal.keys?.some((k) => k.id === key.id && !k.revoked));

/**
 * Returns the signature of a text, as base64.
 * @param {Key} key @param {string} text
 */
export const sign = async (key, text) => base64(await crypto.subtle.sign("Ed25519", key.key, utf8(text)));

/**
 * Stores the key in a file of `exonode key new`, if it is registered to the caller.
 * @param {File} file
 */
export async function importKey(file) {
	const key = await parse(file);
	const { name, keys } = session.me?.principal ?? {};
	// WebCrypto doesn't reveal the public half of a non-extractable key, but a signature identifies it.
	const probe = utf8("exonode console key check");
	const signature = await crypto.subtle.sign("Ed25519", key, probe);
	for (const { id, publicKey, revoked } of keys ?? []) {
		const candidate = await crypto.subtle.importKey("raw", bytes(publicKey), "Ed25519", false, ["verify"]);
		if (!(await crypto.subtle.verify("Ed25519", candidate, signature, probe))) continue;
		if (revoked) throw unusable(`The key in ${file.name} was revoked`, "choose your current key");
		return void (await stored("readwrite", (store) => store.put({ id, key }, owner())));
	}
	throw unusable(
		`The key in ${file.name} is not registered to ${name}`,
		"choose your own key, or register this one with `exonode key register`",
	);
}

/** @param {File} file */
async function parse(file) {
	const text = (await file.slice(0, 65536).text()).replaceAll("\0", ""); // PowerShell writes UTF-16
	const [, label = "", body = ""] = /-----BEGIN ([A-Z ]+)-----([^-]*)-----END/.exec(text) ?? [];
	if (label.startsWith("ENCRYPTED"))
		throw unusable(`${file.name} is protected by a password`, "save the key without one: `openssl pkey -in FILE -out NEW`");
	try {
		return await crypto.subtle.importKey("pkcs8", bytes(body), "Ed25519", false, ["sign"]);
	} catch (error) {
		if (error instanceof DOMException && error.name === "NotSupportedError")
			throw unusable("This browser can't sign with Ed25519", "update it, or use `exonode request`");
		const holds = text.includes("exo_") ? "a token, not a key" : "no Ed25519 private key in PEM form";
		throw unusable(`${file.name} contains ${holds}`, "choose the .key file that `exonode init` or `exonode key new` wrote");
	}
}
