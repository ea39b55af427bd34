// Package raftstore gives hashicorp/raft its three stores: the log, the stable
// store for term and vote, and snapshots, which are manifests.
//
// It wraps raft-wal or raft-boltdb, and adds the guarantees that they lack:
//
//   - Vote keeps term and vote in one record, so that no crash pairs the term
//     of one vote with the candidate of another.
//   - Guard gives every write a deadline. After one timeout or error it refuses
//     all calls, and reports the failure once. Otherwise a late write would make
//     log and memory disagree, and a node with a failed store could keep winning
//     elections.
//   - Manifests keeps a received snapshot out of List until the state machine
//     has installed it.
//   - Overlap lets a leader replicate commands while it syncs them.
//   - Stores.Rewrite removes deleted entries from the log's files.
//   - Inspect and Stores.Check find damaged files, which both libraries would
//     mistake for a crash, or for a new directory.
//
// The node package opens it at boot and closes it after raft has stopped.
// Nothing else uses it.
package raftstore
