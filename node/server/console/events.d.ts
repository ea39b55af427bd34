// Entries, and what the Events view finds out about them. Only tsc reads this file.

type News = {
	acts: Entry[];
	/** There are further acts. */
	more: boolean;
	/** No act was seen, but the chain has grown, and the caller may not see all acts. */
	guessed: boolean;
};

/** Which payloads may be gone. */
type Deleted = { affects: (sequence: number) => boolean; guessed: boolean };

/** As GET /v1/entries/SEQUENCE returns it. */
type Entry = {
	sequence: number;
	hash: string;
	time: string;
	workspace: string;
	source: string;
	id: string;
	kind: string;
	subject?: string;
	actor?: string;
	principal: string;
	payload: {
		data?: any;
		data_base64?: string;
		content_type?: string;
		data_schema?: string;
		size: number;
		redacted?: boolean;
		expired?: boolean;
		lost?: number;
	};
	beside?: { data?: any; data_base64?: string };
	verdict?: { decision: string; request?: number; permit?: number; emergency?: number };
	causes?: number[];
	extra: {
		client_time?: string;
		credential?: string;
		on_behalf_of?: string;
		client_key_id?: string;
		traceparent?: string;
		extensions?: Record<string, unknown>;
	};
};

type NameCount = { name: string; count: number };

type Top = { kinds: NameCount[]; workspaces: NameCount[]; actors?: NameCount[]; complete: boolean };

type Filter = Record<string, string>;

/** As GET /v1/histogram returns it. */
type Counted = {
	interval_seconds: number;
	buckets: { start: string; count: number }[];
	from: number;
	to: number;
	complete: boolean;
	notice?: string;
	undecided?: number;
	hints?: string[];
	partial?: boolean;
	others?: number;
	other_subjects?: NameCount[];
	near_misses?: NameCount[];
	top?: Top;
};

/** routine is true if the event was permitted and all is well. */
type Says = [sign: Sign, words: string, routine?: boolean];

type Outcome = {
	/** Replaces the entry's own verdict. */
	says?: Says;
	/** The event of the request. */
	event?: { kind: string; subject: string };
	/** Replaces the summary of the entry's payload. */
	summary?: string;
	request?: string;
	/** It can still change. */
	pending?: boolean;
};
