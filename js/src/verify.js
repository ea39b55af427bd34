// @ts-check
// Verifies receipts and extracts, in Node.js and in browsers. It uses the verifier of client/web, which prepare.js copies.

/** @import * as api from "../types/verify.js" */

import { InvalidExtract, InvalidReceipt, SettingsError } from "./errors.js";
import { checkNames } from "./options.js";

export { InvalidExtract, InvalidReceipt };

/** @type {Promise<import("../verifier/exonode.js").Verifier> | undefined} */
let loading;

/** @param {string | URL | Uint8Array | ArrayBuffer} [source] */
async function verifier(source) {
	loading ??= import("../verifier/exonode.js").then(({ load }) => load(source));
	try {
		return await loading;
	} catch (cause) {
		loading = undefined;
		const missing = Object(cause).code === "ERR_MODULE_NOT_FOUND";
		const advice = missing
			? "run `node prepare.js` in the clone's folder js, and install again"
			: "pass verify.wasm or its URL to loadVerifier";
		throw new SettingsError(`can't load the verifier: ${cause} (${advice})`, { cause });
	}
}

/** @param {string | URL | Uint8Array | ArrayBuffer} [source] */
export async function loadVerifier(source) {
	await verifier(source);
}

/** @param {api.Content} receipt @param {api.Content} trust */
export async function verifyReceipt(receipt, trust) {
	const result = (await verifier()).verifyReceipt(await read(receipt, "the receipt"), await read(trust, "the trust file"));
	if (!result.ok) throw Object.assign(new InvalidReceipt(result.message), { code: result.code });
	return result;
}

/** @param {api.Content} extract @param {api.Content} trust @param {api.VerifyOptions} options */
export async function verifyExtract(extract, trust, options = {}) {
	checkNames(options, ["expect", "previous", "allowLaterStart", "allowIncomplete", "memory", "views"]);
	if ("expect" in options && !options.expect) throw new TypeError(`expect is ${options.expect}: give it a value, or omit it`);
	const previous = options.previous === undefined ? null : await read(options.previous, "previous");
	const content = await read(extract, "the extract");
	const keys = await read(trust, "the trust file");
	const result = (await verifier()).verifyExtract(content, keys, { ...options, previous });
	if (!result.ok) throw Object.assign(new InvalidExtract(result.message), { code: result.code, result: result.result });
	return result;
}

/**
 * Refuses a missing file: without a trust file, the verifier would check no signature. The result is a Uint8Array of this
 * context, which a test runner's may not be.
 * @param {api.Content} content @param {string} name
 */
async function read(content, name) {
	if (typeof content === "string") return new Uint8Array(new TextEncoder().encode(content));
	if (ArrayBuffer.isView(content)) return new Uint8Array(content.buffer, content.byteOffset, content.byteLength);
	if (content && "arrayBuffer" in content) return new Uint8Array(await content.arrayBuffer());
	if (content && "byteLength" in content) return new Uint8Array(content);
	throw new TypeError(`${name} is ${content}: want a file's content, as a string, bytes or a Blob`);
}
