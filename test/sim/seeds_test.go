package sim

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/exonode/exonode/test/kit/replay"
)

// This file runs the seeds of a simulation, and adds up their results.

var seeds = flag.String("seeds", "", "seeds to simulate, each in a process of its own: first-last, or one")

// A simulation turns each seed into a history, and checks it.
type simulation struct {
	// target is the make target that runs it. settings are its flags, as NAME=VALUE. Make has them in capitals.
	target   string
	settings []string
	// usual is the number of seeds that run without -seeds. The short form runs one. Those runs don't replay, so it
	// is 0 if TestGate runs some seeds instead.
	usual uint64
	// A run of at least enough seeds must reach each of the wanted situations.
	wanted []string
	enough uint64
	run    func(t *testing.T, seed uint64) seedResult
}

// seedResult is what one seed planned, found and reached.
type seedResult struct {
	Plan     string
	Problems []string
	// Failed has the names of the checks that failed, if they have names.
	Failed []string
	// Counts has the situations that the seed reached, and other figures to add up.
	Counts map[string]int
	// timeline is the file in which the seed's timeline was kept, or "".
	timeline string
}

// once counts each situation once.
func once[Situation ~string, V any](reached map[Situation]V) map[string]int {
	counts := make(map[string]int)
	for what := range reached {
		counts[string(what)] = 1
	}
	return counts
}

// seedRange returns the seeds that -seeds names.
func seedRange() (first, last uint64, given bool) {
	n, _ := fmt.Sscanf(*seeds, "%d-%d", &first, &last)
	if n == 1 {
		last = first
	}
	return first, last, n > 0
}

// test runs the seeds that -seeds names, and prints what they reached. Without that flag, it runs the usual seeds.
func (s simulation) test(t *testing.T) {
	first, last, given := seedRange()
	if !given {
		s.testUsual(t)
		return
	}
	if first > last {
		t.Fatalf("-seeds=%s names no seed", *seeds)
	}
	sum := s.testApart(t, first, last)
	for _, what := range s.wanted {
		if sum.counts[what] == 0 && sum.seeds >= s.enough {
			t.Errorf("no seed has reached this: %s", what)
		}
	}
}

// testApart runs each seed in a process of its own, and prints what they reached.
func (s simulation) testApart(t *testing.T, first, last uint64) *totals {
	if *repeats > 1 && !replay.Built {
		t.Fatal("only a build with the overlay of test/kit/replay can compare runs")
	}
	sum := &totals{seeds: last - first + 1, began: time.Now(), counts: make(map[string]int)}
	eachSeed(t, first, last, func(t *testing.T, seed uint64) {
		result := s.runApart(t, seed, *repeats, first == last)
		s.report(t, seed, result)
		sum.add(seed, result)
	})
	sum.print()
	return sum
}

// testUsual runs a few seeds in this process.
func (s simulation) testUsual(t *testing.T) {
	if s.usual == 0 {
		t.Skipf("make sim-gate and make %s run it", s.target)
	}
	last := s.usual
	if testing.Short() {
		last = 1
	}
	eachSeed(t, 1, last, func(t *testing.T, seed uint64) {
		defer watchSeed(seed).Stop()
		s.report(t, seed, s.run(t, seed))
	})
}

// eachSeed calls f in parallel subtests, and waits for them.
func eachSeed(t *testing.T, first, last uint64, f func(*testing.T, uint64)) {
	t.Run("seeds", func(t *testing.T) {
		for seed := first; seed <= last; seed++ {
			t.Run(fmt.Sprint(seed), func(t *testing.T) {
				t.Parallel()
				f(t, seed)
			})
		}
	})
}

// report fails the test if the seed has problems, and says how to repeat them.
func (s simulation) report(t *testing.T, seed uint64, result seedResult) {
	if len(result.Problems) == 0 {
		if result.timeline != "" {
			fmt.Println("The timeline is in", result.timeline)
		}
		return
	}
	lines := slices.Clone(result.Problems)
	if result.Plan != "" {
		lines = append(lines, "The plan was "+result.Plan)
	}
	if result.timeline != "" {
		lines = append(lines, "The timeline is in "+result.timeline)
	}
	if replay.Built {
		lines = append(lines, "Repeat it with: "+s.command(seed))
	} else {
		lines = append(lines, "This build doesn't replay. For the same faults, but another history, run: "+s.command(seed))
	}
	t.Error(strings.Join(lines, "\n"))
}

// command returns the command that runs a seed, and writes its timeline.
func (s simulation) command(seed uint64) string {
	words := []string{"make", s.target, fmt.Sprint("SEEDS=", seed)}
	for _, setting := range s.settings {
		name, value, _ := strings.Cut(setting, "=")
		words = append(words, strings.ToUpper(name)+"="+value)
	}
	return strings.Join(words, " ")
}

// totals adds up the results of seeds. It is safe for concurrent use.
type totals struct {
	seeds uint64
	began time.Time

	mu     sync.Mutex // guards the fields below
	done   uint64
	failed []uint64
	counts map[string]int
}

// progressEvery is the number of seeds between two lines that say how far a run has come.
const progressEvery = 100

func (s *totals) add(seed uint64, result seedResult) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.done++
	if len(result.Problems) > 0 {
		s.failed = append(s.failed, seed)
	}
	for what, count := range result.Counts {
		s.counts[what] += count
	}
	if s.done%progressEvery == 0 && s.done < s.seeds {
		s.printProgress()
	}
}

// printProgress needs s.mu.
func (s *totals) printProgress() {
	slices.Sort(s.failed)
	fmt.Printf("%d of %d seeds in %v; %d failed %v\n", s.done, s.seeds, time.Since(s.began).Round(time.Second), len(s.failed), s.failed)
}

func (s *totals) print() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, what := range slices.Sorted(maps.Keys(s.counts)) {
		fmt.Printf("%8d  %s\n", s.counts[what], what)
	}
	s.printProgress()
}
