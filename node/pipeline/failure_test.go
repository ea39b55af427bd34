package pipeline_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/pipeline"
)

// TestFailureIsNoVerdict submits a retry and a new event together, while a part of the leader fails.
func TestFailureIsNoVerdict(t *testing.T) {
	broken := errors.New("the disk is broken")
	for name, test := range map[string]struct {
		index, entry bool
		outcome      outcome
		want         [2]api.Code
	}{
		"ledger":        {index: true, want: [2]api.Code{api.UnknownOutcome, api.UnknownOutcome}},
		"damaged entry": {entry: true, want: [2]api.Code{api.UnknownOutcome, ""}},
		"raft's log":    {outcome: lost, want: [2]api.Code{"", api.UnknownOutcome}},
		"state machine": {outcome: notApplied, want: [2]api.Code{"", api.UnknownOutcome}},
	} {
		for _, at := range []string{"leader", "follower"} {
			t.Run(name+"/"+at, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					g, m, failing := newGroup(t, gates.Development), new(mesh), false
					leader, stop := startWith(g, m, "n1", func(c *pipeline.Config) {
						c.Find = func(k chain.Key) (chain.Slot, bool, error) {
							if failing && test.index {
								return chain.Slot{}, false, broken
							}
							return g.store.Find(k)
						}
						c.Record = func(seq uint64) (chain.Record, error) {
							if failing && test.entry {
								return chain.Record{}, broken
							}
							return g.store.Record(seq)
						}
					})
					defer stop()
					leader.SetRole(pipeline.Role{Leading: true, Term: 1})
					p, stop := start(g, m, "n2", pipeline.Limits{Forward: 100 * time.Millisecond})
					defer stop()
					p.SetRole(pipeline.Role{Leader: "n1", Term: 1})
					if at == "leader" {
						p = leader
					}
					ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
					defer cancel()
					if acks, err := submit(ctx, p, event(0)); err != nil || acks[0].Err != nil {
						t.Fatal(acks, err)
					}
					synctest.Wait()
					failing, g.outcome = true, func(int) outcome { return test.outcome }
					acks, err := submit(ctx, p, event(0), event(1))
					if err != nil {
						t.Fatal(err)
					}
					if got := [2]api.Code{code(acks[0].Err), code(acks[1].Err)}; got != test.want {
						t.Errorf("got %q, want %q", got, test.want)
					}
				})
			})
		}
	}
}
