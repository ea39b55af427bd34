package backupstore

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/node/erasure/erasurereport"
)

func TestLostBeginningIsReplacedInOneRound(t *testing.T) {
	for _, pattern := range []string{"series-*", "*/data/*/*0-*", "*/index/*/*0.json", "*/data/*/*2-*", "*/index/*/*2.json"} {
		inWorld(t, func(w *world) {
			w.keep = 0
			w.start()
			w.add("a", "b")
			w.store.refuse("put", "the bucket is full")
			w.remove(pattern)
			w.pass(time.Minute)
			w.wantProblem(health.CodeBackupUnrestorable, health.Warning, "the bucket is full")
			w.store.set(nil)
			w.pass(time.Minute)
			w.restores("genesis a b")
			if problems := w.problems(); len(problems) > 0 {
				w.Errorf("%s: %+v", pattern, problems)
			}
		})
	}
}

func TestUnreadableSeriesBlocksNoOther(t *testing.T) {
	for _, cause := range []error{bucket.ErrFrozen, fs.ErrPermission} {
		inWorld(t, func(w *world) {
			key := w.newKey()
			w.start()
			w.add("a")
			frozen := w.list()[0].ID
			w.stop()
			w.store.edit(func() { w.store.unreadable[frozen] = cause })
			keys := w.keys
			w.keys = Keys{}
			w.start()
			w.warned("ended: series " + frozen + " is encrypted")
			w.keys = keys
			w.start()
			w.add("b")
			w.restores("genesis a b", key)
			w.wantProblem(health.CodeBackupNotDeleted, health.Notice, frozen)
		})
	}
}

// A listing shows such a part, and no round probes it.
func TestRestartFindsUnreadableMiddle(t *testing.T) {
	for _, cause := range []error{bucket.ErrFrozen, fs.ErrPermission} {
		inWorld(t, func(w *world) {
			w.keep = 0
			w.start()
			w.add("a", "b")
			w.stop()
			middle := w.list()[0].name("data", 1)
			w.store.edit(func() { w.store.unreadable[middle] = cause })
			w.start()
			w.add("c")
			w.restores("genesis a b c")
		})
	}
}

func TestUnreadableStoreIsNotFilled(t *testing.T) {
	for _, denied := range []string{"Z-", "/data/"} {
		inWorld(t, func(w *world) {
			w.start()
			w.store.edit(func() { w.store.unreadable[denied] = fs.ErrPermission })
			w.pass(2 * time.Hour)
			w.wantProblem(health.CodeBackupUnrestorable, health.Warning, "permission denied")
			if series, parts := w.files("series-*"), w.files("*/data/*/*"); len(series) > 2 || len(parts) > 15 {
				w.Errorf("%s: the store has %d series, and %d parts", denied, len(series), len(parts))
			}
		})
	}
}

// Each obstacle withdraws the date at once, and becomes a warning when the first series is overdue.
func TestObstaclesAreAdmittedAtOnce(t *testing.T) {
	for text, c := range map[string]struct {
		cause func(*world)
		want  erasurereport.BackupObstacle
	}{
		"other keys":    {func(w *world) { w.newKey() }, erasurereport.BackupsByHand},
		"another epoch": {func(w *world) { w.epoch++ }, erasurereport.BackupsByHand},
		"over half of":  {func(w *world) { w.store.retention = 2 * keep }, erasurereport.BackupsNeedRepair},
		"behind":        {func(w *world) { w.ownAhead = -day }, erasurereport.BackupsNeedRepair},
		"no room": {func(w *world) {
			w.store.room = new(int64(1))
			w.store.refuse("create", "full")
		}, erasurereport.BackupsNeedRepair},
		"delete markers": {func(w *world) {
			w.store.hidden = []string{w.list()[0].ID + "/data/0"}
			w.remove("*Z-*")
		}, erasurereport.BackupsByHand},
	} {
		inWorld(t, func(w *world) {
			w.start()
			w.add("a")
			w.stop()
			c.cause(w)
			w.start()
			w.wantProblem(health.CodeBackupNotDeleted, health.Notice, text)
			if text == "over half of" {
				w.add("b") // the lock needs a new part
			}
			if got := w.erase("a"); got != (erasurereport.Backups{Obstacle: c.want}) {
				w.Errorf("%s: the erasure gets %+v", text, got)
			}
			if text == "no room" {
				w.store.set(nil)
				w.pass(2 * time.Minute) // for the part with the erasure
				w.store.refuse("put", "no room")
			}
			w.pass(keep + keep/4 + time.Minute)
			w.wantProblem(health.CodeBackupNotDeleted, health.Warning, "")
		})
	}
}

func TestLongerLockIsRemembered(t *testing.T) {
	inWorld(t, func(w *world) {
		w.start()
		w.store.edit(func() { w.store.retention = day })
		w.add("a")
		w.start()
		w.store.edit(func() { w.store.retention = 0 })
		w.add("b", "c")
		w.start()
		w.wantProblem(health.CodeBackupNotDeleted, health.Notice, "until 2000-01-02")
	})
}

func TestFullDiskIsReportedAndFreed(t *testing.T) {
	inWorld(t, func(w *world) {
		w.start()
		first := w.list()[0].ID
		w.pass(keep/2 + time.Minute)
		w.store.refuse("put", "the disk is full")
		w.add("a", "b")
		w.wantProblem(health.CodeBackupNotDeleted, health.Notice, "the disk is full")
		if got := w.erase("a"); got.Keep > 0 {
			w.Errorf("the erasure gets %+v", got)
		}
		w.pass(keep / 2)
		if w.has(first) {
			w.Errorf("the old series is still there: %q", w.said)
		}
		w.wantProblem(health.CodeBackupOverdue, health.Warning, "")
	})
}

func TestWritersWithOtherKeysKeepTheirSeries(t *testing.T) {
	inWorld(t, func(w *world) {
		w.newKey()
		w.start()
		defer w.stop()
		w.stop = func() {} // the first writer goes on
		w.pass(time.Second)
		w.newKey()
		w.start()
		w.add("a", "b", "c")
		if all := w.list(); len(all) != 2 {
			w.Errorf("got the series %v", all)
		}
	})
}

func TestMisorderedSeriesIsNoSuccessor(t *testing.T) {
	now := time.Date(2027, 3, 1, 0, 0, 0, 0, time.UTC)
	series := func(base uint64, since time.Time) standing {
		return standing{Series: Series{ID: since.Format(idTime), header: header{Base: Point{Size: base}}, parts: 1, last: index{Since: since}}}
	}
	s := situation{keep: keep, node: now, own: now, current: 2}
	s.series = []standing{series(20, now.Add(-365*day)), series(10, now.Add(-keep/2)), series(30, now)}
	if got := s.fate(0); got.successor != 2 {
		t.Errorf("got %+v", got)
	}
}

func TestWritersClockDecidesNothingAlone(t *testing.T) {
	inWorld(t, func(w *world) {
		w.ownAhead = 365 * day
		w.start()
		first := w.list()[0].ID
		w.pass(keep - time.Second)
		if !w.has(first) {
			w.Fatal("the series was deleted early")
		}
		w.change(func() { w.ownAhead = 0 })
		w.pass(time.Minute)
		if w.has(first) || len(w.problems()) > 0 {
			w.Errorf("got the series %v, and the problems %+v", w.list(), w.problems())
		}
	})
}

func TestNodesClockDecidesNothingAlone(t *testing.T) {
	inWorld(t, func(w *world) {
		w.start()
		first := w.list()[0].ID
		w.pass(keep/2 + time.Minute)
		w.change(func() { w.nodeAhead = 365 * day })
		w.pass(5 * time.Minute)
		w.change(func() { w.nodeAhead = 0 })
		w.pass(keep/2 - 10*time.Minute)
		if !w.has(first) {
			w.Fatal("the series was deleted early")
		}
		misdated := w.files("series-2000123*")
		w.pass(20 * time.Minute)
		w.add("a")
		w.restores("genesis a")
		if len(misdated) != 1 || w.has(first) || len(w.files("series-2000123*")) > 0 || len(w.problems()) > 0 {
			w.Errorf("after %q, got the series %v, and the problems %+v", misdated, w.list(), w.problems())
		}
	})
}

func TestAnotherLedgerWarns(t *testing.T) {
	for _, epoch := range []uint64{0, 1} {
		inWorld(t, func(w *world) {
			w.start()
			w.add("a")
			real := w.list()[0].ID
			w.change(func() {
				w.epoch = epoch
				w.entries = []string{"empty"}
			})
			w.pass(time.Minute)
			w.wantProblem(health.CodeBackupOtherLedger, health.Warning, real+" has 2 entries of another ledger")
			w.pass(2 * keep)
			if _, _, err := ChooseToVerify(w.Context(), w.store, w.list(), time.Time{}); !w.has(real) || epoch > 0 && err == nil {
				w.Errorf("epoch %d: got the series %v, and verification gives %v", epoch, w.list(), err)
			}
		})
	}
}

func TestHiddenSeriesIsReported(t *testing.T) {
	inWorld(t, func(w *world) {
		w.keep = 0
		w.start()
		w.add("a")
		w.stop()
		hidden := w.list()[0].ID
		w.store.hidden = []string{hidden + "/data/0"}
		w.remove("*Z-*")
		w.start()
		w.wantProblem(health.CodeBackupAtRisk, health.Notice, hidden)

		w.stop()
		w.remove("*Z-*")
		w.epoch++
		w.entries = []string{"empty"}
		w.founded = time.Now().UnixNano()
		w.start()
		w.wantProblem(health.CodeBackupOtherLedger, health.Warning, hidden)
	})
}

func TestSeriesOfOldWriterShowsItsLedgerByItsEpoch(t *testing.T) {
	old := Series{header: header{Began: time.Unix(1, 0), Epoch: 20_001}}
	for firstEpoch, want := range map[uint64]bool{20_000: false, 30_000: true} {
		if got := old.otherLedger(old.Chain, &FirstEntry{Epoch: firstEpoch}); got != want {
			t.Errorf("a ledger that began in epoch %d: got %v", firstEpoch, got)
		}
	}
}

func TestRoutineVerificationAfterGoingBack(t *testing.T) {
	inWorld(t, func(w *world) {
		w.start()
		w.add("a", "mistake", "b")
		w.change(func() {
			w.epoch++
			w.entries = w.entries[:2]
		})
		w.add("restored")
		all := w.list()
		s, warnings, err := ChooseToVerify(w.Context(), w.store, all, time.Time{})
		if err != nil || s.ID != all[1].ID || !strings.Contains(strings.Join(warnings, ""), "another history") {
			w.Errorf("got %v, %q and %v", s, warnings, err)
		}
		if w.warns(health.CodeBackupOtherLedger) {
			w.Errorf("a restore counts as another ledger: %+v", w.problems())
		}
	})
}

func TestHarmfulRules(t *testing.T) {
	for _, c := range []struct {
		rule bucket.Rule
		keep time.Duration
		want string
	}{
		{bucket.Rule{Expires: true, Days: 30}, 0, "deletes the beginning of a series after 30 days"},
		{bucket.Rule{Expires: true, Days: 29}, 30 * day, "deletes"},
		{bucket.Rule{Expires: true}, 30 * day, "on a fixed date"},
		{bucket.Rule{Freezes: "GLACIER", Days: 1}, 30 * day, "GLACIER"},
		{bucket.Rule{Expires: true, Days: 30}, 30 * day, ""},
		{bucket.Rule{VersionDays: 1}, 0, ""},
	} {
		if got := harm(c.rule, c.keep); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%+v with --keep %v: got %q", c.rule, c.keep, got)
		}
	}
}

func TestLastRound(t *testing.T) {
	inWorld(t, func(w *world) {
		w.start()
		w.change(func() { w.entries = append(w.entries, "a") })
		w.stop()
		w.restores("genesis a")

		w.start()
		w.pass(time.Second)
		w.change(func() { w.entries = append(w.entries, "b") })
		w.store.refuse("put", "full")
		w.stop()
		w.warned("may lack the entries since 2000-01-01T00:00:00Z: full")
	})
}

// The rounds of an hour include surveys. The series get their many parts as copies.
func TestRequestsDontGrowWithAge(t *testing.T) {
	requests := func(parts uint64) (count int) {
		inWorld(t, func(w *world) {
			w.keep = 0
			w.start()
			w.stop()
			s := w.list()[0]
			for _, kind := range []string{"data", "index"} {
				original := w.files(s.ID + "/" + kind + "/*/*")[0]
				for number := uint64(1); number < parts; number++ {
					path := strings.Replace(original, s.name(kind, 0), s.name(kind, number), 1)
					w.must(os.MkdirAll(filepath.Dir(path), 0o700))
					w.must(os.Link(original, path))
				}
			}
			w.start()
			w.store.edit(func() { w.store.requests = 0 })
			w.add("a", "b")
			w.pass(time.Hour)
			w.store.edit(func() { count = w.store.requests })
			if all := w.list(); len(all) != 1 || all[0].parts != parts+2 {
				w.Errorf("got the series %v", all)
			}
		})
		return count
	}
	if young, old := requests(3), requests(3000); young != old {
		t.Errorf("an hour takes %d requests with 3 parts, and %d with 3,000", young, old)
	}
}
