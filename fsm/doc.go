// Package fsm is the state machine that raft replicates. It turns commands into chain entries and
// folded state, and creates and installs snapshots.
//
// This package is not meant for use in other programs.
// To verify entries, use [github.com/exonode/exonode/chain].
//
// A command is a raft log entry. It carries events for which the leader has already decided
// everything nondeterministic: timestamp, salts, sealing node, principal and verdict.
// FSM.ApplyBatch answers duplicates, conflicts and stale evaluations. It seals the remaining
// events, folds the entries into the state, and commits everything to the store as one Update. It
// also seals raft's configurations as entries, in log order.
//
// A snapshot is a manifest: it names a head and the digest of the state folded up to that head.
// Catchup fetches the entries in the background, verifies and folds them, and stages both entries
// and state. Restore only promotes what is staged.
//
// Replicas must agree byte for byte. Nothing that Apply calls may read a clock or a random source,
// depend on map order, use floating point, or do I/O other than the store's. The state is a fold
// over entries alone, so a node that fetched the entries has the same state as one that applied the
// commands. An undecodable command or a failing store halts the node through Config.Fatal. No log
// entry is ever skipped.
//
// Package node creates the state machine, passes it to raft and reads its View. Package fsm knows
// nothing about the network, clients or files.
package fsm
