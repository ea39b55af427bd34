package node_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/test/sim"
)

// TestRebuildSingleNode removes parts of a ledger, before and after its first manifest. The node
// rebuilds them alone, and still recognises every event.
func TestRebuildSingleNode(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		cfg := config(t, newCluster(t, gates.Development), t.TempDir(), "n1")
		// RebuildLedger opens the stores without the defaults of a node and its machine.
		cfg.Storage.WriteTimeout = time.Minute
		cfg.Fatal = func(err error) { t.Errorf("fatal: %v", err) }
		n := start(t, cfg)
		var events []chain.Event
		var sequences []uint64
		submit := func() {
			t.Helper()
			for range 100 {
				events = append(events, event("s", len(events)))
			}
			acks, err := n.submit(t.Context(), events...)
			if err != nil {
				t.Fatal(err)
			}
			for i, ack := range acks {
				if i == len(sequences) {
					sequences = append(sequences, ack.Sequence)
				}
				if ack.Err != nil || ack.Sequence != sequences[i] {
					t.Fatalf("event %d: %+v, want entry %d", i, ack, sequences[i])
				}
			}
		}
		submit()
		for _, test := range []struct {
			snapshot bool
			lost     string
		}{{false, "ledger"}, {true, "ledger/db"}, {true, "ledger"}, {false, "ledger/entries"}} {
			if test.snapshot {
				if err := n.Snapshot(); err != nil {
					t.Fatal(err)
				}
				submit()
			}
			n.stop()
			var done, total uint64
			removed := os.RemoveAll(filepath.Join(cfg.DataDir, test.lost))
			found, err := node.RebuildLedger(cfg, func(d, of uint64) { done, total = d, of })
			if err := errors.Join(removed, err); err != nil || found == nil || done != total || test.snapshot && total == 0 {
				t.Fatalf("%v: found %v, and rebuilt %d of %d entries: %v", test, found, done, total, err)
			}
			n = n.again()
			submit()
		}
	})
}
