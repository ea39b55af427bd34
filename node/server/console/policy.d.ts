// Policies, their verdicts, and trials of amendments. Only tsc reads this file.

/** As POST /v1/policy/check returns it. */
type CheckedPolicy = {
	ok: boolean;
	problems?: PolicyProblem[];
	doubts?: PolicyProblem[];
	notes?: string[];
	canonical: string;
	from_revision: number;
	differences?: { path: string; from?: string; to?: string; from_words?: string; to_words?: string }[];
};

type PolicyProblem = { line?: number; path?: string; text: string };

/** A group of verdicts that would differ. */
type VerdictChange = {
	kind: string;
	was: string;
	would: string;
	needed?: string;
	needs?: string;
	why?: string;
	count: number;
	examples: number[];
};

/** A line of POST /v1/policy/try. */
type TrialProgress = {
	from: number;
	next: number;
	to: number;
	error?: string;
	result?: { since?: string; restricted?: boolean; verdicts: number; differ: number; changes: VerdictChange[] };
};

/** A dimension, or the norm. */
type Score = { name: string; value: number; elevate: number; reject?: number };

/** As GET /v1/entries/SEQUENCE/verdict returns it. */
type Verdict = {
	gate: string;
	decision: string;
	why?: string;
	request?: number;
	permit?: number;
	emergency?: number;
	scores: Score[];
	overridden?: boolean;
	at_least?: string;
	rules?: { id: string; severity: string; when: string; failed?: boolean }[];
	protect?: { what: string; if?: string; description?: string; needs: string; deny?: string; applies: string }[];
	facts?: Record<string, string>;
	counts?: Record<string, number>;
	policy_revision: number;
	policy_sequence: number;
};

/** What becomes of some events. */
type Case = { when?: string; decision: string; asks?: string[]; why?: string[] };

type GatedKind = { kind: string; cases: Case[] };

type Gate = { name: string; purpose: string; scores: Score[]; overridden?: boolean; kinds: GatedKind[]; protect_items?: string[] };

type Selector = { gate?: string; workspace?: string; kind?: string };

type Effect = Record<string, number>;

/** The canonical form (docs/FORMAT.md). Durations are in seconds. */
type Policy = {
	environment: string;
	unknown_kinds: string;
	separation?: string;
	elevate: Effect;
	norm: number;
	reject: Effect;
	read_logging?: string[];
	erasable_names?: boolean;
	protect?: { what: string; if?: string; description?: string; approvals: number; by?: string[]; ttl?: number; deny?: string }[];
	retain?: { what: string; for: string }[];
	teams?: Record<string, string[]>;
	overrides: (Selector & { elevate?: Effect; norm?: number; reject?: Effect; at_least?: string; signed?: boolean })[];
	approvals?: (Selector & { count: number; roles: string[]; branches: string[]; ttl: number; wait: number })[];
	rules?: { id: string; severity: string; when: string; shadow?: boolean }[];
};

/** As GET /v1/policy returns it. */
type DescribedPolicy = {
	revision: number;
	sequence: number;
	time: string;
	document: string;
	periods?: Record<string, string>;
	policy: Policy;
	built_in: Policy;
	gates: Gate[];
	operations?: ApiOperation[];
	gaps?: { name: string; problem: string; remedy: string }[];
};

type ApiOperation = { action: string; name?: string; reason?: string; cases?: Case[]; guarded?: boolean };

type Proposal = { sequence: string; actor: string; workspace: string; gate: string; state: string };

declare namespace v1 {
	interface Kind {
		name: string;
		builtIn?: boolean;
	}
}
