package sim

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/test/planted"
)

// In a binary with a planted bug, the bug's checkers fail within a few seeds. The watch bugs are
// in the server, which the simulation doesn't call.
func TestPlanted(t *testing.T) {
	bug := os.Getenv("EXONODE_PLANTED")
	if bug == "" {
		t.Skip("no bug is planted: `make sim-planted` plants them")
	}
	defer func(began time.Time) { t.Logf("in %v", time.Since(began).Round(time.Millisecond)) }(time.Now())
	if planted.Bugs[bug].Forks {
		findLoss(t, bug)
		return
	}
	want := planted.Bugs[bug].Checkers
	if want == nil {
		t.Fatalf("no bug is named %q", bug)
	}
	var found []string
	// Nothing crashes: a node that starts again finds some of the bugs itself, and
	// stays down.
	network := []string{"partition", "pair", "oneway", "isolate-leader", "delay", "flap", "transfer"}
	for seed := uint64(1); seed <= 10; seed++ {
		o := Run(t, Config{Seed: seed, Dir: t.TempDir(), Length: 30 * time.Second, Pace: time.Second, Think: 200 * time.Millisecond, Kinds: network})
		if o.Verdicts == nil {
			for _, p := range o.Problems {
				t.Logf("seed %d, before anything was checked: %.200s", seed, p)
			}
		}
		for _, v := range o.Verdicts {
			if !v.OK && !slices.Contains(found, v.Name) {
				found = append(found, v.Name)
				t.Logf("seed %d: %s: %.200s", seed, v.Name, v.Evidence[0])
			}
		}
		if !slices.ContainsFunc(want, func(name string) bool { return !slices.Contains(found, name) }) {
			t.Logf("planted: %s is found by %s after %d seeds", bug, strings.Join(found, ", "), seed)
			return
		}
	}
	t.Errorf("planted: %s: %s failed with ten seeds, want %s", bug, found, want)
}

// findLoss tells the story of the only copy until a disk lacks what its node has cosigned, or the keeper's log is overwritten.
func findLoss(t *testing.T, bug string) {
	isOverwritten := func(problem string) bool { return strings.Contains(problem, logOverwritten) }
	for seed := uint64(1); seed <= 20; seed++ {
		o := keepOnlyCopy(newStory(seed), t, 3)
		if len(o.Losses) > 0 {
			t.Logf("planted: %s is found by the check of all disks after %d seeds: %s", bug, seed, o.Losses[0])
			return
		}
		if i := slices.IndexFunc(o.Problems, isOverwritten); i >= 0 {
			t.Logf("planted: %s is found by the check of the log after %d seeds: %s", bug, seed, o.Problems[i])
			return
		}
	}
	t.Errorf("planted: %s: twenty seeds show no loss", bug)
}
