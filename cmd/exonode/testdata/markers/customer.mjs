// Prints all that the JavaScript client gives an application which serves the customer acme.

import assert from "node:assert/strict";
import { Client } from "../../../../js/src/index.js";

const [person, lastKind] = process.argv.slice(2);

async function upToLast(entries) {
	const all = [];
	for await (const entry of entries) {
		if (entry.kind === lastKind) break;
		all.push(entry);
	}
	return all;
}

const calls = {
	list: (log, filters) => upToLast(log.list(filters)),
	page: (log, filters) => log.page({ limit: 1000, ...filters }),
	count: (log, filters) => log.count({ person, ...filters }),
	watch: async (log, filters) => upToLast(await log.watch({ start: 0, ...filters })),
	extract: (log, filters) => log.extract({ steps: true, ...filters }),
	streamExtract: (log, filters) => upToLast(log.streamExtract(filters)),
};
const selectsNothing = "constructor workspace source forWorkspace submit submitMany prepare drain keepDraining get receipt trust close";
for (const name of Object.getOwnPropertyNames(Client.prototype)) {
	assert.ok(name in calls || selectsNothing.split(" ").includes(name), `add ${name} to this script`);
}

const unconfigured = new Client();
const configured = [new Client({ workspace: "acme" }), new Client({ env: { ...process.env, EXONODE_WORKSPACE: "acme" } })];
for (const call of Object.values(calls)) {
	for (const log of [...configured, unconfigured.forWorkspace("acme")]) console.log(JSON.stringify(await call(log, {})));
	for (const workspace of ["", null, undefined]) {
		try {
			console.log(JSON.stringify(await call(unconfigured, { workspace })));
		} catch (error) {
			console.log(String(error));
		}
	}
}
for (const log of [...configured, unconfigured]) await log.close();
