package nodeapi

import (
	"context"
	"fmt"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/text/plural"
)

// ListedHolds is a node whose holds can list entries.
type ListedHolds interface {
	// HoldEntries places a hold that lists entries, or adds them to the active hold with that ID. Repeating it has no effect.
	// With the error api.Escalated, the result says what the hold would list.
	HoldEntries(ctx context.Context, caller Caller, h ListedHold) (HeldEntries, error)
}

// ListedHold asks to hold some entries, and all other copies of their payloads.
type ListedHold struct {
	ID, Reason string
	Sequences  []uint64 // ascending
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
