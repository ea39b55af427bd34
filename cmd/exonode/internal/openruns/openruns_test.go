package openruns_test

import (
	"os"
	"testing"

	"github.com/exonode/exonode/cmd/exonode/internal/openruns"
)

func TestOnlyInterruptedRunsAreClaimed(t *testing.T) {
	dir := openruns.Dir(t.TempDir())
	want := func(count int) func([]*openruns.Claim, error) []*openruns.Claim {
		return func(claims []*openruns.Claim, err error) []*openruns.Claim {
			t.Helper()
			if err != nil || len(claims) != count {
				t.Fatalf("got %d runs and %v, want %d", len(claims), err, count)
			}
			return claims
		}
	}
	run := openruns.Run{Command: "c1", Input: "i1", Name: "R1", Source: "s"}
	alive, err := dir.Begin(t.Context(), run)
	if err != nil {
		t.Fatal(err)
	}
	want(0)(dir.OfCommand("c1"))
	alive.Release()
	want(0)(dir.OfCommand("c2"))
	want(0)(dir.Named("R2"))
	want(1)(dir.Named("R1"))[0].Release()
	repeat := want(1)(dir.OfCommand("c1"))[0]
	if repeat.Run != run {
		t.Errorf("got %+v, want %+v", repeat.Run, run)
	}
	want(0)(dir.OfCommand("c1"))
	if err := repeat.Forget(); err != nil {
		t.Fatal(err)
	}
	if left, err := os.ReadDir(string(dir)); err != nil || len(left) > 0 {
		t.Errorf("a finished run has left %v, %v", left, err)
	}
}
