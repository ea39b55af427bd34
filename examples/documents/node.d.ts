// The parts of Node.js that this example uses, so that tsc needs no download. In your own project, use @types/node instead.

declare const process: { env: Record<string, string | undefined>; exit(status: number): never };

declare module "node:crypto" {
	function randomUUID(): string;
}
declare module "node:path" {
	function dirname(path: string): string;
}
declare module "node:timers/promises" {
	function setTimeout(milliseconds: number): Promise<void>;
}
declare module "node:fs" {
	function existsSync(path: string): boolean;
	function readFileSync(path: string | URL, encoding: "utf8"): string;
	function writeFileSync(path: string, text: string, options: { mode: number }): void;
	function renameSync(from: string, to: string): void;
	function openSync(path: string, flags: string): number;
	function fsyncSync(file: number): void;
	function closeSync(file: number): void;
}
declare module "node:https" {
	export { request } from "node:http";
}
declare module "node:http" {
	interface IncomingMessage extends AsyncIterable<Uint8Array> {
		method?: string;
		url?: string;
		statusCode?: number;
		headers: Record<string, string | undefined>;
		socket: { remoteAddress?: string };
	}
	interface ClientRequest {
		on(event: "response", listener: (response: IncomingMessage) => void): this;
		on(event: "error" | "timeout", listener: (error?: Error) => void): this;
		end(body?: string): void;
		destroy(error: Error): void;
	}
	interface ServerResponse {
		statusCode: number;
		setHeader(name: string, value: string): void;
		end(body: Uint8Array): void;
	}
	function request(url: URL, options: { method: string; headers: object; ca?: string; timeout: number }): ClientRequest;
	function createServer(listener: (request: IncomingMessage, response: ServerResponse) => void): {
		listen(port: number, host: string, listening: () => void): void;
		address(): { address: string; port: number };
	};
}
