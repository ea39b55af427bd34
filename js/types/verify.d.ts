export { InvalidExtract, InvalidReceipt } from "./errors.js";

/** A file's content, not its path. It may also be a Blob, a File or a Response. */
export type Content = string | Uint8Array | ArrayBuffer | { arrayBuffer(): Promise<ArrayBuffer> };

/** The signed state of the log to which a proof leads. */
export interface Checkpoint {
	origin: string;
	/** The number of entries in the log. Pass an extract's as `previous`, when you fetch the next one. */
	size: number;
	root: string;
	cosigned: { witness: string; key: string; time: number }[];
}

/** What a receipt proves. Check that this is the entry that you expect. */
export interface Receipt extends Checkpoint {
	sequence: number;
	hash: string;
	/** In RFC 3339, with nanoseconds. */
	time: string;
	workspace: string;
	source: string;
	id: string;
	kind: string;
	/** Empty if there is none, like `subject`. */
	actor: string;
	subject: string;
	/** The event may have had an erasable actor or subject that the receipt lacks. */
	namesUnknown: boolean;
	principal: string;
	contentType: string;
	decision: string | null;
	/** The exact bytes, or null if the receipt has none, as after an erasure. */
	payload: Uint8Array | null;
	/** If only retired keys have signed, when they were retired. Show `warning` to the user then. */
	keysRetired?: string;
	warning?: string;
}

/** The start of a new epoch, at which events may have been lost. Its times are in RFC 3339. */
export interface Break {
	epoch: number;
	kind: "restore" | "recovery";
	/** The times of the nearest known entries on either side. */
	after?: string;
	before?: string;
	/** When the checkpoint was signed, if no later entry is known. */
	by?: string;
	/** What the provider says, in an extract with steps. Without `kept_to`, the break set the log's time back. */
	claim?: { from: number; epoch: number; kind: "restore" | "recovery" | "takeover"; time?: string; kept_to?: string };
}

/** What a valid extract lacks. */
export interface Findings {
	/** The log was restored or recovered, so events may have been lost. */
	restored?: true;
	breaks?: Break[];
	/** How many payloads were erased, when the last one was, and the first ten reasons that the provider gave. */
	redacted: number;
	last_erasure?: string;
	erasure_reasons?: string[];
	/** How many payloads the ledger records as lost. */
	lost: number;
	/** The events without content or a recorded erasure, except those for which `expect.kept` has a period. */
	no_content?: { events: number; newest: number; time: string; age_seconds: number };
}

/** What an extract proves. */
export interface Extract extends Checkpoint, Findings {
	/** The verdict in one line, and then what is new. Show them to the user. */
	summary: string[];
	/** Says in full what is proven, and what isn't. */
	details: string[];
	/** Store this, and pass it to the next check. It has only keys and hashes. */
	memory: string;
	/** Only in the `result` of an error with the code "inconclusive". */
	inconclusive?: ("future" | "retired" | "other_log" | "workspace" | "incomplete" | "start" | "end" | "absent")[];
	/** What is missing, if anything, and up to when a workspace's log is complete. It is "" for a selection. */
	completeness: string;
	/** The period from which nothing was left out, if there is one. Without `from`, it begins with the log. */
	proven: { workspace?: string; from?: string; to: string } | null;
	/** If `proven` begins with the log, the time of its first entry. If that is unknown, the time of the oldest known entry. */
	began?: string;
	began_by?: string;
	/** The trust file after the extract's steps. Keep it in place of the one that you passed, so that retired keys stop counting. */
	trust: string;
	/** How many of those steps have changed keys, and the time of the last one. */
	key_changes?: number;
	keys_changed?: string;
	/** If only retired keys have signed, when they were retired. The details then begin with a warning. */
	keys_retired?: string;
	/** The number of entries. */
	entries: number;
	/** What the provider claims to have selected. */
	selection: { from: number; to: number; filter?: Record<string, string>; partial?: true };
	/** How many payloads have expired. */
	expired: number;
	/** The entries whose payload is absent without an explanation. */
	unexplained: number[];
	/** Someone has removed the events' readable form from a complete extract. The option `views` still gives it. */
	no_views?: true;
	previous: { size: number; kept: number; earlier: number } | null;
	/** With the option `previous`, the findings that it didn't show, and those that it did. */
	new?: Findings;
	known?: Findings;
	/** With the option `views`, each entry and explanation as JSON. */
	views?: string[] | undefined;
}

/** What an extract must prove. A member may be left out, but not be undefined. */
export interface Expect {
	/** Its only workspace. */
	workspace?: string;
	/** That no entry is missing, up to a time that the provider chooses. To choose it yourself, pass `to`. */
	complete?: boolean;
	/** That no entry is missing that the cluster recorded in this period. The default start is that of the log. */
	from?: Date | string;
	to?: Date | string;
	/** For how long events must have their content, unless an erasure is recorded: "13 months, debug.*=30 days". */
	kept?: string;
	/** That there is no finding, apart from those that the previous extract showed too. */
	intact?: boolean;
}

export interface VerifyOptions {
	/** The member `memory` of the last successful check. With it, retired keys and a changed log are refused. */
	memory?: string | null | undefined;
	expect?: Expect;
	/** Accepts an extract that is only a selection. */
	allowIncomplete?: boolean | undefined;
	/** Accepts an extract that claims to start after entries of the previous one. */
	allowLaterStart?: boolean | undefined;
	/** An earlier extract, which this one must continue. */
	previous?: Content | undefined;
	views?: boolean | undefined;
}

/** Checks offline that an entry is in the log, or rejects with InvalidReceipt. */
export function verifyReceipt(receipt: Content, trust: Content): Promise<Receipt>;

/**
 * Checks an extract offline. It rejects with InvalidExtract unless the log is genuine, and nothing is missing.
 * It blocks its thread, so check a large one in a worker.
 */
export function verifyExtract(extract: Content, trust: Content, options?: VerifyOptions): Promise<Extract>;

/** Loads the verifier before its first use. Pass "exonode/verify.wasm" as bytes or a URL if your bundler doesn't find that file. */
export function loadVerifier(source?: string | URL | Uint8Array | ArrayBuffer): Promise<void>;
