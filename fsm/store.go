package fsm

import "github.com/exonode/exonode/chain"

// Store is the durable store of a chain, as the state machine needs it. Package ledger implements
// it. Commit, Promote and the staging methods are called from one goroutine at a time. Reads may
// run concurrently, and see either all of an Update or none of it.
//
// These calls don't sync, because raft's log makes entries durable. After a crash, the store
// contains some prefix of its commits. Flush makes all of them durable. Any error other than
// ErrNotFound is fatal to the node.
type Store interface {
	// Meta returns the position after the last committed Update.
	Meta() Meta
	// State returns the State of the last committed Update that had one, or nil if none did.
	State() ([]byte, error)
	// FindAll sets slots[i] to the slot of keys[i], or to the zero Slot if the key is unknown. Both
	// slices have the same length.
	FindAll(keys []chain.Key, slots []Slot) error
	// Record returns an entry below Meta().Head.Size. From gates.ArchiveRules on, no command needs it.
	Record(seq uint64) (chain.Record, error)
	// Commit applies one Update atomically. If the Update has entries, Commit also drops everything
	// that is staged, because it no longer links to the head. The caller reuses the slice Entries
	// afterwards, but not the bytes of its records.
	Commit(*Update) error
	// Flush returns once all previous commits are durable. It may run concurrently with Commit.
	Flush() error
}

// The store and the state machine must not import each other, so package chain declares the data
// that they exchange.
type (
	// Meta describes what a store contains.
	Meta = chain.Meta
	// Slot records the outcome of the event with a key.
	Slot = chain.Slot
	// SlotState is the state of a key.
	SlotState = chain.SlotState
	// SlotChange sets the state of a key.
	SlotChange = chain.SlotChange
	// Update is the result of applying one or more raft log entries.
	Update = chain.Update
	// Redaction identifies an envelope to delete.
	Redaction = chain.Redaction
	// Sealing is a new entry for the store.
	Sealing = chain.Sealing
)

// The states of a key.
const (
	Sealed  = chain.SlotSealed
	Denied  = chain.SlotDenied
	Pending = chain.SlotPending
	Closed  = chain.SlotClosed
)

// Staging is the second half of the store's contract. Catch-up writes verified entries beyond the
// head into a staging keyspace, where no read sees them. Promote adds them to the chain. Entries
// that were staged and flushed are still there after a restart.
type Staging interface {
	// Staged returns the head of the last staged entry, or Meta().Head if nothing is staged. Staged
	// entries always link to Meta().Head.
	Staged() chain.Head
	// StagedHeader returns the encoded header of an entry below Staged().Size, from staging or from
	// the chain.
	StagedHeader(seq uint64) ([]byte, error)
	// StagedEnvelope is like StagedHeader, for the entry's own envelope. It returns nil if that is erased.
	StagedEnvelope(seq uint64) ([]byte, error)
	// StagedRoot returns the RFC 6962 root over all headers up to Staged(). Promote makes it
	// Meta().Root.
	StagedRoot() (chain.Hash, error)
	// StagedState returns the State of the last staged Update that had one, or nil if nothing is
	// staged. The store treats it as opaque bytes, and writes it atomically with the Update's
	// entries.
	StagedState() ([]byte, error)
	// Stage appends entries to staging, with the slot changes and redactions that they cause. It
	// may wait for work that an earlier Promote left behind.
	Stage(*Update) error
	// FlushStaging returns once everything staged is durable.
	FlushStaging() error
	// Promote atomically adds the staged entries to the chain, with the given folded state and
	// applied index. Its cost doesn't depend on the number of entries. The commit point is one
	// synced batch.
	Promote(state []byte, applied, appliedTerm, raftEpoch uint64) error
	// DropStaging discards everything that is staged.
	DropStaging() error
}
