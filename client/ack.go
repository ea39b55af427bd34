package client

import (
	"fmt"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
)

// Ack is the position of an event in the chain. A quorum of the voters has it on disk.
type Ack struct {
	// Key identifies the event, including the fields that the client filled in.
	Key chain.Key
	// Sequence, Hash and Time (Unix nanoseconds) are those of the event's entry. If the error is an
	// [*api.Error] for a denial or a pending approval, they are those of the entry that records it.
	Sequence uint64
	Hash     chain.Hash
	Time     int64
	// Duplicate reports that the event was in the chain before this call, or before its last
	// attempt.
	Duplicate bool
	// Verdict is the gate's decision. It is nil if no gate was evaluated.
	Verdict *chain.Verdict
}

// Result is the outcome of one event in a batch. Err is as Append returns it.
type Result struct {
	Ack Ack
	Err error
	// History is the one that answered. It is zero if that is unknown, as at a relay.
	History api.History
}

// Head is the chain's newest entry as reported by a node, with the Merkle root over all headers.
type Head struct {
	Chain chain.ID
	Epoch uint64
	// Size is the number of entries. It is 0 if the chain is empty.
	Size uint64
	// Hash and Time are those of entry Size-1.
	Hash chain.Hash
	Time int64
	Root chain.Hash
}

// String returns a description for people.
func (h Head) String() string {
	if h.Size == 0 {
		return fmt.Sprintf("chain %v epoch %d: empty", h.Chain, h.Epoch)
	}
	return fmt.Sprintf("chain %v epoch %d: %d entries, head hash %v, root %v", h.Chain, h.Epoch, h.Size, h.Hash, h.Root)
}

// Consistency is how fresh a read must be.
type Consistency uint8

// The consistency levels.
const (
	// Linearizable reads see every event that was acknowledged to any client before the read began.
	// They need a leader.
	Linearizable Consistency = iota
	// Session reads see at least everything that this Client has had acknowledged or has read. Any
	// node that has caught up that far can serve them.
	Session
	// Stale reads see whatever the node has.
	Stale
)

// String returns the name of the level.
func (c Consistency) String() string {
	return nameOf(c, "Consistency", "linearizable", "session", "stale")
}

// nameOf returns the name of a constant of a type, given the names of its constants in order.
func nameOf[T ~uint8](value T, typeName string, names ...string) string {
	if int(value) < len(names) {
		return names[value]
	}
	return fmt.Sprintf("%s(%d)", typeName, uint8(value))
}

// Entry is an entry whose bytes were checked. Header and Envelope are decoded from Record. The
// header hashes to Hash, and the envelope matches the hash in the header.
type Entry struct {
	// Record holds the exact bytes.
	chain.Record
	Hash   chain.Hash
	Header chain.Header
	// Envelope is nil if it was redacted, has expired or is lost. Only `exonode verify`, which sees the whole chain, can
	// check that its deletion is legitimate.
	Envelope *chain.Envelope
	// Expired is set if the node says that the payload is gone because its retention period is over. For a request,
	// that is the payload in Record.Beside.
	Expired bool
	// Lost is the entry that records the loss of that payload, according to the node, or 0. A lost payload wasn't erased.
	Lost uint64
}

// Lookup is the outcome of an event.
type Lookup struct {
	State LookupState
	// Entry is the event's entry, or the governance entry that decided it. It is nil if State is
	// Unknown.
	Entry *Entry
}

// LookupState says whether an event was committed.
type LookupState uint8

// The outcomes of an event.
const (
	Unknown LookupState = iota // never committed, denied or held for approval
	Sealed                     // in the chain
	Denied                     // by its gate; its id can't be used again
	Pending                    // waiting for approval
	Closed                     // its request was rejected or expired
)

// String returns the name of the state.
func (s LookupState) String() string {
	return nameOf(s, "LookupState", "unknown", "sealed", "denied", "pending", "closed")
}
