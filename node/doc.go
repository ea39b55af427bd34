// Package node starts a node in named phases, connects its parts, and stops them in order. It decides nothing
// that another package could decide.
//
// # Parts
//
// Node only boots, runs and closes. Each part owns its state, and uses parts from earlier in this list:
//
//   - process: configuration, log, node ID and phase. Its journal records the node's own events.
//   - storage: the open data directory (package datadir), with raft's stores, the ledger and the state machine.
//   - raftHost: the raft instance, its snapshots and restarts. members says who belongs to the cluster.
//   - network: the transport, gossip and discovery. It forms or joins a cluster.
//   - access, reader and acts.Acts: who calls, what callers read, and what they do to the cluster.
//   - notary: checkpoints and the log's key. purge: the removal of redacted bytes from the disk.
//   - planner: the leader's changes to the members. leadership: who leads, and the leader's duties.
//   - operator: status, removals and this node's departure.
//
// # Boot
//
// INIT locks the data directory, checks and repairs it, and finds out who the node is. CONFIG records the configuration.
// SERVICES opens the ledger, raft's stores and the state machine, and fails if they disagree. NETWORK listens,
// finds the other nodes, forms or joins the cluster, and starts raft. The node is READY once it has applied
// what the cluster had committed when it arrived. Each phase is recorded in the chain, by way of the outbox.
package node
