package node

import (
	"context"
	"iter"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/chain"
)

// hungArchive is a reader of the ledger that waits until its context ends.
type hungArchive struct{ ctx context.Context }

func (a hungArchive) Scan(chain.Filter, uint64, uint64, bool) iter.Seq2[chain.Record, error] {
	return func(yield func(chain.Record, error) bool) {
		<-a.ctx.Done()
		yield(chain.Record{}, a.ctx.Err())
	}
}

// TestSweeperStopsWhileArchiveHangs matters because a node forwards no events until its duties as leader have ended.
func TestSweeperStopsWhileArchiveHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if !addsTo(hungArchive{ctx}, nil, nil, &chain.Sweep{Size: 9, Rules: []chain.Cutoff{{What: "*", Before: 1}}}) {
			t.Error("unread entries count as swept")
		}
	})
}
