package server

import (
	"context"
	"iter"
	"testing"
	"testing/synctest"
	"time"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
)

// longChain is a node whose scans need a second per ten entries, and find none.
type longChain struct{ Node }

const longChainSize = 1000

func (longChain) Await(context.Context, Consistency) (uint64, error) { return longChainSize, nil }

func (longChain) Scan(ctx context.Context, _ chain.Filter, from, to uint64, reverse bool) iter.Seq2[chain.Record, error] {
	return func(yield func(chain.Record, error) bool) {
		for ; from < to; time.Sleep(time.Second) {
			if reverse {
				to -= 10
			} else {
				from += 10
			}
			if ctx.Err() != nil {
				next := from
				if reverse {
					next = to
				}
				yield(chain.Record{}, &Interrupted{Next: next, Err: ctx.Err()})
				return
			}
		}
	}
}

// TestListInSteps checks that a listing without matches returns a token in time, and that its pages
// reach the end.
func TestListInSteps(t *testing.T) {
	for _, reverse := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			l := &service{node: &guarded{Node: longChain{}, access: open{}}}
			req := &exonodev1.ListRequest{Reverse: reverse}
			pages := 1
			for ; ; pages++ {
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
				res, err := l.List(ctx, req)
				cancel()
				if err != nil {
					t.Fatal(err)
				}
				if req.PageToken = res.GetNextPageToken(); req.PageToken == "" {
					break
				}
			}
			if pages < 10 || pages > longChainSize/10 {
				t.Errorf("reverse %t: %d pages", reverse, pages)
			}
			// A caller that is gone gets no token.
			ctx, cancel := context.WithTimeout(t.Context(), 0)
			defer cancel()
			if res, err := l.List(ctx, &exonodev1.ListRequest{}); err == nil {
				t.Errorf("a listing without time answered %v", res)
			}
		})
	}
}
