package node_test

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/raftstore"
	"github.com/exonode/exonode/test/sim"
)

// TestRecoverOverwrittenLog recovers a node whose log version 0.3.0 has replaced with another history's. That log may end
// before the ledger's index, or after it. The ledger's history continues, without the other's commands.
func TestRecoverOverwrittenLog(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		original := startCluster(t, gates.Development, 1, nil)[0]
		for i := range 10 {
			if _, err := original.append(ctx, event("test:kept", i)); err != nil {
				t.Fatal(err)
			}
		}
		kept := headers(t, ctx, original)
		original.stop()
		intact := original.cfg.DataDir
		foreign := event("test:foreign", 1)
		for _, replacements := range []uint64{1, 8} {
			original.cfg.DataDir = filepath.Join(t.TempDir(), "overwritten")
			copyTree(t, original.cfg.DataDir, intact)
			overwriteLog(t, original.cfg.DataDir, 5, replacements)
			appendTail(t, original.cfg.DataDir, foreign)
			if err := os.WriteFile(filepath.Join(original.cfg.DataDir, "forked.txt"), nil, 0o600); err != nil {
				t.Fatal(err)
			}

			plan, err := node.Recover(node.RecoverConfig{DataDir: original.cfg.DataDir})
			if err != nil {
				t.Fatal(err)
			}
			if !strings.Contains(strings.Join(plan.Damage, "\n"), "overwritten") || plan.Commands > 0 || !plan.Forked {
				t.Errorf("the plan is %+v", plan)
			}
			n := original.again()
			if got := headers(t, ctx, n); len(got) < len(kept) || !slices.Equal(got[:len(kept)], kept) {
				t.Errorf("%d entries don't begin with the ledger's %d", len(got), len(kept))
			}
			if found, err := n.Lookup(ctx, foreign.Key()); err == nil && found.State == chain.SlotSealed.String() {
				t.Errorf("the other history's event is entry %d", found.Sequence)
			}
			n.stop()
		}
	})
}

// overwriteLog replaces the last entries of a stopped node's log with no-ops of a later term.
func overwriteLog(t *sim.T, dir string, cut, replacements uint64) {
	t.Helper()
	s, err := raftstore.Open(raftstore.Config{Dir: filepath.Join(dir, "raft"), Backend: raftstore.WAL, WriteTimeout: time.Minute, Fatal: func(error) {}})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	st, err := s.State()
	if err != nil {
		t.Fatal(err)
	}
	from := st.LastLog - cut + 1
	if err := s.Vote.SetUint64([]byte("CurrentTerm"), st.Term+1); err != nil {
		t.Fatal(err)
	}
	if err := s.Log.DeleteRange(from, st.LastLog); err != nil {
		t.Fatal(err)
	}
	for i := range replacements {
		if err := s.Log.StoreLog(&raft.Log{Index: from + i, Term: st.Term + 1, Type: raft.LogNoop}); err != nil {
			t.Fatal(err)
		}
	}
}
