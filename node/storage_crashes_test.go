package node_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/test/kit/level"
	"github.com/exonode/exonode/test/sim"
)

func TestCrashesAreCounted(t *testing.T) {
	level.RaceNightly(t)
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		n := leader(t, ctx, startCluster(t, gates.Development, 1, func(c *node.Config) { c.Checkpoints.Off = true }))
		n.stop()
		n = leader(t, ctx, []*testNode{n.again()})
		n.AwaitOutbox(ctx)
		id := n.NodeID()
		began, stopped := catalog.BootNetwork{NodeID: id}, catalog.BootShutdown{NodeID: id}
		for i, step := range []struct {
			what, boot string
			payload    any
			want       uint64
		}{
			{"an ordinary restart, and then a start that fails", "a", catalog.BootInit{NodeID: id}, 0},
			{"a run after one without a shutdown", "b", began, 1},
			{"a new address", "b", began, 1},
			{"a shutdown", "b", stopped, 1},
			{"a new address during the shutdown", "b", began, 1},
			{"a run after a shutdown", "c", began, 1},
			{"another crash", "d", began, 2},
			{"a start after a third", "e", catalog.BootInit{NodeID: id}, 2},
			{"a start after one that failed", "f", catalog.BootInit{NodeID: id}, 2},
			{"a start after two", "g", catalog.BootInit{NodeID: id}, 2},
			{"a start after three", "h", catalog.BootInit{NodeID: id}, 5},
			{"a start after four", "i", catalog.BootInit{NodeID: id}, 6},
			{"a run at last", "i", began, 7},
		} {
			if err := n.RecordAsRun(ctx, step.boot, fmt.Sprint(i), step.payload); err != nil {
				t.Fatal(err)
			}
			if got := crashesOf(t, ctx, n); got != step.want {
				t.Errorf("%s: %d crashes, want %d", step.what, got, step.want)
			}
		}
		n.AdvanceChainClock(time.Hour)
		if crashesOf(t, ctx, n) != 0 {
			t.Error("the crashes still count after an hour")
		}
	})
}

// crashesOf returns the crashes in the status of a cluster's only node.
func crashesOf(t *sim.T, ctx context.Context, n *testNode) uint64 {
	status, err := n.Status(ctx)
	if err != nil {
		t.Fatal(err)
	}
	n.AskMembers(ctx, &status)
	return status.Members[0].Crashes
}

func TestBehindIsTheAgeOfTheFirstMissingEntry(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		n := leader(t, ctx, startCluster(t, gates.Development, 1, func(c *node.Config) { c.Checkpoints.Off = true }))
		n.AwaitOutbox(ctx)
		const many = 1 << 30 // more than this node has
		for _, c := range []struct {
			what             string
			applied, entries uint64 // of a follower, whose leader has applied 1000 commands
			leaders          uint64 // the leader's entries
			clock, chain     time.Duration
			behind           bool
		}{
			{"a burst", 1, 1, many, 0, 0, false},
			{"many commands", 749, many, many, time.Minute, 0, true},
			{"many entries in few commands", 999, many - 251, many, time.Minute, 0, true},
			{"a new entry, and a clock that is ahead", 999, 1, 2, time.Minute, 0, false},
			{"one old entry", 999, 1, 2, 0, time.Minute, true},
			{"a new entry that this node lacks too", 999, many - 1, many, time.Minute, time.Minute, false},
			{"no lag", 1000, 2, 2, time.Minute, time.Minute, false},
		} {
			members := []nodeapi.Member{
				{State: "Follower", Applied: c.applied, Entries: c.entries}, {State: "Leader", Applied: 1000, Entries: c.leaders},
				{}, // it didn't respond
			}
			status, err := n.Status(ctx)
			if err != nil {
				t.Fatal(err)
			}
			n.AdvanceChainClock(c.chain)
			n.AddBehind(ctx, members, status.Started.Add(c.clock))
			n.AdvanceChainClock(-c.chain)
			if c.behind != (members[0].Behind > 0) || members[1].Behind+members[2].Behind > 0 {
				t.Errorf("%s: %+v", c.what, members)
			}
		}
	})
}
