package node

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
)

// TestFirstEpoch checks that a ledger that replaces a lost one starts in a later epoch, even if
// the lost one was recovered before.
func TestFirstEpoch(t *testing.T) {
	made := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	lost := firstEpoch(made, made.Add(5*time.Second))
	if next := firstEpoch(made, made.Add(5100*time.Millisecond)); next < lost+fsm.EpochsPerLedger {
		t.Errorf("epoch %d, after %d", next, lost)
	}
	if late := firstEpoch(made, made.AddDate(50, 0, 0)); late >= 1<<53 {
		t.Errorf("epoch %d is not exact in JavaScript", late)
	}
	if quick := firstEpoch(made, made.Add(time.Millisecond)); quick != fsm.EpochsPerLedger {
		t.Errorf("epoch %d right after the file was made", quick)
	}
	if early := firstEpoch(made, made.Add(-time.Hour)); early != 0 {
		t.Errorf("epoch %d by a clock that is behind", early)
	}
}

// TestRestoreEpoch checks that a backup can be restored whatever the clocks were at its cluster's
// creation, and that each later restore begins a later epoch.
func TestRestoreEpoch(t *testing.T) {
	newest := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	before, ahead := newest.Add(-time.Hour), newest.AddDate(1, 0, 0)
	for name, c := range map[string]struct{ created, formed time.Time }{
		"right clocks": {before, before.Add(time.Minute)}, "file ahead": {ahead, before}, "nodes ahead": {before, ahead},
	} {
		last := firstEpoch(c.created, c.formed) + 1 // after one recovery
		previous := last
		for _, later := range []time.Duration{0, 100 * time.Millisecond, time.Hour} {
			epoch := restoreEpoch(last, c.created, newest, newest.Add(later))
			if epoch <= previous || epoch%fsm.EpochsPerLedger != 0 {
				t.Errorf("%s, after %v: epoch %d follows %d", name, later, epoch, previous)
			}
			previous = epoch
		}
	}
}

// TestBeginningWarns checks that an empty ledger is a warning if the cluster file was probably used before.
func TestBeginningWarns(t *testing.T) {
	for age, level := range map[time.Duration]string{time.Minute: "INFO", 24 * time.Hour: "WARN"} {
		var log strings.Builder
		logBeginning(slog.New(slog.NewTextHandler(&log, nil)), chain.ID{1}, 0, age)
		if !strings.Contains(log.String(), "level="+level+` msg="starting a new, empty ledger"`) {
			t.Errorf("after %v, want level %s: %s", age, level, &log)
		}
	}
}
