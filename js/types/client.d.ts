import type { Entry, Filters, KindFilter, Listing, Matching, Page, Watch } from "./entries.js";
import type { Unavailable } from "./errors.js";
import type { Ack, AnyKinds, allWorkspaces, Event, EventOptions } from "./events.js";
import type { Drained, Outbox, Restored } from "./outbox.js";

/** Each setting defaults to the variable that the `exonode` command reads, such as EXONODE_TOKEN_FILE for `tokenFile`. */
export interface ClientOptions {
	/**
	 * The nodes, as a list or with commas. Each is host:port, a URL, or a relay's unix:PATH. Default: 127.0.0.1:7482.
	 * A host name may have the IP addresses of several nodes.
	 */
	addr?: string | readonly string[] | undefined;
	/** A function is called before each request. If a node refuses its token, it is called again with `refused` set. */
	token?: string | ((state: { refused: boolean }) => string | Promise<string>) | undefined;
	/** If this file or a certificate is replaced, the client uses the new one. If this file is missing at first, requests wait for it. */
	tokenFile?: string | undefined;
	/** The certificate of a private authority: a path, or the PEM itself. It enables TLS. */
	tlsCa?: string | Uint8Array | undefined;
	clientCert?: string | Uint8Array | undefined;
	clientKey?: string | Uint8Array | undefined;
	/** Your application's name, the same on every host. Default: "exonode-js". */
	source?: string | undefined;
	/**
	 * Limits the client, as `forWorkspace` does. It may be left out, but not be undefined.
	 * With `allWorkspaces`, the client has no limit, even if EXONODE_WORKSPACE is set.
	 */
	workspace?: string | typeof allWorkspaces;
	/** The time for each request, including its retries. Default: 30,000. */
	timeoutMs?: number | undefined;
	/** Is called if acknowledgements begin to come from another chain or epoch, as after a restore. Default: a process warning. */
	onHistoryChange?: ((change: HistoryChange) => unknown) | undefined;
	/** The variables to read instead of `process.env`. */
	env?: Readonly<Record<string, string | undefined>> | undefined;
}

/** Each history is named CHAIN/EPOCH. Either may lack the other's events. */
export interface HistoryChange {
	previous: string;
	current: string;
	/** The node that has the current one. */
	address: string;
}

export interface CallOptions {
	/** Ends the call, which then rejects with the signal's reason. An event may still be recorded. */
	signal?: AbortSignal | undefined;
	/** Replaces the client's time for each request. */
	timeoutMs?: number | undefined;
}

export interface ListOptions<Kind = string> extends Filters<Kind>, CallOptions {
	/** Starts with the newest entry. */
	reverse?: boolean | undefined;
	/** Default: all entries for `list`, and 100 for `page`. */
	limit?: number | undefined;
}

export interface PageOptions<Kind = string> extends ListOptions<Kind> {
	/** The previous page's `next`. It grants nothing, so it may come from a browser. */
	after?: string | null | undefined;
}

export interface WatchOptions<Kind = string> extends Omit<Filters<Kind>, "stop">, CallOptions {
	/** The `position` of an earlier watch. It overrides `start`. */
	after?: string | null | undefined;
	/** Is called with an error when no current node serves the watch, and with null when one does again. Default: a process warning. */
	onOutage?: ((error: Unavailable | null) => unknown) | undefined;
}

/** A filter may be left out, but not be undefined: an unset variable must not hand over more entries. */
export interface ExtractOptions<Kind = string> extends Filters<Kind>, CallOptions {
	/**
	 * Also proves that no event of the workspace is missing. The only other filters can then be `timeFrom` and `timeTo`.
	 * By default, the node adds that proof if it can. `true` fails without it, and `false` returns exactly the matching entries.
	 * The extract may lack the events of the last minute, unless `timeTo` asks for them.
	 */
	complete?: boolean | undefined;
	/** `false` leaves out the changes of keys, the log's breaks, and the proofs of expiry. */
	steps?: boolean | undefined;
	/** An earlier extract's content, or its `size`. The new one then proves that the log has only grown since. Repeat its filters. */
	previous?: Uint8Array | string | number | undefined;
}

export interface DrainOnceOptions extends CallOptions {
	/**
	 * First offers all refused events of a `PostgresOutbox` again. If a denial or another event has taken an event's ID,
	 * it gets the suffix `.again-1`. If a restore has lost one of its causes, it is sent without causes.
	 */
	retryRefused?: boolean | undefined;
	/** Is called once a `PostgresOutbox` has caught up with a new epoch, after a takeover or restore. Default: a process warning. */
	onRestored?: ((report: Restored) => unknown) | undefined;
}

export interface DrainOptions extends Omit<DrainOnceOptions, "retryRefused"> {
	/** The pause when no event is due. Default: 250. */
	intervalMs?: number | undefined;
	/** Gets each refusal, and each failure of the cluster or the database. Default: a process warning. */
	onError?: ((error: unknown) => unknown) | undefined;
}

/**
 * A client of one cluster. Create one, and share it. It connects when it is first used.
 *
 * `Kinds` maps your kinds of event to their payloads: `new Client<{ "document.edit": { title: string } }>()`.
 */
export class Client<Kinds extends object = AnyKinds> {
	constructor(options?: ClientOptions);

	/** The workspace to which the client is limited, if any. */
	readonly workspace: string | undefined;
	readonly source: string;

	/** Returns a client whose methods reach only this workspace. It shares the connections, so you can make one per request. */
	forWorkspace(workspace: string): Client<Kinds>;

	/** Records an event, and resolves once a quorum has it on disk. Retries never add a second entry. */
	submit<Kind extends keyof Kinds & string>(kind: Kind, data: Kinds[Kind], options?: EventOptions & CallOptions): Promise<Ack>;

	/** Records any number of events in batches. If some fail, it rejects with a BatchError that has all results. */
	submitMany(events: Iterable<Event<Kinds>>, options?: CallOptions): Promise<Ack[]>;

	/** Returns an event as text for an outbox, and sends nothing. By default, the event gets a new ID and the current time. */
	prepare<Kind extends keyof Kinds & string>(kind: Kind, data: Kinds[Kind], options?: EventOptions): string;

	/**
	 * Delivers an outbox's events until none is due. It rejects if the cluster or the database fails.
	 * If the database may hide events from a `PostgresOutbox`, it delivers the visible ones, and then rejects with a SettingsError.
	 */
	drain<Key>(outbox: Outbox<Key>, options?: DrainOnceOptions): Promise<Drained>;

	/** Drains an outbox again and again, through any failure. It resolves once the signal aborts. */
	keepDraining<Key>(outbox: Outbox<Key>, options?: DrainOptions): Promise<void>;

	/** Returns an entry, or rejects with NotFound. */
	get(sequence: number, options?: CallOptions): Promise<Entry<Kinds>>;

	/** Iterates over the entries that match, as of the first page. */
	list<Kind extends KindFilter<Kinds> = "*">(options?: ListOptions<Kind>): Listing<Entry<Matching<Kinds, Kind>>>;

	/** Returns one page for a user. Each page but the last is full. */
	page<Kind extends KindFilter<Kinds> = "*">(options?: PageOptions<Kind>): Promise<Page<Entry<Matching<Kinds, Kind>>>>;

	/** Counts the entries that `list` would return. */
	count(options?: Filters<KindFilter<Kinds>> & CallOptions): Promise<number>;

	/** Follows the entries that are recorded after the promise resolves, or those from `start` or `after`. */
	watch<Kind extends KindFilter<Kinds> = "*">(options?: WatchOptions<Kind>): Promise<Watch<Entry<Matching<Kinds, Kind>>>>;

	/** Returns an entry's receipt, for `verifyReceipt`. It waits until a final checkpoint covers the entry. */
	receipt(sequence: number, options?: CallOptions): Promise<string>;

	/** Returns the text of a file with the entries that match, and their proof, for `verifyExtract`. The limit is 256 MiB. */
	extract(options?: ExtractOptions<KindFilter<Kinds>>): Promise<string>;

	/** Is like `extract`, for any size. The iteration throws if the node fails after the start. */
	streamExtract(options?: ExtractOptions<KindFilter<Kinds>>): AsyncIterable<string>;

	/** Returns the trust file, with the cluster's public keys. Give it to customers separately from their extracts. */
	trust(options?: CallOptions): Promise<string>;

	/** Closes idle connections. Calling it is optional, since they don't keep a process alive. */
	close(): void;
}
