// @ts-check
// Starts a ledger of one node for an application's tests. types/testing.d.ts describes it.

/** @import { Socket } from "node:net" */
/** @import { ClientOptions } from "../types/index.js" */
/** @import { LedgerOptions } from "../types/testing.js" */

import { execFile, spawn } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { Client } from "./client.js";
import { SettingsError, Unavailable } from "./errors.js";
import { decodeObject } from "./json.js";
import { checkNames } from "./options.js";
import { abortable } from "./waiting.js";

const serveFlags = [
	"--bootstrap-expect=1",
	"--timing=loopback",
	"--checkpoint-interval=100ms",
	"--eager-tallies",
	"--log-format=json",
	"--advertise=127.0.0.1",
	"--api-listen=127.0.0.1:0",
	"--peer-listen=127.0.0.1:0",
	"--gossip-listen=127.0.0.1:0",
];

/** @param {LedgerOptions} options */
export async function startLedger(options = {}) {
	checkNames(options, ["kinds", "erasableNames", "binary"]);
	const directory = await mkdtemp(join(tmpdir(), "exonode-test-"));
	const ledger = new TestLedger(directory, options);
	try {
		await ledger.start(options.erasableNames === undefined ? [] : [`--erasable-names=${options.erasableNames}`]);
		return ledger;
	} catch (error) {
		await ledger.stop();
		throw error;
	}
}

class TestLedger {
	addr = "";
	#directory;
	#binary;
	#kinds;
	#stopNode = async () => {};

	/** @param {string} directory @param {LedgerOptions} options */
	constructor(directory, { binary = process.env.EXONODE_BINARY || "exonode", kinds }) {
		this.#directory = directory;
		this.#binary = binary;
		this.#kinds = kinds;
	}

	get env() {
		const cleared = ["TOKEN", "TLS_CA", "CLIENT_CERT", "CLIENT_KEY"].map((name) => [`EXONODE_${name}`, ""]);
		return { ...Object.fromEntries(cleared), EXONODE_ADDR: this.addr, EXONODE_TOKEN_FILE: this.#credential("ci.token") };
	}

	/** @param {ClientOptions} options */
	client(options = {}) {
		return new Client({ env: this.env, ...options });
	}

	/** @param {string[]} initFlags */
	async start(initFlags) {
		const cluster = join(this.#directory, "cluster.json");
		const production = ["--people=ann,bob,cho", "--protect=none", "--credentials", this.#credential("")];
		await this.#exec(["init", "--out", cluster, ...initFlags, ...(this.#kinds ? production : ["--environment=development"])]);
		const serving = this.#serve(["serve", "--cluster", cluster, "--data-dir", join(this.#directory, "data"), ...serveFlags]);
		this.addr = await abortable(serving, AbortSignal.timeout(60_000));
		await this.#as("ann", ["ready", "--wait"]);
		if (this.#kinds?.length) await this.run("catalog", "register", ...this.#kinds);
	}

	/** @param {string[]} args */
	async run(...args) {
		const command = this.#as("ann", args);
		const [outcome] = await Promise.allSettled([command]); // a command that opens a request exits with 6
		/** @type {{sequence: number, actor: string}[]} */
		const requests = JSON.parse(await this.#as("bob", ["request", "list", "--output=json"])) ?? [];
		const own = requests.filter((request) => request.actor === "ann").map((request) => String(request.sequence));
		if (own.length === 0) return command;
		const approval = await this.#as("bob", ["request", "approve", ...own, "--yes", "--key-file", this.#credential("bob.key")]);
		const erasure = approval.match(/--erasure (\d+)/)?.[1];
		if (erasure) await this.#as("ann", ["redact", "--erasure", erasure]); // waits, since the approval only starts it
		// A command can open a request for one argument, and then fail at the next.
		const code = outcome.status === "rejected" && String(outcome.reason.stderr).match(/^exonode: .* \(([a-z_]+)\)$/m)?.[1];
		return code && code !== "escalated" ? command : approval;
	}

	async stop() {
		await this.#stopNode();
		await rm(this.#directory, { recursive: true, force: true });
	}

	/**
	 * Starts the node, and returns its address, which its log has. The node doesn't keep this process alive.
	 * @param {string[]} args @returns {Promise<string>}
	 */
	#serve(args) {
		const script = fileURLToPath(new URL("keeper.js", import.meta.url));
		const keeper = spawn(process.execPath, [script, this.#directory, this.#binary, ...args], {
			env: this.#isolated(),
			stdio: ["pipe", "ignore", "pipe"],
		});
		const ended = new Promise((resolve) => keeper.on("exit", resolve).on("error", resolve));
		this.#stopNode = async () => {
			keeper.ref();
			keeper.stdin.destroy();
			await ended;
		};
		return new Promise((resolve, reject) => {
			let last = "";
			const log = createInterface(keeper.stderr);
			log.on("close", () => reject(new Unavailable(`the test's node didn't start: ${last}`)));
			log.on("line", (line) => {
				last = line;
				const { api } = decodeObject(line);
				if (!api || this.addr) return;
				keeper.unref();
				/** @type {Socket} */ (keeper.stderr).unref();
				resolve(api);
			});
		});
	}

	/** @param {string} person @param {string[]} args */
	#as(person, args) {
		return this.#exec(args, { EXONODE_ADDR: this.addr, EXONODE_TOKEN_FILE: this.#credential(`${person}.token`) });
	}

	/** @param {string[]} args */
	async #exec(args, settings = {}) {
		try {
			const running = promisify(execFile)(this.#binary, args, { env: { ...this.#isolated(), ...settings }, maxBuffer: Infinity });
			running.child.stdin?.end();
			return (await running).stdout;
		} catch (cause) {
			if (Object(cause).code !== "ENOENT") throw cause;
			throw new SettingsError(`can't find the program ${this.#binary}: add it to PATH, or set EXONODE_BINARY to its path`, { cause });
		}
	}

	/** Returns an environment without the developer's own settings, which may lead to a real cluster. */
	#isolated() {
		const kept = Object.entries(process.env).filter(([name]) => !/^(EXONODE_|NODE_OPTIONS$)/.test(name));
		return { ...Object.fromEntries(kept), HOME: this.#directory, XDG_CONFIG_HOME: this.#directory, APPDATA: this.#directory };
	}

	/** @param {string} name */
	#credential(name) {
		return this.#kinds ? join(this.#directory, "credentials", name) : "";
	}
}
