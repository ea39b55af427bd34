package node_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/test/sim"
)

// TestNoNodeGivesUpItsCopy tries each way to do so, after the archive has lost an object that all nodes have evicted.
func TestNoNodeGivesUpItsCopy(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-full runs it; TestAtRisk in api/health/lastcopy covers the rule")
	}
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
		defer cancel()
		archive := t.TempDir()
		nodes := startCluster(t, gates.Development, 3, func(c *node.Config) {
			c.Storage.Tiers = node.Tiers{SegmentAge: time.Second, Archive: archive, Window: ledger.Window{Bytes: 1}}
			c.Platform.KeepEntries = 8
		})
		events := 0
		await := func(what string, nodes []*testNode, done func(*api.DiskUsage) bool) {
			t.Helper()
			for slices.ContainsFunc(nodes, func(n *testNode) bool {
				s, err := n.Status(ctx)
				return err != nil || s.Storage.Usage == nil || !done(s.Storage.Usage)
			}) {
				events++
				_, err := nodes[0].append(ctx, event("s", events))
				if !wait.For(ctx, 100*time.Millisecond) {
					t.Fatalf("%s: %v", what, err)
				}
			}
		}
		await("eviction", nodes, func(u *api.DiskUsage) bool { return u.Archived.Entries > 0 })
		objects, _ := filepath.Glob(archive + "/*/segments/*.payloads")
		if err := os.Remove(objects[0]); err != nil {
			t.Fatal(err)
		}
		await("disagreement", nodes[:2], func(u *api.DiskUsage) bool { return u.Archive.Disagreement() != nil })

		n := nodes[2]
		caller, err := n.Identify("")
		if err != nil {
			t.Fatal(err)
		}
		if err := n.Leave(ctx, caller); api.CodeOf(err) != api.Precondition || !strings.Contains(err.Error(), "last copy") {
			t.Fatalf("leave: %v", err)
		}

		n.stop()
		head, _ := n.Head(ctx)
		aside := filepath.Join(n.cfg.DataDir, "damaged", "1")
		repairs := fmt.Appendf(nil, `{"aside":[{"size":%d,"root":"%v"}]}`, head.Size, head.Root)
		if err := errors.Join(os.MkdirAll(aside, 0o700), os.WriteFile(filepath.Join(n.cfg.DataDir, "repairs.json"), repairs, 0o600)); err != nil {
			t.Fatal(err)
		}
		overwrite(t, n, "signed/final.txt")
		n = n.again()
		for n.Ready() != nil && wait.For(ctx, 10*time.Millisecond) {
		}
		if _, err := os.Stat(aside); err != nil || ctx.Err() != nil {
			t.Errorf("the state that was set aside: %v, %v", err, ctx.Err())
		}

		n.stop()
		overwrite(t, n, "raft/incarnation")
		mustRefuse(t, n.cfg, datadir.ErrDamaged, "the archive disagrees", "keep the data directory")
		if err := nodes[0].Remove(ctx, caller, n.NodeID()); err != nil {
			t.Errorf("remove a dead node: %v", err)
		}
	})
}
