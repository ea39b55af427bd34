package e2e

import (
	"testing"
	"time"

	"github.com/exonode/exonode/chaos/bench"
)

// TestBenchGrow runs every step of `exonode bench --grow` on a short chain.
func TestBenchGrow(t *testing.T) {
	t.Parallel()
	g, err := bench.Grow(t.Context(), bench.Config{Binary: exonode, Dir: t.TempDir(), Duration: 10 * time.Millisecond, Payload: 256}, 500)
	must(t, err)
	if len(g.Stages) != 1 || g.Check.InChain < 500 || g.EntryBytes <= 256 {
		t.Fatalf("%+v, checked %+v", g, g.Check)
	}
	if s := g.Stages[0]; s.PerSecond == 0 || s.Disk == 0 || s.Ledger.PerEvent <= 0 || s.ArchivedLedger.Bytes == 0 || s.Snapshot == 0 || s.SnapshotBytes == 0 || s.AfterKill == 0 || s.CatchUp.PerSecond == 0 {
		t.Errorf("some figures are missing: %+v", s)
	}
	// The database's logs alone would take over 300 bytes per event.
	if s := g.Singly; s == nil || s.Events != 500 || s.ArchivedLedger < 20 || s.Archive < 100 || s.Ledger < s.ArchivedLedger+100 || s.Ledger > 400 {
		t.Errorf("events that arrive one by one: %+v", s)
	}
}
