// @ts-check
// Servers that fail in ways that a real node can't be asked to, and other helpers.

import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import * as http from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";

/**
 * @typedef {import("node:test").TestContext} Test
 * @typedef {(response: http.ServerResponse, request: http.IncomingMessage, body: string) => unknown} Handler
 */

/**
 * Starts a server for one test, and returns its address. The handler gets /livez only with `probes`, since any request may
 * cause some on a busy machine.
 * @param {Test} t @param {Handler} handler @param {http.Server} server
 */
export async function serve(t, handler, server = http.createServer(), { host = "127.0.0.1", port = 0, probes = false } = {}) {
	server.on("request", async (request, response) => {
		if (request.url === "/livez" && !probes) return response.end();
		return handler(response, request, await text(request).catch(() => ""));
	});
	await once(server.listen(port, host), "listening");
	t.after(() => {
		server.close();
		server.closeAllConnections();
	});
	return `${host}:${Object(server.address()).port}`;
}

/** @param {http.ServerResponse} response @param {number} status @param {unknown} body */
export function json(response, status, body, headers = {}) {
	response.writeHead(status, { "content-type": "application/json", ...headers }).end(JSON.stringify(body));
}

/**
 * Repeats a request at a real node, and returns its whole answer.
 * @param {string} addr @param {http.IncomingMessage} request @param {string} body
 */
export async function relay(addr, { url, method, headers, socket }, body) {
	const [answer] = await once(http.request(`http://${addr}${url}`, { method, headers }).end(body), "response");
	if (url?.startsWith("/v1/watch")) socket.once("close", () => answer.destroy()); // it may never end
	return {
		status: answer.statusCode,
		headers: { "content-type": answer.headers["content-type"] },
		body: await text(answer).catch(() => ""),
	};
}

/**
 * Returns a handler that passes requests on to a real node, but holds each answer until it is complete.
 * @param {string} addr @returns {Handler}
 */
export const proxy = (addr) => async (response, request, body) => {
	const answer = await relay(addr, request, body);
	response.writeHead(answer.status, answer.headers).end(answer.body);
};

/** @param {Test} t */
export function temporary(t) {
	const directory = mkdtempSync(join(tmpdir(), "exonode-js-"));
	t.after(() => rmSync(directory, { recursive: true, force: true }));
	return directory;
}

/** @param {number} count */
export const range = (count) => Array.from({ length: count }, (_, i) => i);

/** @template T @param {AsyncIterable<T>} items */
export async function take(items, count = Infinity) {
	const taken = [];
	for await (const item of items) {
		taken.push(item);
		if (taken.length === count) break;
	}
	return taken;
}
