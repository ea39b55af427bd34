package sim

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/test/kit/level"
	"github.com/exonode/exonode/test/kit/replay"
	"github.com/exonode/exonode/test/planted"
)

// These tests plant bugs, to show that the checks find them.

var (
	bug  = flag.String("bug", "", "bug to plant; those of test/planted need its overlay")
	bugs = flag.String("bugs", "", "bugs that TestPlanted must find, separated by spaces")
)

// ownBugs are planted in the simulation's disks and clients, and need no overlay.
var ownBugs = []Bug{UnsyncedLog, StaleReads, LostSession, NewIDs}

// withBug returns the simulation with a planted bug, unless name is "".
func (s simulation) withBug(t *testing.T, name string) simulation {
	if name == "" {
		return s
	}
	_, inNode := planted.Bugs[name]
	if !inNode && !slices.Contains(ownBugs, Bug(name)) {
		t.Fatalf("no bug is named %q", name)
	}
	s.settings = append(slices.Clone(s.settings), "bug="+name)
	return s
}

func (s simulation) plantedBug() string {
	for _, setting := range s.settings {
		if name, ok := strings.CutPrefix(setting, "bug="); ok {
			return name
		}
	}
	return ""
}

// searching is the configuration in which ten seeds find each bug.
var searching = Config{Length: 30 * time.Second, Pace: time.Second, Think: 200 * time.Millisecond}

// TestBugs plants one of the simulation's own bugs at a time, which some seed soon finds.
func TestBugs(t *testing.T) {
	level.RaceNever(t)
	if testing.Short() {
		t.Skip("make test-full runs it; TestMutationsAreCaught in chaos/check covers the checkers")
	}
	for _, bug := range ownBugs {
		t.Run(string(bug), func(t *testing.T) {
			t.Parallel()
			cfg := searching
			cfg.Bug = bug
			for seed := uint64(1); seed <= 10; seed++ {
				if problems := seededFaults(cfg).run(t, seed).Problems; len(problems) > 0 {
					t.Logf("seed %d: %.300s", seed, problems[0])
					return
				}
			}
			t.Error("not found with ten seeds")
		})
	}
}

// TestPlanted checks that each bug's checks fail within a few seeds, and that the first failure repeats in ten runs of ten.
// The watch bugs are in the server, which the simulation doesn't call.
func TestPlanted(t *testing.T) {
	if *bugs == "" {
		t.Skip("no bug is planted: `make sim-planted` plants them")
	}
	for name := range strings.FieldsSeq(*bugs) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			search := searchFor(t, name)
			seed, failed := search.find(t)
			fmt.Printf("%s fails the checks %v: %s\n", name, failed, search.command(seed))
			if !replay.Built {
				return
			}
			result := search.runApart(t, seed, 10, false)
			if len(result.Problems) == 0 || slices.Contains(result.Failed, checkReplay) {
				t.Errorf("the failure doesn't repeat: %s", strings.Join(result.Problems, "\n"))
			}
		})
	}
}

// bugSearch says where a bug must show.
type bugSearch struct {
	simulation
	seeds []uint64
	// checks must all fail in some seed. If there are none, any problem will do.
	checks []string
}

func searchFor(t *testing.T, name string) bugSearch {
	tenSeeds := []uint64{1, 2, 3, 4, 5, 6, 7, 8, 9, 10}
	bug, inNode := planted.Bugs[name]
	switch {
	case !inNode:
		return bugSearch{seededFaults(searching).withBug(t, name), tenSeeds, nil}
	case bug.Busy:
		return bugSearch{busyCluster().withBug(t, name), busySeeds(), nil}
	case bug.Forks:
		return bugSearch{copiesOfClusters().withBug(t, name), seedsOfOnlyCopy(20), []string{checkKept}}
	}
	// Nothing crashes: a node that starts again finds some of the bugs itself, and stays down.
	cfg := searching
	cfg.Kinds = []string{"partition", "pair", "oneway", "isolate-leader", "delay", "flap", "transfer"}
	return bugSearch{seededFaults(cfg).withBug(t, name), tenSeeds, bug.Checkers}
}

// busySeeds returns the busy seeds of the gate.
func busySeeds() (seeds []uint64) {
	for seed := uint64(firstBusy); seed <= lastBusy; seed++ {
		seeds = append(seeds, seed)
	}
	return seeds
}

// find runs seeds until all wanted checks have failed. It returns the last seed, and the checks that failed in it.
func (s bugSearch) find(t *testing.T) (seed uint64, failed []string) {
	missing := slices.Clone(s.checks)
	for _, seed := range s.seeds {
		result := s.runProcess(t, seed).result
		if slices.Contains(result.Failed, checkProcess) { // a crash of the simulation has found nothing
			t.Fatalf("seed %d: %s", seed, result.Problems[0])
		}
		missing = slices.DeleteFunc(missing, func(name string) bool { return slices.Contains(result.Failed, name) })
		if len(result.Problems) > 0 && len(missing) == 0 {
			return seed, result.Failed
		}
	}
	t.Fatalf("%d seeds didn't find it; these checks never failed: %v", len(s.seeds), missing)
	return 0, nil
}
