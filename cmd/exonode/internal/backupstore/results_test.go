package backupstore

import (
	"os"
	"testing"
	"time"

	"github.com/exonode/exonode/api/health"
)

// leave stores a result as a verifier without a cluster does. asBucket uses only the store's interface.
func (w *world) leave(failure string, asBucket bool) {
	dir := w.dir
	if asBucket {
		dir = ""
	}
	all := w.list()
	w.must(LeaveResult(w.Context(), w.store, dir, all[len(all)-1].ID, Result{Time: time.Now(), Failure: failure}))
}

func (w *world) wantNoProblem() {
	w.Helper()
	if problems := w.problems(); len(problems) > 0 {
		w.Errorf("the status has %+v", problems)
	}
}

func TestFailedVerificationReplacesTheSeries(t *testing.T) {
	for _, asBucket := range []bool{false, true} {
		for _, harm := range []func(string) error{os.Remove, flipByte} {
			inWorld(t, func(w *world) {
				w.keep = 0
				w.start()
				w.add("a", "b", "c")
				w.must(harm(w.files("*/data/*/*1-*")[0]))
				w.leave("a part is bad", asBucket)
				w.store.refuse("put", "full")
				w.pass(2 * time.Minute)
				w.wantProblem(health.CodeBackupUnrestorable, health.Warning, "000000001-")
				w.store.set(nil)
				w.pass(2 * time.Minute)
				w.restores("genesis a b c")
				w.start()
				w.wantNoProblem()
			})
		}
	}
}

// The writer doesn't take a verifier's word, but the status does.
func TestResultAloneEndsNoSeries(t *testing.T) {
	inWorld(t, func(w *world) {
		w.keep = 0
		w.start()
		w.add("a")
		w.leave("an entry is invalid", false)
		w.add("b", "c")
		w.wantProblem(health.CodeBackupUnrestorable, health.Warning, "an entry is invalid")
		w.leave("", false)
		w.pass(time.Minute)
		w.wantNoProblem()
		if all := w.list(); len(all) != 1 {
			w.Errorf("got the series %v", all)
		}
	})
}

func TestEmptiedLocationIsOneProblem(t *testing.T) {
	for _, period := range []time.Duration{0, keep} {
		for _, restarts := range []bool{false, true} {
			inWorld(t, func(w *world) {
				w.keep = period
				w.start()
				w.add("a", "b")
				first := w.list()[0].ID
				if restarts {
					w.stop()
				}
				w.remove("*Z-*")
				if restarts {
					w.start()
				}
				w.pass(10 * time.Minute)
				w.restores("genesis a b")
				w.wantProblem(health.CodeBackupAtRisk, health.Warning, first)
				if problems := w.problems(); len(problems) != 1 {
					w.Errorf("--keep %v, restart %v: %+v", period, restarts, problems)
				}
			})
		}
	}
}
