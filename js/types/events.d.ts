/** The kinds of a client that declares none: any name, with any payload. */
export type AnyKinds = Record<string, unknown>;

/** The values of the CloudEvents attribute `authtype`. */
export type ActorType = "app_user" | "user" | "service_account" | "api_key" | "system" | "unauthenticated" | "unknown";

export interface EventOptions {
	/** Default: a new UUID. With an ID of your own, even a restarted program records the event only once. */
	id?: string | number | undefined;
	/** Who did it, such as a user's ID. */
	actor?: string | number | undefined;
	/** Default: "app_user", if there is an actor. */
	actorType?: ActorType | undefined;
	/** What they did it to, such as "document/42". */
	subject?: string | number | undefined;
	/** When it happened. A repeated event must have the same time. */
	time?: Date | undefined;
	/** The sequences of the entries that led to this one. */
	causes?: readonly number[] | undefined;
	/** Default: the client's, or else "default". It may be left out, but not be undefined. */
	workspace?: string;
	/** Further CloudEvents attributes, such as `traceparent`, `effect` or `datacontenttype`. */
	attributes?: Readonly<Record<string, string | number | boolean | undefined>> | undefined;
}

/** An event for `submitMany`. */
export type Event<Kinds = AnyKinds> = {
	[Kind in keyof Kinds & string]: EventOptions & { kind: Kind } & (undefined extends Kinds[Kind]
			? { data?: Kinds[Kind] }
			: { data: Kinds[Kind] });
}[keyof Kinds & string];

/** Says that a quorum of the nodes has an event on disk. */
export interface Ack {
	id: string;
	sequence: number;
	hash: string;
	/** When the cluster recorded the event. */
	time: Date;
	/** An earlier request, possibly a retry of this client, has added the entry. */
	duplicate: boolean;
	/** The verdict, such as "permit" or "warn", if the kind has a gate. */
	decision: string | undefined;
}

/**
 * Returns a workspace for a customer's ID: "org_2NxAbC9" gets "c-org_2.nx.ab.c9". No two IDs get the same name.
 * An ID that is too long for that form, or has other characters, gets its SHA-256 hash.
 */
export function workspaceOf(customer: string | number | bigint): string;

/** Stands for every workspace, in the options of a client or of a search. */
export const allWorkspaces: unique symbol;
