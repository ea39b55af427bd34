package node_test

import (
	"context"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/test/sim"
)

// hasKeys returns an error unless a node's directory has a number of log keys, and as many cosigning keys.
func hasKeys(n *testNode, want int) error {
	for _, pattern := range []string{"log-*.key", "cosign*.key"} {
		if files, _ := filepath.Glob(filepath.Join(n.cfg.DataDir, "keys", pattern)); len(files) != want {
			return fmt.Errorf("%s has %v, want %d files", n.cfg.Name, files, want)
		}
	}
	return nil
}

// TestRetiredKeysAreDeleted rotates the log's key, and removes a running node and a stopped one.
func TestRetiredKeysAreDeleted(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		nodes := startCluster(t, gates.Development, 4, nil)
		first := leader(t, ctx, nodes)
		must := func(_ any, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		must(first.FinalCheckpoint(ctx, first.View().Head().Size, false))
		must(first.RotateLogKey(ctx, local))
		<-time.After(30 * time.Second)
		for _, n := range nodes {
			must(nil, hasKeys(n, 1))
		}
		running := nodes[(index(nodes, first)+1)%4]
		stopped := nodes[(index(nodes, first)+2)%4]
		stopped.stop()
		must(nil, first.Remove(ctx, local, stopped.NodeID()))
		must(nil, first.Remove(ctx, local, running.NodeID()))
		must(nil, hasKeys(stopped, 1))
		again := stopped.again()
		<-time.After(30 * time.Second)
		for _, n := range []*testNode{running, again} {
			n.endsWith(membership.ErrRemoved)
			must(nil, hasKeys(n, 0))
		}
		must(nil, hasKeys(first, 1))
	})
}
