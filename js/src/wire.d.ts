// The members of a node's answers that the package reads. node/server/openapi.yaml describes them.

export interface Problem {
	code: string;
	message: string;
	reason?: string;
	hint?: string;
	field?: string;
	sequence?: number;
	retry_after_millis?: number;
}

export type Result =
	{ error: Problem } | { sequence: number; hash: string; time: string; duplicate?: boolean; verdict?: { decision: string } };

export type Entry = {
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
	causes?: number[];
	payload: { data?: unknown; data_base64?: string; content_type?: string; redacted?: boolean; expired?: boolean; lost?: number };
	extra: { client_time?: string; extensions?: Record<string, string | number | boolean> };
};

export interface Page {
	entries: Entry[];
	next_page_token?: string;
	partial?: boolean;
	undecided?: number;
	hints?: string[];
	notice?: string;
}

export interface Histogram {
	buckets: { count: number }[];
	from: number;
	complete: boolean;
}
