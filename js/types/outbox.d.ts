import type { ExonodeError } from "./errors.js";

/**
 * Events that wait in your own database. Save each text from `Client.prepare` in the transaction of the change that it describes.
 * The methods need no locks: if two processes deliver the same row, the cluster records it once. They may get a key whose row is gone.
 * A key must never mean another event. A database that fails over may issue row numbers again, so use the event's ID or text too.
 * A drain waits 30 seconds for each method, or the client's `timeoutMs` if that is longer.
 */
export interface Outbox<Key = unknown> {
	/**
	 * Returns up to `limit` committed rows, oldest first, without those that are postponed. Each text must be unchanged.
	 * To be fair, return the oldest rows of each workspace, and leave out the workspaces in `except`, which exceed their rate.
	 */
	due(limit: number, except?: readonly string[]): Promise<readonly { key: Key; event: string }[]>;
	/** Deletes rows whose events are recorded. */
	remove(keys: Key[]): Promise<unknown>;
	/** Keeps a row whose event was refused, and hides it from `due` for a while. */
	postpone(key: Key, error: ExonodeError): Promise<unknown>;
}

export interface Drained {
	delivered: number;
	/** Why each postponed event was refused. */
	postponed: ExonodeError[];
}

export interface Restored {
	/** The ledger's chain and new epoch, as CHAIN/EPOCH. */
	history: string;
	/** The events that the ledger had lost, and has recorded again. */
	restored: number;
	/** The events that it can't take back yet, as when their kind is missing. They are in the outbox, and drains retry them. */
	waiting: number;
	/** The events that it can't record as they are. They are in the outbox, and its column `error` says why. */
	setAside: number;
}

export interface PostgresOutboxOptions {
	/** It may include a schema. Default: "audit_outbox". Delivered events are kept in the table with the suffix "_kept". */
	table?: string | undefined;
	/** How long to keep a delivered event while the cluster answers. Default: 15 minutes. 0 keeps none, and deletes those that are kept. */
	keepMs?: number | undefined;
	/** The most bytes of events to keep. Default: 1 GiB. */
	keepBytes?: number | undefined;
	/** The time for each statement on the pool. After that, a pool of `pg` closes the connection. Default: 30,000. */
	timeoutMs?: number | undefined;
	/**
	 * Confirms that every event has a drainer that sees it. Otherwise `backlog` and drains report a SettingsError
	 * if row-level security or another schema's table of the same name may hide events.
	 */
	allowHidden?: boolean | undefined;
}

export interface AddOptions {
	/** Accepts a pool, or a connection without a transaction. The event is then saved at once, and no rollback removes it. */
	autocommit?: boolean | undefined;
}

/** A pool or connection of the package `pg`, or your adapter for another driver. */
export interface Queryable {
	query(text: string, values: (string | number)[]): Promise<{ rows: unknown[] }>;
}

export interface Backlog {
	/** The events in the outbox. */
	waiting: number;
	/** Those of them that the cluster has refused. The table's column `error` says why. Lost events that only wait don't count. */
	refused: number;
	/** The age of the oldest one, or 0. */
	oldestMs: number;
}

/**
 * An outbox in a table of PostgreSQL. It postpones a refused event by a minute. It keeps delivered events in a second table,
 * and a drain sends them again if a takeover or restore has lost them.
 */
export class PostgresOutbox implements Outbox<string> {
	constructor(pool: Queryable, options?: PostgresOutboxOptions);
	/** The statement that creates the table, for your migrations. */
	readonly schema: string;
	/**
	 * The statements that create the second table. It holds payloads, so protect it like the outbox. `create` and a drain
	 * run them, unless the table would be in a publication, or be less protected than the outbox.
	 */
	readonly keptSchema: string;
	/** Creates the tables if they are missing. Several processes may call this at once. */
	create(): Promise<void>;
	/** Saves a text from `Client.prepare`. It rejects unless the connection has an open transaction. */
	add(transaction: Queryable, event: string, options?: AddOptions): Promise<void>;
	/** Counts the events. It rejects with a SettingsError if some may be hidden: see `allowHidden`. */
	backlog(): Promise<Backlog>;
	/** A key is more than the row's number, so pass it on unchanged. */
	due(limit: number, except?: readonly string[]): Promise<{ key: string; event: string }[]>;
	remove(keys: string[]): Promise<void>;
	postpone(key: string, error: ExonodeError): Promise<void>;
}
