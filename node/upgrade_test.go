package node_test

import (
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/raftstore"
	"github.com/exonode/exonode/test/sim"
)

// TestUpgradeCluster stops all nodes, one of them before the others, and starts a newer build
// on their data. The chain must continue, and no node may send log entries that the older build
// wrote.
func TestUpgradeCluster(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-full runs it; TestUpgrade covers the first start of a newer build")
	}
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx := t.Context()
		nodes := startCluster(t, gates.Development, 3, nil)
		for i := range 20 {
			if i == 10 {
				leader(t, ctx, nodes)
				sameChains(t, ctx, nodes)
				nodes[2].stop()
			}
			if _, err := nodes[i%2].append(ctx, event("test:before", i)); err != nil {
				t.Fatal(err)
			}
		}
		nodes[0].stop()
		nodes[1].stop()
		applied := uint64(0) // the lower applied index of the two nodes that stopped last
		for i, n := range nodes {
			if meta := olderState(t, n.cfg.DataDir); i < 2 && (applied == 0 || meta.Applied < applied) {
				applied = meta.Applied
			}
		}
		for i, n := range nodes {
			nodes[i] = n.again()
		}
		if _, err := nodes[2].append(ctx, event("test:after", 1)); err != nil {
			t.Fatal(err)
		}
		sameChains(t, ctx, nodes)
		for i, n := range nodes {
			n.stop()
			stores, err := raftstore.Open(raftstore.Config{Dir: filepath.Join(n.cfg.DataDir, "raft"), WriteTimeout: time.Minute, Fatal: func(err error) { t.Error(err) }})
			if err != nil {
				t.Fatal(err)
			}
			state, err := stores.State()
			if err = errors.Join(err, stores.Close()); err != nil || state.FirstLog < applied {
				t.Errorf("node %d has %+v, %v; the older build had applied %d", i, state, err, applied)
			}
		}
	})
}

// olderState changes the folded state of a stopped node to an older build's, which was a map
// without a wrapper.
func olderState(t *sim.T, dir string) chain.Meta {
	t.Helper()
	store, err := ledger.Open(filepath.Join(dir, "ledger"), ledger.Options{})
	if err != nil {
		t.Fatal(err)
	}
	meta := store.Meta()
	err = store.Commit(&fsm.Update{State: []byte{0xa0}, Applied: meta.Applied, AppliedTerm: meta.AppliedTerm, RaftEpoch: meta.RaftEpoch})
	if err := errors.Join(err, store.Close()); err != nil {
		t.Fatal(err)
	}
	return meta
}
