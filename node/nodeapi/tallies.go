package nodeapi

import (
	"context"
	"time"

	"github.com/exonode/exonode/chain/sweeproot"
	"github.com/exonode/exonode/chain/tally"
)

// Tallies is a node that proves how many entries a workspace has, and which of their payloads have expired.
type Tallies interface {
	// TalliesAround returns the tallies around a period. It asks the leader for a tally if necessary. If the leader may not
	// record one yet, it waits only for a period that reaches beyond the newest tally. If there is no answer yet, the error
	// is api.NotFinal.
	TalliesAround(ctx context.Context, q TallyQuery) (Bounds, error)
	// ProveExpiry waits a while for the newest sweep's root. It returns the zero value if there is none.
	ProveExpiry(ctx context.Context, workspace string, patience time.Duration) (ExpiryProof, error)
}

// ExpiryProof has a workspace's shares of the sweeps so far.
type ExpiryProof struct {
	// Root is the sequence of the entry with the root to which they lead.
	Root   uint64
	Shares []sweeproot.Proof
}

// TallyQuery describes a complete extract.
type TallyQuery struct {
	Workspace string
	// From and To are in Unix nanoseconds, or 0 for an open end.
	From, To int64
	// Size matters if To is open or in the future. The caller would like the workspace's entries below it.
	Size uint64
	// Optional is set if the caller can do without tallies. It then gets the zero Bounds if there are none soon.
	Optional bool
}

// Bounds are the tallies between which an extract is complete.
type Bounds struct {
	// Start is nil if the extract starts at entry 0.
	Start, End *Bound
	// Current is the sequence of a chain.tally in the chain's present epoch. It may be that of End.
	Current uint64
	// Stale is set if the workspace has entries from End on that are below TallyQuery.Size.
	Stale bool
}

// Bound is a workspace's count in one tally.
type Bound struct {
	// Sequence is that of the chain.tally, and Size the number of entries that it counts.
	Sequence, Size uint64
	// Time is that of its begin, in Unix nanoseconds.
	Time int64
	tally.Proof
}
