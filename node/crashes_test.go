package node_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/nodeapi"
	"github.com/exonode/exonode/node"
)

func TestCrashesAreCounted(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	n := leader(t, ctx, startCluster(t, gates.Development, 1, func(c *node.Config) { c.Checkpoints.Off = true }))
	n.stop(t)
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
	} {
		if err := n.RecordAsRun(ctx, step.boot, fmt.Sprint(i), step.payload); err != nil {
			t.Fatal(err)
		}
		if got := crashesOf(t, ctx, n); got != step.want {
			t.Errorf("%s: %d crashes, want %d", step.what, got, step.want)
		}
	}
	if n.AdvanceChainClock(time.Hour); crashesOf(t, ctx, n) != 0 {
		t.Error("the crashes still count after an hour")
	}
}

// crashesOf returns the crashes in the status of a cluster's only node.
func crashesOf(t *testing.T, ctx context.Context, n *testNode) uint64 {
	status, err := n.Status(ctx)
	if err != nil {
		t.Fatal(err)
	}
	n.AskMembers(ctx, &status)
	return status.Members[0].Crashes
}

func TestBehindIsTheAgeOfTheFirstMissingEntry(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	before := time.Now()
	n := leader(t, ctx, startCluster(t, gates.Development, 1, nil))
	n.AwaitOutbox(ctx)
	members := []nodeapi.Member{
		{State: "Leader", Applied: 1000}, {State: "Follower", Applied: 750}, {}, // the last one didn't respond
		{State: "Follower", Applied: 749, Entries: 1 << 30}, {State: "Follower", Applied: 749, Entries: 1},
	}
	n.AddBehind(ctx, members)
	for i, m := range members {
		if trails := i >= 3; trails != (m.Behind > 0) || m.Behind > time.Since(before) {
			t.Errorf("member %d is %v behind", i, m.Behind)
		}
	}
	if members[4].Behind <= members[3].Behind {
		t.Errorf("an older entry is not further behind: %+v", members[3:])
	}
}
