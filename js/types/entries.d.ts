import type { AnyKinds, allWorkspaces } from "./events.js";

/** A payload's type after it has passed through JSON. For example, a Date becomes a string. */
export type Stored<Data> = Data extends string | number | boolean
	? Data
	: Data extends Uint8Array
		? Uint8Array
		: Data extends { toJSON(): infer Json }
			? Json
			: Data extends object
				? { [Name in keyof Data]: Stored<Data[Name]> }
				: Data;

type Separator = ":" | "/" | " ";

/** Replaces separators within a word by one dash, as `Kind` in api/cloudevents does. */
type Dashed<Rest extends string, Done extends string = "", Gap extends string = ""> = Rest extends `${infer First}${infer Others}`
	? First extends Separator
		? Dashed<Others, Done, Done extends "" | `${string}.` ? "" : "-">
		: Dashed<Others, `${Done}${First extends "." | "_" | "-" ? "" : Gap}${First}`>
	: `${Done}${Rest}`;

/** A kind as the cluster records it: in lower case, with dashes for separators, and with a prefix if it is one word. */
export type StoredKind<Kind extends string> = string extends Kind
	? string
	: Lowercase<Kind extends `${string}.${string}` ? Dashed<Kind> : `event.${Dashed<Kind>}`>;

/** A declared kind, or a family such as "document.*". */
export type KindFilter<Kinds> = (keyof Kinds & string) | `${string}*`;

/** The declared kinds that a filter matches. */
export type Matching<Kinds, Filter> = string extends keyof Kinds
	? Kinds
	: Pick<Kinds, Extract<keyof Kinds, Filter extends `${infer Prefix}*` ? `${Prefix}${string}` : Filter>>;

export interface EntryOf<Kind, Data> {
	sequence: number;
	hash: string;
	/** When the cluster recorded the event. */
	time: Date;
	/** When the sender says that it happened, or else `time`. */
	occurred: Date;
	workspace: string;
	source: string;
	id: string;
	kind: Kind;
	/** Who the sender says did it. With erasable names, it disappears with the payload, as does `subject`. */
	actor: string | undefined;
	subject: string | undefined;
	/** The sender, whom the cluster has checked. */
	principal: string;
	/** The payload. It is undefined if the event had none, or if it was erased, has expired or is lost. */
	data: Data | undefined;
	/** The payload was erased, or has expired. */
	redacted: boolean;
	expired: boolean;
	/** The entry that records the payload's loss, if it is lost for good. */
	lost: number | undefined;
	causes: number[];
	/** The whole entry in the API's form, with its verdict and extensions. JSON.stringify and spreading leave it out. */
	readonly raw: Readonly<Record<string, unknown>>;
}

/** A recorded event, as a node reports it. Test `kind` to narrow `data`. */
export type Entry<Kinds = AnyKinds> = { [Kind in keyof Kinds & string]: EntryOf<StoredKind<Kind>, Stored<Kinds[Kind]>> }[keyof Kinds &
	string];

/** An entry must match all filters. A range includes its start, but not its end. Times as text are in RFC 3339. */
export interface Filters<Kind = string> {
	/** It may be left out, but not be undefined. A client that is limited to one workspace refuses any other, and `allWorkspaces`. */
	workspace?: string | typeof allWorkspaces;
	kind?: Kind | undefined;
	actor?: string | number | undefined;
	subject?: string | number | undefined;
	source?: string | undefined;
	principal?: string | undefined;
	idPrefix?: string | undefined;
	verdict?: "permit" | "warn" | "deny" | "emergency" | "escalate" | undefined;
	cause?: number | undefined;
	/** A text in the payload. */
	text?: string | undefined;
	/** A condition on the payload, such as `data.total > 100`. */
	where?: string | undefined;
	/** A person's IDs and names, which match in the actor, the subject and the payload. */
	person?: string | readonly string[] | undefined;
	/** With `person`: omit the entries whose subject is someone or something else, or get only those. */
	others?: "omit" | "only" | "include" | undefined;
	/** When the cluster recorded the event. */
	timeFrom?: Date | string | undefined;
	timeTo?: Date | string | undefined;
	/** When the event happened. */
	eventTimeFrom?: Date | string | undefined;
	eventTimeTo?: Date | string | undefined;
	/** The first sequence. */
	start?: number | undefined;
	/** The sequence after the last one. */
	stop?: number | undefined;
	/** With "stale", a node answers even if it is cut off from its cluster, and may lack recent entries. */
	consistency?: "linearizable" | "stale" | undefined;
}

/** What the nodes have said about a search so far. */
export interface Remarks {
	/** Your rights may have hidden some entries. */
	partial: boolean;
	/** How many entries are left out because the filters couldn't decide whether they match. */
	undecided: number;
	/** For people: why entries are undecided, or why a filter may not mean what you intended. */
	hints: string[];
	/** For people: advice if a search in payloads takes long, or "". */
	notice: string;
}

/** Fetches pages as you iterate. Each iteration is a new search. */
export interface Listing<Item = Entry> extends AsyncIterable<Item>, Remarks {
	toArray(): Promise<Item[]>;
}

export interface Page<Item = Entry> extends Remarks {
	entries: Item[];
	/** Pass this as `after`, with the same filters and order. The last page has none. */
	next: string | undefined;
}

/** Delivers each entry once and in order. It reconnects until you leave the loop, or close it. */
export interface Watch<Item = Entry> extends AsyncIterable<Item> {
	/** Pass this as `after` to continue with the next entry, also in another process. */
	readonly position: string;
	/** Your rights may hide some entries. */
	readonly partial: boolean;
	/** Ends the iteration without an error. */
	close(): void;
}
