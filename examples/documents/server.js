// @ts-check
// The web server: its settings, sessions and routes. docs/apps/application.md shows how to run it.

import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { Client, Refused, Unavailable } from "exonode";
import { App, Refusal, find, users } from "./app.js";
import { Store } from "./store.js";

/**
 * @typedef {import("node:http").IncomingMessage} Request
 * @typedef {import("node:http").ServerResponse} Response
 * @typedef {import("./app.js").User} User
 */

const { EXONODE_ADDR, EXONODE_TOKEN_FILE, HOST, PORT, DATA_FILE } = process.env;
if (!EXONODE_ADDR || !EXONODE_TOKEN_FILE) {
	console.error("set EXONODE_ADDR to the nodes' addresses, and EXONODE_TOKEN_FILE to the file with the application's token");
	process.exit(2);
}
/** @type {import("./app.js").Ledger} */
const ledger = new Client({ source: "documents" });
const store = new Store(DATA_FILE || "documents.json");
const app = new App(store, ledger);

/** @type {Map<string, User>} By the value of the cookie. */
const sessions = new Map();

/** @param {string} name @param {string} type */
const file = (name, type) => () => new Blob([readFileSync(new URL(`public/${name}`, import.meta.url), "utf8")], { type });

/** The files of "exonode/verify", which the page loads. With a bundler, you just import that name. */
const verifierFiles = ["src/verify.js", "src/errors.js", "src/options.js", "verifier/exonode.js", "verifier/wasm_exec.js", "verifier/verify.wasm"];

/** @param {string} name */
const packageFile = (name) => () => {
	const content = readFileSync(new URL(`node_modules/exonode/${name}`, import.meta.url));
	return new Blob([content], { type: name.endsWith(".js") ? "text/javascript" : "application/wasm" });
};

/** @type {Record<string, (request: Request, response: Response) => unknown>} The routes that need no session. */
const publicRoutes = {
	"GET /": file("index.html", "text/html"),
	"GET /page.js": file("page.js", "text/javascript"),
	"GET /page.css": file("page.css", "text/css"),
	...Object.fromEntries(verifierFiles.map((name) => [`GET /exonode/${name}`, packageFile(name)])),
	// DEMO ONLY: anyone may sign in as any user. Replace these two routes with your own sign-in.
	"GET /api/users": () => users,
	"POST /api/sign-in": async (request, response) => {
		const user = find(users, (await body(request)).id), session = randomUUID();
		app.signIn(user, request.socket.remoteAddress);
		sessions.set(session, user);
		response.setHeader("set-cookie", `documents=${session}; Path=/; HttpOnly; SameSite=Strict`);
		return user;
	},
};

/** @type {Record<string, (user: User, input: import("./app.js").Input) => unknown>} */
const userRoutes = {
	"GET /api/overview": app.overview,
	"POST /api/create": app.create,
	"POST /api/view": app.view,
	"POST /api/edit": app.edit,
	"POST /api/assign": app.assign,
	"GET /api/log": app.log,
	"GET /api/extract": app.extract,
};

/**
 * Reads a JSON object. Other sites' pages can't post that content type.
 * @param {Request} request
 */
async function body(request) {
	if (request.headers["content-type"] !== "application/json") throw new Refusal(415, "Send application/json.");
	if (!(Number(request.headers["content-length"]) <= 100_000)) throw new Refusal(413, "Send a Content-Length of at most 100,000.");
	const chunks = [];
	for await (const chunk of request) chunks.push(chunk);
	try {
		return { ...JSON.parse(await new Blob(chunks).text()) };
	} catch {
		throw new Refusal(400, "The request isn't valid JSON.");
	}
}

/** @param {Request} request @param {Response} response */
async function route(request, response) {
	const url = new URL(request.url ?? "/", "http://localhost"), name = `${request.method} ${url.pathname}`;
	if (publicRoutes[name]) return publicRoutes[name](request, response);
	if (!userRoutes[name]) throw new Refusal(404, "There is no such page.");
	const user = sessions.get(request.headers.cookie?.match(/(?:^|; )documents=([^;]+)/)?.[1] ?? "");
	if (!user) throw new Refusal(401, "Sign in to continue.");
	return userRoutes[name].call(app, user, request.method === "POST" ? await body(request) : Object.fromEntries(url.searchParams));
}

/** @param {unknown} error */
function refusal(error) {
	if (error instanceof Refusal) return error;
	console.error(error); // the cluster's messages are for you, not for customers
	if (error instanceof Unavailable) return new Refusal(503, "The audit log is unavailable. Try again later.");
	if (error instanceof Refused && ["bad_field", "precondition"].includes(error.code)) {
		return new Refusal(400, "The log has no such page, or doesn't continue that extract.");
	}
	return new Refusal(500, "Something went wrong. The server's log says what.");
}

const server = createServer(async (request, response) => {
	const result = await route(request, response).catch((error) => {
		const { status, message } = refusal(error);
		response.statusCode = status;
		return { message };
	});
	const content = result instanceof Blob ? result : new Blob([JSON.stringify(result)], { type: "application/json" });
	response.setHeader("content-type", content.type);
	response.setHeader("content-security-policy", "default-src 'self'; script-src 'self' 'wasm-unsafe-eval'; frame-ancestors 'none'");
	response.setHeader("x-content-type-options", "nosniff");
	response.setHeader("cache-control", "no-store");
	response.end(new Uint8Array(await content.arrayBuffer()));
});
server.listen(Number(PORT || 3000), HOST || "127.0.0.1", () => {
	const { address, port } = /** @type {import("node:net").AddressInfo} */ (server.address());
	console.log(`open http://${address.includes(":") ? `[${address}]` : address}:${port}`);
});
await ledger.keepDraining(store);
