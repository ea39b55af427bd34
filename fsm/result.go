package fsm

import "github.com/exonode/exonode/chain"

// Status is the outcome of a proposal.
type Status uint8

// The statuses. The parentheses name the entry that Sequence, Hash and Time of the Result refer to.
const (
	// Appended means that the event is now in the chain (its own entry).
	Appended Status = 1
	// Duplicate means that the event was already in the chain (its own entry). Verdict is the
	// original verdict.
	Duplicate Status = 2
	// Conflict means that another event has this key (that event's entry, or the request that
	// reserves the key).
	Conflict Status = 3
	// NotComparable means that the key is taken, but the event that took it was redacted, denied or
	// rejected and can't be compared (the entry that took the key).
	NotComparable Status = 4
	// DeniedNow means that the event has just been denied (the governance.deny entry).
	DeniedNow Status = 5
	// Escalated means that the event now waits for approval (the governance.escalate entry).
	Escalated Status = 6
	// Stale means that the governance revision changed after the evaluation. Evaluate the event and
	// propose it again. There is no entry, and the key is free.
	Stale Status = 7
	// StillPending means that the same event already waits for approval (the governance.escalate
	// entry).
	StillPending Status = 8
	// Refused means that the event can't be sealed, for the reason in Err. There is no entry, and
	// the key is free. A leader that checks its events never sees this status.
	Refused Status = 9
	// DeniedBefore means that the same event was denied earlier (the governance.deny entry).
	DeniedBefore Status = 10
	// Taken means that another event has this key, or the same one. From gates.ArchiveRules on, it replaces the
	// statuses that need a comparison. Read the entry that took the key, and call Known. Only Sequence and Slot are
	// set.
	Taken Status = 11
)

// Result is the outcome of one proposal.
type Result struct {
	Status Status
	// Sequence, Hash and Time identify an entry; see Status. They are zero if there is none.
	Sequence uint64
	Hash     chain.Hash
	Time     int64
	// Kind is the kind of the entry that took the key. It is set for NotComparable and
	// DeniedBefore.
	Kind string
	// Slot is the state of the key. It is set for Taken and Conflict.
	Slot SlotState
	// Verdict is the entry's verdict, or nil if no gate was evaluated.
	Verdict *chain.Verdict
	// Err is set for Refused, and for DeniedNow if an approved event could not be sealed.
	Err error
}

// BatchResult is the response to a Batch.
type BatchResult struct {
	// Results has one element per event, in order.
	Results []Result
	// Head is the chain's head after the batch.
	Head chain.Head
	// Revision is the governance revision after the batch.
	Revision uint64
}

// GenesisResult is the response to a GenesisCommand.
type GenesisResult struct {
	// Began is set if this command started the chain. If neither Began nor Err is set, the chain
	// had already started.
	Began bool
	Head  chain.Head
	// Err says why the command can't start a chain.
	Err error
}

// ConfigurationResult is the response to a raft configuration.
type ConfigurationResult struct {
	// Sequence is that of the cluster.config entry, if Sealed is set. Before genesis, a
	// configuration isn't sealed until the chain starts.
	Sequence uint64
	Sealed   bool
	Head     chain.Head
}

// Skipped is the response to a log entry that the store had already applied.
type Skipped struct{ Applied uint64 }

// Halted is the response to every log entry once the state machine has failed. None of them are
// applied.
type Halted struct{ Err error }
