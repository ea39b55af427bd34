// The types of Inbox and People. v1 has messages of api/exonode/v1, in protobuf's JSON form. Only tsc reads this file.

declare namespace v1 {
	interface Event {
		workspace: string;
		source: string;
		id: string;
		kind: string;
		salt: string;
		subject?: string;
		data?: string;
		contentType?: string;
		dataSchema?: string;
		effect?: Record<string, number>;
		causes?: string[];
		priority?: number;
		clientTimeUnixNano?: string;
		extensions?: Record<string, { text?: string; integer?: number; boolean?: boolean }>;
		clientKeyId?: string;
	}

	interface LockOut {
		items?: LockOutItem[];
		lockedOut?: boolean;
		summary: string;
		notes?: string[];
	}

	interface LockOutItem {
		what: string;
		state: "ended" | "waiting" | "open";
		sequence?: string;
		request?: string;
		why?: string;
		/** The request that the item stands for, if the caller may reject it. */
		rejectable?: string;
	}

	interface Request {
		sequence: string;
		title: string;
		workspace: string;
		kind: string;
		actor: string;
		openedUnixNano: string;
		expiresUnixNano: string;
		commitsUnixNano?: string;
		subject?: string;
		digest?: string;
		state?: "open" | "waiting" | "stayed" | "ready" | "over";
		lacks?: string;
		/** Too few people can give the missing approvals. */
		stuck?: boolean;
		/** The pending request that would veto this one. */
		veto?: string;
		vetoBy?: string;
		/** The pending requests for roles that are decided with this one. */
		includes?: string[];
		summary?: string;
		awaitsCaller?: boolean;
		facts?: Record<string, string>;
		approvals?: { sequence: string; principal: string; reason?: string; void?: boolean }[];
	}

	/** DescribeRequestResponse. */
	interface Description {
		request: Request;
		event?: Event;
		epoch?: string;
		ending?: string;
		eventSequence?: string;
		unseen?: string;
		held?: string;
		details?: Detail[];
		target?: Detail[];
		policy?: string;
		deciders?: string[];
		mayReject?: boolean;
		refusal?: string;
		waitSeconds?: string;
		call?: Arguments;
		findings?: string[];
		conditions?: string[];
		rejection?: string;
		mayRetract?: boolean;
		decisions?: { principal: string; approved?: boolean; reason?: string; timeUnixNano: string }[];
		outcome?: Outcome;
	}

	/** CallArguments. */
	interface Arguments {
		sequence: string;
		arguments?: string;
		redacted?: boolean;
		lost?: string;
		expired?: boolean;
		session?: string;
	}

	/** RequestOutcome. */
	interface Outcome {
		state: string;
		text: string;
		timeUnixNano: string;
	}

	/** An element of GET /v1/sessions. */
	interface Session {
		session: string;
		principal: string;
		calls: number;
		waiting: number;
		last_time: string;
	}

	/** An element of GET /v1/calls. */
	interface Call {
		sequence: number;
		time: string;
		principal: string;
		source: string;
		kind: string;
		subject?: string;
		summary: string;
		verdict?: { sequence: number; decision: string; reasons?: string[] };
		decisions?: { principal: string; approved: boolean; reason?: string; time: string }[];
		outcome?: { state: string; text: string };
	}

	interface Detail {
		name: string;
		value: string;
	}

	interface Review {
		sequence: string;
		reviewId: string;
		principal: string;
		operation: string;
		deadlineUnixNano: string;
		overdue?: boolean;
	}

	interface Permit {
		sequence: string;
		principal: string;
		workspace: string;
		kind: string;
		subject?: string;
		expiresUnixNano: string;
		dangling?: boolean;
		emergency?: boolean;
	}

	interface Principal {
		name: string;
		grants?: { role: string; scope?: string; grantedBy?: string; expiresUnixNano?: string }[];
		teams?: string[];
		mayIssueToken?: boolean;
		mayRevokeToken?: boolean;
		tokens?: Token[];
		keys?: { id: string; revoked?: boolean; sequence?: string }[];
		suspensions?: { scope?: string; rule?: string; untilUnixNano?: string }[];
	}

	interface Token {
		id: string;
		name?: string;
		issuedBy?: string;
		expiresUnixNano?: string;
		expired?: boolean;
		certificateExpiresUnix?: string;
		lastUsedUnixNano?: string;
		useUnknownBeforeUnixNano?: string;
	}
}

type Key = { id: string; key: CryptoKey };

type Action = {
	verb: string;
	/** Returns what to tell the reader. */
	run: (reason: string) => Promise<Child>;
	needsReason?: boolean;
	main?: boolean;
	disabled?: boolean;
};

type InboxRow = { item: string; title: string; by: string; due: string | HTMLElement; mine?: boolean; summary?: string };

type Act = {
	verb: string;
	/** Confirms the act. The default is the verb's first word. */
	button?: string;
	title: string;
	effect: string;
	done: string;
	/** Why this page can't do it. */
	unavailable?: string;
	fields?: () => HTMLElement[];
	/** It passes a new token to reveal, which shows it unless the cluster refuses. */
	run: (values: Record<string, string>, reveal: (token: string, file: string) => void) => Promise<ActResult>;
};

/** title takes the place of the act's own text for the end, and report follows it. */
type ActResult = { sequence?: string; warning?: string; title?: string; report?: HTMLElement };

/** use has the tokens' last use, by ID. If partial is set, some people and tokens are hidden. */
type People = { all: v1.Principal[]; partial: boolean; use: Map<string, v1.Token>; reload: () => Promise<void> };
