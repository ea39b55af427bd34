package node_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/test/sim"
)

// TestFinalAfterRemovals: however many voters go, one after the other and at once, those who
// stay make final checkpoints, which whoever trusted the first voters can follow.
func TestFinalAfterRemovals(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx := t.Context()
		nodes := startCluster(t, gates.Development, severalNodes(), nil)
		last, caller := nodes[0], nodeapi.Caller{Principal: "local"}
		for i, n := range nodes[1:] {
			if _, err := last.FinalCheckpoint(ctx, 1, false); err != nil {
				t.Fatal(err)
			}
			if err := last.Remove(ctx, caller, n.NodeID()); err != nil {
				t.Fatal(err)
			}
			sequence, err := last.append(ctx, event("test:after", i))
			if err != nil {
				t.Fatal(err)
			}
			if _, err := last.FinalCheckpoint(ctx, sequence+1, false); err != nil {
				t.Fatalf("without %d: %v", i+1, err)
			}
			n.endsWith(membership.ErrRemoved)
		}
	})
}

// TestRemovedAtOnce: where all voters are asked to go at the same time, one stays, and what it seals
// becomes final.
func TestRemovedAtOnce(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-full runs it; TestFinalAfterRemovals covers the removal of voters")
	}
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		nodes := startCluster(t, gates.Development, 2, nil)
		if _, err := nodes[0].FinalCheckpoint(ctx, 1, false); err != nil {
			t.Fatal(err)
		}
		var calls sync.WaitGroup
		errs := make([]error, len(nodes))
		for i, n := range nodes {
			calls.Go(func() { errs[i] = n.Remove(ctx, nodeapi.Caller{Principal: "local"}, n.NodeID()) })
		}
		calls.Wait()
		stays, goes := nodes[0], nodes[1]
		if errs[0] == nil {
			stays, goes = goes, stays
		}
		if (errs[0] == nil) == (errs[1] == nil) {
			t.Fatalf("the two are told %v and %v", errs[0], errs[1])
		}
		goes.endsWith(membership.ErrRemoved)
		sequence, err := stays.append(ctx, event("test:after", 0))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := stays.FinalCheckpoint(ctx, sequence+1, false); err != nil {
			t.Fatal(err)
		}
	})
}

// TestRemovalWithoutCheckpoints: where no checkpoints are made any more, no removal waits for one.
func TestRemovalWithoutCheckpoints(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-full runs it; TestFinalAfterRemovals covers the removal of voters")
	}
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		nodes := startCluster(t, gates.Development, 2, nil)
		for seq, confirmed := uint64(0), false; !confirmed; seq++ {
			if err := nodes[0].AwaitSize(ctx, seq+1); err != nil {
				t.Fatal(err)
			}
			r, err := nodes[0].Record(ctx, seq)
			if err != nil {
				t.Fatal(err)
			}
			h, err := chain.DecodeHeader(r.Header)
			if err != nil {
				t.Fatal(err)
			}
			confirmed = h.Kind == catalog.KindChainCheckpoint
		}
		for _, n := range nodes {
			n.stop()
		}
		for i, n := range nodes {
			n.cfg.Checkpoints.Off = true
			nodes[i] = n.again()
		}
		stays, goes := leader(t, ctx, nodes), nodes[0]
		if goes == stays {
			goes = nodes[1]
		}
		if err := stays.Remove(ctx, nodeapi.Caller{Principal: "local"}, goes.NodeID()); err != nil {
			t.Fatal(err)
		}
		goes.endsWith(membership.ErrRemoved)
	})
}
