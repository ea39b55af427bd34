// Computes the digest of an event (docs/FORMAT.md, section 4), so that the page signs only the event that it shows.
// WebCrypto has no BLAKE3, and an approval shouldn't wait for megabytes of WebAssembly.

import { bytes, utf8 } from "../keys.js";

/**
 * Returns the digest in hex.
 * @param {string} chain @param {string} epoch @param {v1.Event} e
 */
export function digest(chain, epoch, e) {
	const extensions = Object.entries(e.extensions ?? {}).sort(([a], [b]) => a.length - b.length || (a < b ? -1 : 1));
	const fields = [
		Uint8Array.from(chain.match(/../g) ?? [], (pair) => parseInt(pair, 16)),
		BigInt(epoch),
		e.workspace,
		e.source,
		e.id,
		e.kind,
		e.subject,
		bytes(e.data),
		bytes(e.salt),
		e.contentType,
		e.dataSchema,
		e.effect && ["risk", "fairness", "privacy", "novelty", "security"].map((name) => e.effect?.[name] ?? 0),
		e.causes?.map(BigInt),
		e.priority,
		e.clientTimeUnixNano && BigInt(e.clientTimeUnixNano),
		e.extensions && new Map(extensions.map(([name, value]) => [name, Object.values(value)[0]])),
		e.clientKeyId,
	];
	const input = Uint8Array.from(cbor(new Map([...fields.entries()].filter(([, value]) => value !== undefined))));
	const key = blake3(utf8("exonode 2026 v1 event digest"), iv, contextFlag);
	const words = blake3(input, key, materialFlag);
	return words.flatMap((w) => [0, 8, 16, 24].map((shift) => ((w >>> shift) & 255).toString(16).padStart(2, "0"))).join("");
}

/** @param {any} value @returns {number[]} */
function cbor(value) {
	if (typeof value === "boolean") return [value ? 0xf5 : 0xf4];
	if (typeof value === "string") return [...head(3, utf8(value).length), ...utf8(value)];
	if (value instanceof Uint8Array) return [...head(2, value.length), ...value];
	if (value instanceof Array) return head(4, value.length).concat(...value.map(cbor));
	if (value instanceof Map) return head(5, value.size).concat(...[...value].flat().map(cbor));
	return value < 0 ? head(1, -1 - value) : head(0, value);
}

/** @param {number} major @param {number | bigint} n */
function head(major, n) {
	if (n < 24) return [(major << 5) | Number(n)];
	const form = n < 2 ** 8 ? 0 : n < 2 ** 16 ? 1 : n < 2 ** 32 ? 2 : 3;
	const digits = Array.from({ length: 2 ** form }, (_, i) => Number((BigInt(n) >> BigInt(8 * i)) & 255n));
	return [(major << 5) | (24 + form), ...digits.reverse()];
}

const iv = [0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a, 0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19];
const permutation = [2, 6, 3, 10, 7, 0, 4, 13, 1, 11, 12, 5, 9, 14, 15, 8];
const lanes = [
	[0, 4, 8, 12],
	[1, 5, 9, 13],
	[2, 6, 10, 14],
	[3, 7, 11, 15],
	[0, 5, 10, 15],
	[1, 6, 11, 12],
	[2, 7, 8, 13],
	[3, 4, 9, 14],
];
const [startFlag, endFlag, parentFlag, rootFlag, contextFlag, materialFlag] = [1, 2, 4, 8, 32, 64];

/**
 * Hashes the subtree that starts at a chunk of 1,024 bytes.
 * @param {Uint8Array} input @param {number[]} key @param {number} mode @returns {number[]}
 */
function blake3(input, key, mode, root = rootFlag, chunk = 0) {
	if (input.length > 1024) {
		let left = 1024;
		while (left * 2 < input.length) left *= 2;
		const children = [
			...blake3(input.subarray(0, left), key, mode, 0, chunk),
			...blake3(input.subarray(left), key, mode, 0, chunk + left / 1024),
		];
		return compress(key, children, 0, 64, mode | parentFlag | root);
	}
	for (let at = 0; ; at += 64) {
		const block = input.subarray(at, at + 64);
		const last = at + 64 >= input.length;
		const words = Array(16).fill(0);
		block.forEach((byte, i) => (words[i >> 2] |= byte << (8 * (i & 3))));
		key = compress(key, words, chunk, block.length, mode | (at ? 0 : startFlag) | (last ? endFlag | root : 0));
		if (last) return key;
	}
}

/** @param {number[]} key @param {number[]} words @param {number} counter @param {number} length @param {number} flags */
function compress(key, words, counter, length, flags) {
	const v = Uint32Array.of(...key, ...iv.slice(0, 4), counter, 0, length, flags);
	const rotate = (/** @type {number} */ x, /** @type {number} */ n) => (x >>> n) | (x << (32 - n));
	for (let round = 0; round < 7; round++) {
		for (let i = 0; i < 16; i++) {
			const [a, b, c, d] = lanes[i >> 1];
			v[a] += v[b] + words[i];
			v[d] = rotate(v[d] ^ v[a], i % 2 ? 8 : 16);
			v[c] += v[d];
			v[b] = rotate(v[b] ^ v[c], i % 2 ? 7 : 12);
		}
		words = permutation.map((i) => words[i]);
	}
	return key.map((_, i) => v[i] ^ v[i + 8]);
}
