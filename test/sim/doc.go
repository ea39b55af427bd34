// Package sim runs whole clusters of five nodes, each in one testing/synctest bubble:
// the node as the program runs it (package node with its pipeline, raft, state machine,
// ledger, transport with TLS, gossip, outbox and membership), under seeded faults and
// a workload of many clients, and checks the result.
//
// node.Platform replaces the operating system beneath the
// nodes: the network is transporttest's, with links that are cut, slowed and reset;
// the disk is Pebble's file system that loses what was not synced, with a model of
// raft's log and vote beside it; and the clock is the bubble's. A seed's clients
// call the node directly, without HTTP. docs/decisions/0005-simulation.md says
// what stands in for what, and what that hides.
//
// [Test] gives other tests the same machines and network, for stories with fixed steps.
//
// The tests of gates and requests run smaller clusters in the same way, without faults
// but their own. TestMistakes runs clusters that evict, and makes an operator's mistakes
// with them and their archive. TestCopies clones single nodes, and rolls them back. In all
// other tests, a node that is taken for a copy or an older disk is a failure.
//
// A crash is the copy of a disk at one moment, at which the node's network ends: what
// goes on running is of the old disk, and nobody hears of it.
package sim
