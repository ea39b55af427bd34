// Package node starts a node in named phases, connects its parts, and stops them in order.
//
// This package is not meant for use in other programs.
// To run a node in a test, use [github.com/exonode/exonode/client/clienttest].
//
// # Parts
//
// Node boots, connects, runs and closes its parts, which own all state. docs/ARCHITECTURE.md lists them. A part with a
// narrow border is a package. The others are here, in files that begin with their name, such as network_gossip.go.
//
// # Boot
//
// INIT locks the data directory, checks and repairs it, and finds out who the node is. CONFIG records the configuration.
// SERVICES opens the ledger, raft's stores and the state machine, and fails if they disagree. NETWORK listens,
// finds the other nodes, forms or joins the cluster, and starts raft. The node is READY once it has applied
// what the cluster had committed when it arrived. Each phase is recorded in the chain, by way of the outbox.
package node
