import type { Ack } from "./events.js";

/** The base of this package's errors. A wrong argument gets a TypeError instead, and an aborted call gets the signal's reason. */
export class ExonodeError extends Error {
	/** The node's code, such as "unknown_kind", or "". */
	code: string;
	/** Tells errors with the same code apart, such as "credential_expired". Most errors have none. */
	reason: string;
	/** What to do. The message includes it. */
	hint: string;
	/** The part of the request that is wrong, such as "data.title". */
	field: string;
	/** The entry that the error is about: a request for approval, a denial, or the event that has the ID. */
	sequence: number | undefined;
	/** The ID of the event that was submitted. */
	id: string | undefined;
	/** How long the node asked the client to wait. */
	retryAfterMs: number;
}

/** An option of the client, an environment variable or a file that they name is wrong. Or an outbox may not see all its events. */
export class SettingsError extends ExonodeError {
	name: "SettingsError";
}

/** An event has a value that JSON would lose or change. Nothing was sent. */
export class EncodingError extends ExonodeError {
	name: "EncodingError";
}

/** No node answered in time, or an outbox's database didn't. An event may or may not be recorded: submit it again with the error's `id`. */
export class Unavailable extends ExonodeError {
	name: "Unavailable";
}

/** People must approve the event first, and `sequence` is their request. */
export class Pending extends ExonodeError {
	name: "Pending";
}

/** A relay, `exonode relay`, has the event on disk, and delivers it later. Continue. */
export class Queued extends ExonodeError {
	name: "Queued";
}

/** The request was refused. Repeating it doesn't help until someone removes the cause. */
export class Refused extends ExonodeError {
	name: "Refused" | "Denied" | "Conflict" | "Unauthorized" | "NotFound";
}

/** The policy denied the event, or an approver rejected it. */
export class Denied extends Refused {
	name: "Denied";
}

/** The ID belongs to another event. If `reason` is "event_erased", that event's payload is gone, and it may be this event. */
export class Conflict extends Refused {
	name: "Conflict";
}

/** The credential is missing, unknown or expired, or lacks a role. Or the client is limited to another workspace. */
export class Unauthorized extends Refused {
	name: "Unauthorized";
}

/** There is no such entry, at least not in the client's workspace. */
export class NotFound extends Refused {
	name: "NotFound";
}

/** Some events of `submitMany` have no acknowledgement. */
export class BatchError extends ExonodeError {
	name: "BatchError";
	/** One result for each event, in order. */
	results: (Ack | ExonodeError)[];
}

/** The receipt proves nothing with this trust file. */
export class InvalidReceipt extends ExonodeError {
	name: "InvalidReceipt";
}

/** The extract proves nothing with this trust file, or less than you expect. */
export class InvalidExtract extends ExonodeError {
	name: "InvalidExtract";
	/** With the code "inconclusive", what the extract does prove. Don't store its `memory` or `trust`. */
	result: import("./verify.js").Extract | undefined;
}
