package nodeapi

import (
	"context"
	"fmt"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/text/plural"
)

// ListedHolds is a node whose holds can list entries.
type ListedHolds interface {
	LaterHolds
	// HoldEntries places a hold that lists entries, or adds them to the active hold with that ID. Repeating it has no effect.
	// With the error api.Escalated, the result says what the hold would list.
	HoldEntries(ctx context.Context, caller Caller, h ListedHold) (HeldEntries, error)
}

// LaterHolds is a node that knows which entries match a listed hold's selection, but came after the hold.
type LaterHolds interface {
	// LaterHeld finds them among the first size entries. That can take long, but a second call continues where the first
	// has stopped. After an error, the result has the matches that are known.
	LaterHeld(ctx context.Context, state gates.State, size uint64) (LaterHeld, error)
	// HoldingLater returns the IDs of the holds that cover an entry in that way.
	HoldingLater(ctx context.Context, e *chain.Entry) ([]string, error)
	// HoldGaps has the listed holds that don't cover exactly their later matches, by ID.
	HoldGaps(ctx context.Context) (map[string]HoldGap, error)
}

// LaterHeld is the result of LaterHolds.LaterHeld.
type LaterHeld struct {
	// State is as if the holds listed their later matches too.
	State gates.State
	// Through is the size up to which those are complete. It is less than was asked for if they are too many.
	Through uint64
}

// HoldGap continues a sentence about a hold.
type HoldGap string

// The gaps of a hold.
const (
	NoSelector   HoldGap = "covers no later entries, since it was placed without a record of its filters"
	SelectorGone HoldGap = "covers all later entries of its workspaces, since the record of its filters is erased or lost"
)

// Matcher tests entries against a selection. It is safe for concurrent use.
type Matcher interface {
	// Candidates returns filters of headers. Each match satisfies at least one.
	Candidates() []chain.Filter
	// MayMatch reports whether an entry with its payload matches, or might.
	MayMatch(ctx context.Context, r *chain.Record) (bool, error)
}

// ListedHold asks to hold some entries, and all other copies of their payloads.
type ListedHold struct {
	ID, Reason string
	Sequences  []uint64 // ascending
	// Selection is set unless no later entry can match it. Sequences has its matches among the first Searched entries.
	Selection map[string]string
	Searched  uint64
	// Anchors are the matches, beginning with those that an erasure of the same person would surely take.
	Anchors []uint64
	// Preview is set to change nothing.
	Preview bool
}

// HeldEntries is the result of a ListedHold.
type HeldEntries struct {
	// Sequence is the new chain.hold entry. If there is none, it is the hold's first entry, or 0.
	Sequence uint64
	// Listed counts all entries of the hold, and Added the new ones. If Listed is 0, no hold was placed.
	Listed, Added int
	// Gone counts the entries that were left out because their payloads were erased or had expired. Overtaken counts the
	// added entries to which that happened before the hold was committed.
	Gone, Overtaken int
	// Replaces is set if the selection takes the place of earlier ones that could no longer be read.
	Replaces bool
}

// NoRoomToList returns the error for a selection with more entries than the caller's holds can still list.
func NoRoomToList(room int) error {
	return &api.Error{
		Code: api.TooLarge, Field: "selection",
		Message: fmt.Sprintf("too many entries match: there is room to list %s; all holds together list at most %s, or %s if a judge places them",
			plural.Grouped(room), plural.Grouped(gates.MaxOperatorsListed), plural.Grouped(gates.MaxListed)),
		Hint: "narrow the selection, or hold a whole workspace, source, kind or period, which has no such limit",
	}
}
