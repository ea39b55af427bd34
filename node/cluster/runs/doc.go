// Package runs notices two processes that use one node's identity, and a disk that has gone back in time. Both break
// Raft's assumptions, and TLS notices neither, since a copy of a disk has the node's keys.
//
// # Terms
//
//   - A run is one process of a node, from its start to its end. The node's disk lists its runs.
//   - A peer counts one run of each member, and lets only that run use Raft. That run has the member's seat.
//   - A [Mark] is what a peer remembers of the run that it counts: its ID, its address, and an index of its log.
//   - A disk covers a mark if it has that run and that index. Otherwise, the disk is older.
//   - A rival is another process that answers for the same node at the mark's address.
//   - A barred node doesn't vote, since a peer has shown that its disk is older, or that it has a rival.
//
// # A meeting
//
// Each node has one [Book], which stores its runs and its marks. The transport calls [Book.Meet] at both ends of each
// new connection between members:
//
//  1. Both ends send a [Card]. If each is the run that the other counts, they skip steps 2 and 3.
//  2. A node that meets a new run challenges the mark's address. It tells the new run whether a rival has answered.
//  3. Each end sends its self-check, which says whether it is older, a copy, or neither.
//  4. Each end calls decide, and acts on the verdict. It counts the peer, refuses it, bars itself, or stops as a copy.
//
// A node gives up its seat only on the word of a peer that passes. That is either the run that the node counts, or a
// run that is neither older nor a copy.
//
// For example, an operator starts a clone of node A while A runs. Node B meets the clone, and doesn't know its run. B
// challenges A's address, and A answers. So B names A as the clone's rival. The clone stops, and B reports it.
//
// # Files
//
//	book.go        the stored runs and marks
//	meet.go        the messages of a meeting, and the actions that follow it
//	challenge.go   asking which process answers at an address
//	decide.go      the rule of a meeting
//	accusation.go  the rule that ends a bar
//	twin.go        the rule for a sole voter, which meets no peer
//
// The three rules are pure functions, with tables of cases in decide_test.go. Package copies connects a Book to its node.
// docs/decisions/0020-runs.md has the reasons.
package runs
