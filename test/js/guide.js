// @ts-check
// Follows the guide and the reference as they are written, in an empty directory: guide.js ROOT

import assert from "node:assert/strict";
import { exec } from "node:child_process";
import { appendFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { startLedger } from "exonode/testing";

const root = String(process.argv[2]);
const work = mkdtempSync(join(tmpdir(), "exonode-guide-"));
process.on("exit", () => rmSync(work, { recursive: true }));
const cwd = join(work, "app");
mkdirSync(cwd);
symlinkSync(String(process.env.EXONODE_BINARY), join(work, "exonode"));

/**
 * Saves the blocks that name a file, runs the commands, and compares their output. In that, "…" stands for any text.
 * @param {string} page @param {string} finish  Further commands.
 */
async function follow(page, finish) {
	const node = await startLedger(); // stands for exonode dev, whose usual port may be taken
	const env = { ...process.env, ...node.env, ROOT: root, PATH: `${work}:${process.env.PATH}`, DATABASE_URL: process.env.TEST_DATABASE_URL };
	/** @param {string} commands */
	const run = async (commands) => {
		console.log(commands);
		const { stdout } = await promisify(exec)(`set -e\n${commands.replaceAll("~/exonode", '"$ROOT"')}`, { cwd, env });
		console.log(stdout);
		return stdout;
	};
	let output = "";
	for (const [, language, file, text = ""] of readFileSync(join(root, page), "utf8").matchAll(/^```(\w+) ?(\S*)\n(.*?)^```$/gms)) {
		if (file) appendFileSync(join(cwd, file), text);
		else if (language === "sh") output = await run(text);
		else assert.match(output, new RegExp(`^${text.replace(/[^\w\s…]/g, "\\$&").replaceAll("…", ".*")}$`));
	}
	await run(finish);
	await node.stop();
}

await follow("docs/apps/typescript.md", "sed -i.whole '/Plan 25/d' log.jsonl && node dist/check.js 2>&1 | grep InvalidExtract:");

const jestTest = `test("an extract verifies", async () => {
	const node = await require("exonode/testing").startLedger();
	await require("exonode/verify").verifyExtract(await node.client({ workspace: "acme" }).extract(), await node.client().trust());
	await node.stop();
}, 60000);`;
appendFileSync(join(cwd, "commonjs.spec.js"), jestTest);
await follow(
	"docs/apps/JAVASCRIPT.md",
	`npx tsc --exactOptionalPropertyTypes --noUncheckedIndexedAccess
	node dist/tour.js
	npm pkg set type=commonjs
	npm install --save-dev jest@30 @swc/core @swc/jest
	npx jest commonjs`,
);
