// Holds, retention, deletions and erasures. Only tsc reads this file.

declare namespace v1 {
	interface Hold {
		id: string;
		reason: string;
		workspace?: string;
		source?: string;
		kind?: string;
		from?: string;
		to?: string;
		/** How many entries the hold lists. If it lists any, its filters mean nothing. */
		listed?: string;
	}

	interface HoldCoverage {
		entries?: string;
		exact?: boolean;
		limit?: string;
		warning?: string;
	}

	/** ListHoldsResponse. */
	interface Holds {
		holds?: Hold[];
		coverage?: HoldCoverage[];
		partial?: boolean;
		entries?: string[];
	}

	/** PlaceHoldResponse. */
	interface PlacedHold {
		sequence?: string;
		listed?: boolean;
		coverage?: HoldCoverage;
		added?: string;
		hints?: string[];
		notes?: string[];
		nearMisses?: string[];
	}

	/** A retention period. payloads are due now, and later counts the others that will expire. */
	interface Period {
		what: string;
		for: string;
		payloads: number;
		later: number;
		next?: string;
		held: number;
	}

	/** The entries of one workspace and kind. It has only count if the caller may not read them. */
	interface KindCount {
		workspace?: string;
		kind?: string;
		count: number;
		first?: string;
		last?: string;
		first_happened?: string;
		last_happened?: string;
	}

	/** The body of POST /v1/erasures. */
	interface ErasureRequest {
		selection?: Record<string, string>;
		rest_of?: number;
		reason?: string;
	}

	/** An erasure that the node suggests. */
	interface Offer {
		text: string;
		erasure: ErasureRequest;
	}

	/** The answer of POST /v1/deletion-preview. */
	interface Deletion {
		summary: string;
		unaffected?: boolean;
		payloads: number;
		later: number;
		periods: Period[];
		kinds: KindCount[];
		notes: string[];
		warnings: string[];
		offers: Offer[];
	}

	/** The answer of GET /v1/retention. */
	interface Retention {
		periods: Period[];
		paused?: boolean;
		notes: string[];
		offers: Offer[];
	}

	/** The answer of GET /v1/entries/SEQUENCE/retention. */
	interface EntryRetention {
		summary: string;
		holds?: string[];
	}

	interface ErasureVerdict {
		outcome: "pending" | "done" | "something_left";
		title: string;
		summary: string;
		deleted?: string;
		confirmed_in?: number;
		backups?: string;
	}

	/** An element of GET /v1/erasures. */
	interface ErasureSummary {
		verdict?: ErasureVerdict;
		state: "waiting" | "refused" | "running" | "done";
		request?: number;
		sequence?: number;
		reason: string;
		time: string;
		entries: number;
		remaining: number;
	}
}

type DeletionCause = { policy: string } | { release: string } | { resume: true } | { request: number };

type Preview = { content: HTMLElement; deletes: boolean; warnings: string[] };

/** GetPurgeResponse. */
type Purge = {
	members: { nodeId: string; name?: string; answers?: boolean; gone?: string; problem?: string }[];
	searched?: boolean;
	archives?: { location: string; done?: boolean; problem?: string }[];
	outOfReach?: string[];
};

type Note = { text: string; count: number; sequences: number[] };

/** As the routes under /v1/erasures return it. */
type Erasure = {
	state: "preview" | "waiting" | "refused" | "running" | "done";
	verdict?: v1.ErasureVerdict;
	remainders?: { code: string; text: string }[];
	search?: { others?: number; other_subjects?: number; near_misses?: number };
	common_subjects?: string[];
	near_misses?: string[];
	request?: number;
	sequence?: number;
	problem?: string;
	chain_size: number;
	entries: number;
	erased: number;
	to_erase: number;
	kinds: v1.KindCount[];
	stays: Note[];
	left: Note[];
	retained?: Note[];
	undecided?: number;
	hints?: string[];
	rest?: number;
	later?: number;
	redacted?: string;
	own_redaction?: number;
	own?: number;
	erasable_names?: boolean;
	kept_names?: number;
	first_erased?: number;
	last_redaction?: number;
	selector_until?: string;
};

type PeriodChange = { what: string; for?: string; remove?: boolean };

/** The policy in force with some changes. One proposal can have several, since amendments exclude each other. */
type Draft = {
	policy: string;
	/** The same policy as a file. */
	document: string;
	fromRevision: number;
	changes: (PeriodChange & { warning?: string })[];
};

/** What an officer types above a page for the person who asked. */
type Heading = { title: string; reference: string };

/** name is that of the payload's member that has the field. */
type ItemField = { name: string; path: string; text: string };

/**
 * An entry of an access request. Its group says whether the person is its subject or its actor, or else whether it has a subject.
 * "shared" is like "own", but the payload has an ID that may be another person's.
 */
type Item = {
	sequence: number;
	id: string;
	group: "own" | "shared" | "acted" | "none" | "other";
	/** The ID that makes it "shared". */
	similarID?: string;
	/** It is "" for the cluster's own entries, whose subjects, such as "22 entries", are nobody's ID. */
	subject: string;
	when: Date;
	kind: string;
	/** Such as "request", if the entry only tells about an event of that kind. */
	role: string;
	by: string;
	/** Why the entry has no payload any more, such as "Erased", or "". */
	gone: string;
	fields: ItemField[];
};

/** What the page for the person has of an entry. */
type Showing = "full" | "brief" | "none";

/** The form of an ID without a prefix. */
type IDForm = "email" | "uuid" | "number";

/** What the field's name or the words before an ID say about it. */
type IDLabel = {
	/** IDs with the same role stand for the same sort of thing. */
	role: string;
	person: boolean;
	thing: boolean;
	/** The label is that of a thing's ID, such as slot_id, or of the entry's own. */
	thingsID: boolean;
	/** The ID is the value of a field that is named like an ID. */
	idField: boolean;
};

/** An ID in a payload. */
type Mention = IDLabel & { id: string; canonicalID: string };

/** The stored form of Choices. */
type SavedChoices = {
	byEntry: [sequence: number, choice: [group: Item["group"], showing: Showing]][];
	seen: [sequence: number, part: Showing][];
	hiddenFields: string[];
	namesActors: boolean;
	heading?: Heading;
};

/** Stored choices. Their origins are the sorted values of each search in which they were made. */
type SavedSearch = { origins: string[][]; order: number; choices: SavedChoices };

/** The result of the search for an access request. */
type Findings = {
	items: Item[];
	spellings: Map<string, number>;
	hints: Set<string>;
	undecided: number;
	partial: boolean;
	at: Date;
	size: number;
};
