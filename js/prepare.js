// @ts-check
// Copies the licence and the verifier from the repository into the package. npm runs this before it packs or links the folder.
// scripts/release does the same for a release.

import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { inflateRawSync } from "node:zlib";

/** @param {string} path */
const here = (path) => new URL(path, import.meta.url);

/**
 * Yields the files of a ZIP archive, all of which are deflated. The offsets are from APPNOTE.TXT, section 4.3.
 * @param {Buffer} zip
 */
function* unzip(zip) {
	const end = zip.lastIndexOf("PK\x05\x06");
	let record = zip.readUInt32LE(end + 16);
	while (record < end) {
		const nameEnd = record + 46 + zip.readUInt16LE(record + 28);
		const header = zip.readUInt32LE(record + 42);
		const start = header + 30 + zip.readUInt16LE(header + 26) + zip.readUInt16LE(header + 28);
		const deflated = zip.subarray(start, start + zip.readUInt32LE(record + 20));
		yield { name: zip.toString("utf8", record + 46, nameEnd), content: inflateRawSync(deflated) };
		record = nameEnd + zip.readUInt16LE(record + 30) + zip.readUInt16LE(record + 32);
	}
}

/**
 * Replaces a file in one step, since another program may be reading the package.
 * @param {string} path
 * @param {Buffer} content
 */
function replace(path, content) {
	const next = here(`${process.pid}.tmp`);
	writeFileSync(next, content);
	renameSync(next, here(path));
}

replace("LICENSE", readFileSync(here("../LICENSE")));
mkdirSync(here("verifier"), { recursive: true });
for (const { name, content } of unzip(readFileSync(here("../node/server/console/verifier.zip")))) {
	replace(`verifier/${name}`, content);
}
