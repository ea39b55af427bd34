import type { AnyKinds, Client, ClientOptions } from "./index.js";

export interface LedgerOptions {
	/**
	 * The kinds to register, such as "document.*". The ledger then acts as in production: it refuses other kinds, and needs a token.
	 * Without this option, it accepts any kind from anyone.
	 */
	kinds?: readonly string[] | undefined;
	/** Whether actors and subjects are erased with their payloads. The default is true, as in `exonode init`. */
	erasableNames?: boolean | undefined;
	/** The `exonode` program. Default: EXONODE_BINARY, or else the one in PATH. */
	binary?: string | undefined;
}

export interface TestLedger {
	/** The node's host:port. */
	readonly addr: string;
	/** The variables that lead your application to this ledger. They replace any credentials in the environment. */
	readonly env: Readonly<Record<string, string>>;
	/** Returns a client with an application's rights: it can submit and read. */
	client<Kinds extends object = AnyKinds>(options?: ClientOptions): Client<Kinds>;
	/**
	 * Runs an `exonode` command as an operator, and returns its output. If it opens a request, this approves it, and returns that output.
	 * It waits until an erasure has finished.
	 */
	run(...args: string[]): Promise<string>;
	/** Stops the node, and deletes its data. That also happens when your process ends, even if it is killed. */
	stop(): Promise<void>;
}

/** Starts a real, empty ledger of one node, on free ports of this machine. */
export function startLedger(options?: LedgerOptions): Promise<TestLedger>;
