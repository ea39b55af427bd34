package node

import (
	"context"
	"iter"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/chain"
)

// hungArchive is a ledger whose reads ignore their context, and end when the channel is closed.
type hungArchive chan struct{}

func (a hungArchive) ScanContext(context.Context, chain.Filter, uint64, uint64, bool) iter.Seq2[chain.Record, error] {
	return func(func(chain.Record, error) bool) { <-a }
}

// TestSweeperStopsWhileArchiveHangs matters because a node forwards no events until its duties as leader have ended.
func TestSweeperStopsWhileArchiveHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		archive := make(hungArchive)
		defer close(archive)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if !addsTo(ctx, archive, nil, nil, &chain.Sweep{Size: 9, Rules: []chain.Cutoff{{What: "*", Before: 1}}}) {
			t.Error("unread entries count as swept")
		}
	})
}
