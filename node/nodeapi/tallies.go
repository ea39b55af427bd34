package nodeapi

import (
	"context"

	"github.com/exonode/exonode/chain/tally"
)

// Tallies is a node that proves how many entries a workspace has.
type Tallies interface {
	// TalliesAround returns the tallies around a period. It asks the leader for a tally if necessary.
	// If ctx ends first, the error is api.NotFinal.
	TalliesAround(ctx context.Context, q TallyQuery) (Bounds, error)
}

// TallyQuery describes a complete extract.
type TallyQuery struct {
	Workspace string
	// From and To are in Unix nanoseconds, or 0 for an open end.
	From, To int64
	// Size matters if To is open or in the future. The extract must then have the workspace's entries below it.
	Size uint64
}

// Bounds are the tallies between which an extract is complete.
type Bounds struct {
	// Start is nil if the extract starts at entry 0.
	Start, End *Bound
	// Current is the sequence of a chain.tally in the chain's present epoch. It may be that of End.
	Current uint64
}

// Bound is a workspace's count in one tally.
type Bound struct {
	// Sequence is that of the chain.tally, and Size the number of entries that it counts.
	Sequence, Size uint64
	tally.Proof
}
