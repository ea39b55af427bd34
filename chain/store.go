package chain

import "errors"

// This file contains the plain data that the state machine and a chain's store exchange. They may
// not import each other.

// ErrNotFound means that a store or source doesn't have an entry below the head. Answer "not found"
// to the caller. Any other error of a store is fatal to the node.
var ErrNotFound = errors.New("chain: no such entry")

// Meta describes the contents of a store.
type Meta struct {
	Head Head
	// Root is the RFC 6962 root over all headers. For Size 0 it is the root of the empty tree.
	Root Hash
	// Applied and AppliedTerm are the raft index and term of the last applied log entry. RaftEpoch
	// counts how often a recovery restarted raft's numbering.
	Applied, AppliedTerm, RaftEpoch uint64
}

// Slot records the outcome of the event with a key.
type Slot struct {
	State SlotState
	// Sequence is that of the event's own entry (SlotSealed), or of the governance entry in
	// workspace system that decided it.
	Sequence uint64
}

// SlotState is the state of a key.
type SlotState uint8

// The states of a key, with their stored values.
const (
	// SlotSealed means that the event committed as entry Slot.Sequence.
	SlotSealed SlotState = 1
	// SlotDenied means that the governance.deny entry Slot.Sequence denied the event. The key can't
	// be used again.
	SlotDenied SlotState = 2
	// SlotPending means that the event waits for approval. The governance.escalate entry
	// Slot.Sequence reserves the key.
	SlotPending SlotState = 3
	// SlotClosed means that the event's request was rejected or expired. The key can't be used
	// again.
	SlotClosed SlotState = 4
)

// Update is the result of applying one or more raft log entries.
type Update struct {
	// Entries continue the chain without a gap. It may be empty.
	Entries []Sealing
	// Slots are changes of keys, besides those of the entries themselves.
	Slots []SlotChange
	// Redact lists the envelopes to delete.
	Redact []Redaction
	// State is the state machine's encoded folded state. Nil leaves the stored one unchanged.
	State []byte
	// Applied, AppliedTerm and RaftEpoch replace those in Meta.
	Applied, AppliedTerm, RaftEpoch uint64
}

// Redaction identifies an envelope to delete. The store doesn't decide whether it may be deleted.
// In workspace system, only the second envelope of a governance.escalate entry may be.
type Redaction struct {
	Sequence uint64
	// Beside selects Record.Beside instead of Record.Envelope.
	Beside bool
}

// Sealing is a new entry for a store. It contains the header fields that the indexes need, so the
// store doesn't have to decode the record.
type Sealing struct {
	Record
	Hash Hash
	Time int64
	Key  Key
	Kind string
	// Principal is the acting principal's name.
	Principal string
	// Layout is that of the header, or zero.
	Layout Layout
}

// BeginsEpoch reports whether the entry begins an epoch of the chain. Such an entry may have an
// earlier time than the previous one.
func (s *Sealing) BeginsEpoch() bool {
	return s.Kind == kindRecover && s.Key.Workspace == systemWorkspace
}

// String returns the name of the state as it appears in responses: "sealed", "denied", "pending" or
// "closed".
func (s SlotState) String() string {
	switch s {
	case SlotSealed:
		return "sealed"
	case SlotDenied:
		return "denied"
	case SlotPending:
		return "pending"
	case SlotClosed:
		return "closed"
	}
	return "unknown"
}

// SlotChange sets the state of a key.
type SlotChange struct {
	Key  Key
	Slot Slot
}
