// Package faults injects faults into a node for tests: cut, slow or lossy links to other nodes and
// to clients, slow, hanging or failing disks, a wrong clock, and a crash at a given point.
//
// Only a node that was started for chaos tests has a [Set]. It passes the Set to its transport,
// gossip, stores and clock. The current faults are one [Plan], which Apply or a PUT to the Set's
// Handler replaces as a whole. So a caller describes the wanted state, not a change. Work that a
// fault holds up looks at each new plan, so a fault ends at once.
//
// The faults of a link affect what this node sends. To cut two nodes off from each other, cut the
// link at both. The package knows only connections, addresses, and names of nodes, stores and points.
// It doesn't decide whether a fault has worked: package probe measures that where the bytes arrive.
package faults
