// Keeps secrets on this device, in IndexedDB. A token is encrypted with a key that the page can use but not read.

import { ApiError } from "./request.js";

/**
 * Runs one operation on the store, and waits until it is committed.
 * @param {IDBTransactionMode} mode @param {(store: IDBObjectStore) => IDBRequest} operation @returns {Promise<any>}
 */
export function stored(mode, operation) {
	return new Promise((resolve, reject) => {
		const fail = () => reject(new ApiError("bad_key", "This browser doesn't let the page store a key", "allow site data for this address"));
		const open = indexedDB.open("exonode");
		open.onerror = fail;
		open.onupgradeneeded = () => open.result.createObjectStore("keys");
		open.onsuccess = () => {
			const transaction = open.result.transaction("keys", mode);
			const request = operation(transaction.objectStore("keys"));
			transaction.oncomplete = () => resolve(request.result);
			transaction.onabort = fail;
			open.result.close();
		};
	});
}

/**
 * Keeps a token, or forgets the kept one if it is "".
 * @param {string} token
 */
export async function keepToken(token) {
	if (!token) return stored("readwrite", (store) => store.delete("token"));
	const key = await crypto.subtle.generateKey({ name: "AES-GCM", length: 256 }, false, ["encrypt", "decrypt"]);
	const cipher = { name: "AES-GCM", iv: crypto.getRandomValues(new Uint8Array(12)) };
	const sealed = await crypto.subtle.encrypt(cipher, key, new TextEncoder().encode(token));
	await stored("readwrite", (store) => store.put({ cipher, key, sealed }, "token"));
}

/** Returns the kept token, or "". */
export const keptToken = () =>
	stored("readonly", (store) => store.get("token"))
		.then(async (kept) => (kept ? new TextDecoder().decode(await crypto.subtle.decrypt(kept.cipher, kept.key, kept.sealed)) : ""))
		.catch(() => "");
