package backupstore

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/test/kit/level"
)

func TestFollowsAndResumes(t *testing.T) {
	inWorld(t, func(w *world) {
		w.start()
		w.add("a")
		w.start()
		w.add("b")
		w.pass(5 * time.Minute)
		w.stop()
		w.restores("genesis a b")
		if all := w.list(); len(all) != 1 || all[0].parts != 3 {
			w.Errorf("want one series of three parts, got %+v", all)
		}
		if len(w.reports) != 11 || w.reports[10].Entries != 3 {
			w.Errorf("want a report for each round, also for idle and last ones: %+v", w.reports)
		}
	})
}

// The writer crashes before and after each change of the store, in a story with a renewal and a deletion.
func TestCrashAtEveryStep(t *testing.T) {
	level.RaceNightly(t)
	for step, crashed := 1, true; crashed; step++ {
		inWorld(t, func(w *world) {
			steps := 0
			w.store.set(func(string) error {
				steps++
				if steps >= step {
					return errors.New("crash")
				}
				return nil
			})
			w.start()
			w.add("a")
			w.pass(keep + time.Minute)
			w.stop()
			crashed = steps >= step
			before := w.files("*Z-*")
			w.store.set(nil)
			w.start()
			w.add("b")
			w.restores("genesis a b")
			w.pass(keep + 5*time.Minute)
			w.restores("genesis a b")
			for _, path := range before {
				if _, err := os.Stat(path); err == nil {
					w.Errorf("step %d: %s is still there: %q", step, path, w.said)
				}
			}
		})
	}
}

func TestRefusesAnotherHistory(t *testing.T) {
	inWorld(t, func(w *world) {
		w.start()
		w.add("a")
		w.change(func() { w.entries[1] = "forged" })
		w.add("b")
		w.start()
		w.pass(2 * keep)
		w.warned("another history")
		w.stop()
		if w.avoided == 0 {
			w.Error("the follower never asked for another node")
		}
		w.restores("genesis a")
	})
}

func TestNewEpoch(t *testing.T) {
	inWorld(t, func(w *world) {
		w.start()
		w.add("a")
		w.change(func() { w.epoch++ })
		w.add("recovered")
		w.restores("genesis a recovered")
		w.change(func() {
			w.epoch++
			w.entries = nil
		})
		w.add("an", "empty", "ledger", "grows")
		if _, err := w.restore(time.Time{}); !errors.Is(err, ErrChoice) {
			w.Errorf("a restore guesses between histories: %v", err)
		}
	})
}

func TestNoReportWithoutCheckpoint(t *testing.T) {
	inWorld(t, func(w *world) {
		w.start()
		w.change(func() { w.notFinal = errors.New("no leader") })
		w.add("a")
		w.stop()
		w.restores("genesis a")
		_, warnings, err := Choose(w.Context(), w.store, w.list(), time.Time{})
		if err != nil || len(w.reports) != 1 || !strings.Contains(strings.Join(warnings, ""), "--until 2000-01-01T00:00:00Z") {
			w.Errorf("got the reports %v, the warnings %q and %v", w.reports, warnings, err)
		}
		w.notFinal = nil
		w.start()
		if !w.list()[0].last.Final {
			w.Error("the series hasn't got the late checkpoint")
		}
	})
}

func TestDeletesAfterThePeriod(t *testing.T) {
	inWorld(t, func(w *world) {
		w.start()
		first := w.list()[0].ID
		w.pass(keep - time.Second)
		if !w.has(first) {
			w.Fatal("the series was deleted early")
		}
		w.pass(time.Second)
		if w.has(first) {
			w.Fatalf("the series is still there: %q", w.said)
		}
	})
}

func TestAbsenceLeavesTimeToUndo(t *testing.T) {
	inWorld(t, func(w *world) {
		w.start()
		first := w.list()[0].ID
		w.stop()
		w.pass(3 * keep)
		w.start()
		w.pass(keep/2 - time.Second)
		if !w.has(first) {
			w.Error("the series was deleted soon after the next one began")
		}
	})
}

func TestLateRenewalLeavesTimeToUndo(t *testing.T) {
	inWorld(t, func(w *world) {
		w.start()
		first := w.list()[0].ID
		w.store.refuse("put", "full")
		w.pass(2 * keep)
		w.store.set(nil)
		w.start()
		w.pass(keep/2 - time.Second)
		if !w.has(first) || len(w.list()) != 2 {
			w.Errorf("want the first series and one more, got %v", w.list())
		}
	})
}

func TestEvidenceStays(t *testing.T) {
	for why, change := range map[string]func(*world){
		"restored or recovered": func(w *world) { w.epoch++ },
		"cluster has lost":      func(w *world) { w.lastLoss = 2 },
		"other keys":            func(w *world) { w.newKey() },
		"its end is unknown":    func(w *world) { w.must(flipByte(w.files("*/index/*/*2.json")[0])) },
		"locked":                func(w *world) { w.store.refuse("destroy", "locked") },
	} {
		inWorld(t, func(w *world) {
			w.start()
			w.add("a", "b")
			first := w.list()[0].ID
			w.stop()
			change(w)
			w.start()
			w.pass(2 * keep)
			w.add("c")
			w.stop()
			last := w.reports[len(w.reports)-1]
			if len(w.files(first+"/data/*/*")) < 3 || last.Entries != 4 || !strings.Contains(last.Problem, why) {
				w.Errorf("%s: the files are %q, and the report is %+v", why, w.files(first+"/data/*/*"), last)
			}
		})
	}
}

func TestFaultySuccessorDeletesNothing(t *testing.T) {
	for _, harm := range []func(string) error{os.Remove, flipByte} {
		for _, file := range []string{"ID/data/*/*1-*", "ID/index/*/*1.json", "series-ID.backup"} {
			inWorld(t, func(w *world) {
				w.start()
				w.pass(keep/2 + time.Minute)
				w.add("a", "b")
				all := w.list()
				w.must(harm(w.files(strings.Replace(file, "ID", all[1].ID, 1))[0]))
				w.pass(keep/2 - 3*time.Minute)
				w.warned("a new series will begin: series " + all[1].ID)
				w.add("c", "d")
				w.start() // it forgets the damage
				if !w.has(all[0].ID) {
					w.Errorf("%s: the old series is gone: %q", file, w.said)
				}
				w.restores("genesis a b c d")
			})
		}
	}
}

func TestRefusesToStopEncrypting(t *testing.T) {
	inWorld(t, func(w *world) {
		w.newKey()
		w.start()
		w.keys = Keys{}
		w.start()
		w.warned("ended: series " + w.list()[0].ID + " is encrypted")
		if all := w.list(); len(all) != 1 {
			w.Errorf("got the series %v", all)
		}
	})
}

func TestChangedPartIsRefused(t *testing.T) {
	inWorld(t, func(w *world) {
		w.start()
		w.store.set(func(operation string) error {
			if parts := w.files("*/data/*/*1-*"); operation == "put" && len(parts) > 0 {
				return flipByte(parts[0])
			}
			return nil
		})
		w.add("a")
		w.warned("read the new part back")
		w.restores("genesis")
		w.store.set(nil)
		w.pass(time.Minute)
		w.restores("genesis a")
	})
}

func TestForeignFilesStay(t *testing.T) {
	inWorld(t, func(w *world) {
		w.start()
		first := w.list()[0]
		foreign := []string{"notes.txt", "series-mine.backup", "other/data/file", first.ID + "-copy/data/file", first.headerName() + ".copy"}
		for _, name := range foreign {
			path := filepath.Join(w.dir, name)
			w.must(os.MkdirAll(filepath.Dir(path), 0o700))
			w.must(os.WriteFile(path, nil, 0o600))
		}
		w.pass(2 * keep)
		w.warned("deleted series " + first.ID)
		for _, name := range foreign {
			if len(w.files(name)) == 0 {
				w.Errorf("%s is gone", name)
			}
		}
	})
}

func TestRefusedDeletionBacksOff(t *testing.T) {
	inWorld(t, func(w *world) {
		attempts := 0
		w.store.set(func(operation string) error {
			if operation != "destroy" {
				return nil
			}
			attempts++
			return errors.New("locked")
		})
		w.start()
		first := w.list()[0].ID
		w.pass(2 * keep)
		w.store.set(nil)
		if attempts > 10 || !strings.Contains(w.problem(), "locked") {
			w.Errorf("got %d attempts, and the problem %q", attempts, w.problem())
		}
		w.pass(keep / 4)
		if w.has(first) || w.problem() != "" {
			w.Errorf("got the series %v, and the problem %q", w.list(), w.problem())
		}
	})
}

func TestLateSeriesIsReported(t *testing.T) {
	inWorld(t, func(w *world) {
		w.start()
		w.pass(2*keep + 5*time.Minute)
		w.change(func() {
			for _, r := range w.reports {
				if r.Problem != "" {
					w.Fatalf("a healthy backup reports %q", r.Problem)
				}
			}
		})
		all := w.list()
		w.must(flipByte(w.files(all[1].ID + "/data/*/*")[0]))
		w.pass(keep/2 + keep/4)
		if !strings.Contains(w.problem(), all[0].ID+" stays beyond --keep") {
			w.Errorf("the problem is %q", w.problem())
		}
		w.pass(keep / 4)
		if w.has(all[0].ID) || w.problem() != "" {
			w.Errorf("got the series %v, and the problem %q", w.list(), w.problem())
		}
	})
}
