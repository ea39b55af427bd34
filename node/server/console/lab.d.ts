// The lab's state, map and tools. Only tsc reads this file.

type LabState = "leads" | "follows" | "leaderless" | "paused" | "down" | "silent";

type LabNode = {
	name: string;
	api: string;
	state: LabState;
	leader?: string;
	term?: number;
	size?: number;
	damaged?: boolean;
	states: { state: LabState; since: string }[];
};

type LabEffect = { state: "effective" | "none" | "contradicted"; text: string };

type Fault = {
	id: number;
	action: string;
	verb: string;
	groups: string[][];
	text: string;
	since: string;
	until?: string;
	effect?: LabEffect;
};

type Moment = { at: string; kind: string; text: string; action?: string };

type Counts = { acknowledged: number; refused: number; unconfirmed: number };

type Probes = {
	on: boolean;
	unwatched?: boolean;
	workspace: string;
	problem?: string;
	since?: string;
	nodes: Record<string, Counts>;
	seconds: (Counts & { at: string })[];
	acknowledged: number;
	found: number;
	lost: number;
};

type Live = {
	now: string;
	command: string;
	nodes: LabNode[];
	cut?: Record<string, string[]>;
	bad?: Record<string, string[]>;
	faults: Fault[];
	timeline: Moment[];
	recorded: number;
	probes: Probes;
};

/** The points whose product with the unit vector (x, y) is offset. */
type Line = { x: number; y: number; offset: number };

/** What a click would do. */
type Offer = { label: string; run: () => void; pressed?: boolean; tabbable?: boolean };

type Scene = {
	live: Live;
	story: Story;
	onNode: (node: LabNode) => Offer | undefined;
	onLink: (from: LabNode, to: LabNode) => Offer | undefined;
	/** Each half of a link stands for the direction away from its node. */
	oneWay: boolean;
	/** Gets the smaller side of a drawn line. */
	onLine: ((names: string[], done: boolean) => void) | undefined;
};

type Story = {
	/** Groups without a working link between them. The first has the most running nodes. */
	sides: LabNode[][];
	/** The leader that a quorum follows. */
	leader: LabNode | undefined;
	/** That leader and its followers. */
	serving: LabNode[];
	/** A quorum of running nodes can reach each other. */
	possible: boolean;
	title: string;
	detail: string;
};

type Tool = { name: string; verb: string; hint: string; label?: string; setting?: string; choices?: Record<string, string> };
