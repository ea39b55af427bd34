// @ts-check
// Recognises searches for entries of the workspace system. It follows api.SelectsSystem in Go.

const onlyInSystem = ["chain.", "governance."];
const clusterKinds = [
	"cluster.bootstrap",
	"cluster.config",
	"cluster.copy",
	"cluster.demote",
	"cluster.leader",
	"cluster.peer.add",
	"cluster.peer.keys",
	"cluster.peer.remove",
	"cluster.peer.state",
	"cluster.promote",
	"cluster.repair",
	"cluster.rules",
	"cluster.transfer",
];
const verdictsInSystem = ["deny", "denied", "escalate", "escalated", "approval", "waits"];

/**
 * Narrowed to another workspace, such a query would miss its entries in silence.
 * @param {URLSearchParams} query
 */
export function selectsSystem(query) {
	const kind = query.get("kind") ?? "";
	const verdict = query.get("verdict") ?? "";
	const reserved = onlyInSystem.some((prefix) => kind.startsWith(prefix)) && kind !== "governance.call";
	return reserved || selectsCluster(kind) || verdictsInSystem.includes(verdict.toLowerCase());
}

/** @param {string} kind */
function selectsCluster(kind) {
	if (kind.startsWith("cluster.") && kind.endsWith("*")) return clusterKinds.some((name) => name.startsWith(kind.slice(0, -1)));
	return clusterKinds.includes(kind);
}
