package search

import (
	"context"
	"iter"
	"math"
	"testing"
	"testing/synctest"
	"time"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/node/ledger/seek"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/guarded"
	"github.com/exonode/exonode/node/server/internal/guardedtest"
)

// stateless is a node with a long chain, and without a folded state.
type stateless struct{ guarded.Node }

func (stateless) Head(context.Context) (nodeapi.Head, error) {
	return nodeapi.Head{Head: chain.Head{Size: math.MaxInt64}}, nil
}
func (stateless) View() *fsm.View { return new(fsm.View) }

// longChain is a node whose scans need a second per ten entries, and find none.
type longChain struct{ stateless }

const longChainSize = 1000

func (longChain) Await(context.Context, nodeapi.Consistency) (uint64, error) {
	return longChainSize, nil
}

func (longChain) Search(ctx context.Context, q seek.Query) iter.Seq2[chain.Record, error] {
	from, to, reverse := q.From, q.To, q.Reverse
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
				yield(chain.Record{}, &nodeapi.Interrupted{Next: next, Err: ctx.Err()})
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
			l := serviceOf(longChain{})
			req := &exonodev1.ListRequest{Reverse: reverse}
			pages := 1
			for ; ; pages++ {
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
				res, err := l.List(ctx, req, false)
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
			if res, err := l.List(ctx, &exonodev1.ListRequest{}, false); err == nil {
				t.Errorf("a listing without time answered %v", res)
			}
		})
	}
}

// hiddenMatches is a node whose scans take a tenth of a second per window. Like the ledger's, they notice the end
// of their context at a match, here one in each quarter of a window. The caller may read none of them.
type hiddenMatches struct{ stateless }

const hiddenMatchesSize = 30*ScanWindow + 5

func (hiddenMatches) Await(context.Context, nodeapi.Consistency) (uint64, error) {
	return hiddenMatchesSize, nil
}

func (hiddenMatches) Search(ctx context.Context, q seek.Query) iter.Seq2[chain.Record, error] {
	from, to, reverse := q.From, q.To, q.Reverse
	return func(yield func(chain.Record, error) bool) {
		for from < to {
			n, next := min(to-from, ScanWindow/4), &from
			time.Sleep(25 * time.Millisecond)
			if reverse {
				to, next = to-n, &to
			} else {
				from += n
			}
			if deadline, _ := ctx.Deadline(); from < to && !time.Now().Before(deadline) {
				yield(chain.Record{}, &nodeapi.Interrupted{Next: *next, Err: context.DeadlineExceeded})
				return
			}
		}
	}
}

// TestProgressHidesMatches checks that no deadline makes a page end at an entry that its caller may not read.
func TestProgressHidesMatches(t *testing.T) {
	for _, reverse := range []bool{false, true} {
		for _, timeout := range []time.Duration{150 * time.Millisecond, 10 * time.Second} {
			synctest.Test(t, func(t *testing.T) {
				l := serviceOf(hiddenMatches{})
				req := &exonodev1.ListRequest{SequenceFrom: 5, Reverse: reverse}
				for scanned := uint64(0); scanned < hiddenMatchesSize-5; {
					ctx, cancel := context.WithTimeout(t.Context(), timeout)
					res, err := l.List(ctx, req, false)
					cancel()
					if n := res.GetScanned() - scanned; err != nil || n == 0 || n%ScanWindow != 0 || n > 10*ScanWindow {
						t.Fatalf("reverse %t, timeout %v: after %d entries came %v, %v", reverse, timeout, scanned, res, err)
					}
					scanned, req.PageToken = res.GetScanned(), res.GetNextPageToken()
				}
			})
		}
	}
}

func serviceOf(node guarded.Node) *Service {
	return NewService(new(guardedtest.Access).Reader(node), nil)
}
