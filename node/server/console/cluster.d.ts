// The caller, the status and the health of the cluster. Only tsc reads this file.

type MapNode = {
	name: string;
	/** A node that is alone has no leader. */
	kind: "leads" | "follows" | "alone" | "down";
	/** Its state in words. */
	word: string;
};

type Point = { x: number; y: number };

/** As in exonode.v1.Member. */
type Member = {
	nodeId: string;
	name?: string;
	apiAddr?: string;
	suffrage?: string;
	standby?: boolean;
	removing?: boolean;
	state?: string;
	entries?: string;
};

/** As in exonode.v1.StatusResponse. */
type Status = {
	nodeId: string;
	leader?: string;
	state?: string;
	term?: string;
	ready?: boolean;
	head?: { size?: string; chainId?: string; epoch?: string };
	members?: Member[];
	checkpoint?: { finalSize?: string; finalAt?: string; cosigned?: number; witnessedSize?: string };
	backups?: {
		age: string;
		location?: string;
		entries?: string;
		damage?: string;
		reachesBackTo?: string;
		verified?: string;
		unconfirmed?: boolean;
	}[];
	busiestWorkspaces?: { workspace: string; events: string }[];
	recoveries?: { sequence: string; backTo: string }[];
};

/** As in exonode.v1.WhoAmIResponse. */
type Me = {
	principal: {
		name: string;
		grants?: { role: string; scope?: string }[];
		teams?: string[];
		keys?: { id: string; publicKey: string; revoked?: boolean }[];
	};
	/** The cluster has no principals. */
	open?: boolean;
	/** All of the caller's roles have a scope. */
	limited?: boolean;
	chainId: string;
};

type Tier = { entries: number; bytes: number };

type Archive = { location: string; entries: number; bytes: number; problems?: { kind: string }[] };

type Growth = { bytes_per_day: number; days: number };

type Usage = { plain: Tier; compressed: Tier; archived: Tier; index_bytes: number; raft_bytes: number; growth?: Growth; archive?: Archive };

type Disk = { disk_free_bytes: number; disk_size_bytes: number; disk_full_seconds?: number; usage?: Usage };

type Problem = { code?: string; severity: string; node?: string; problem: string; remedy?: string };

type HealthItem = Problem & { count: number; now?: boolean; past?: boolean };

type NodeStorage = { scrubbing: boolean; scrub_done?: number; scrub_total?: number; scrub_ended?: string } & Disk;

type NodeHealth = {
	id: string;
	name: string;
	votes: boolean;
	standby?: boolean;
	state: string;
	entries: number;
	reaches?: string[];
	storage?: NodeStorage;
};

type Health = {
	state: string;
	summary: string;
	voters: number;
	voters_working: number;
	view: string;
	problems?: Problem[];
	items?: HealthItem[];
	nodes: NodeHealth[];
};

type Activity = { interval_seconds: number; intervals: { start: string; entries: number; commit_p99_seconds?: number }[] };
