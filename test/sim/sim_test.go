//race:nightly

// Half of a handshake's time is ML-KEM's, which has nothing to show here.

//go:debug tlsmlkem=0
package sim

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"
)

var (
	length  = flag.Duration("length", 0, "how long each seed has faults, in the bubble's time (default 2m)")
	pace    = flag.Duration("pace", 0, "mean time between two faults (default 2s)")
	think   = flag.Duration("think", 0, "mean time between two operations of a client (default 500ms)")
	kindsOf = flag.String("faults", "", "kinds of faults, separated by commas (default all)")
	before  = flag.Bool("before", false, "run the known traps without our fixes as well, and want the harm")
	show    = flag.Bool("timeline", false, "print the timeline of the tests that -run selects, which must be only one")
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // clusters make much garbage, and keep little
	flag.Parse()
	if *show {
		recordTimeline(os.Stdout)
	}
	m.Run()
}

// TestSeeds simulates a few seeds for a short while. .ci/nightly simulates a thousand.
func TestSeeds(t *testing.T) {
	seededFaults(Config{Length: long(20*time.Second, 8*time.Second), Pace: time.Second}).testUsual(t)
}

// TestSim simulates the seeds that -seeds names.
func TestSim(t *testing.T) {
	if *seeds == "" {
		t.Skip("no -seeds")
	}
	cfg := flagConfig()
	for _, k := range cfg.Kinds {
		if !slices.Contains(Kinds(), k) {
			t.Fatalf("fault %q is none of %s", k, strings.Join(Kinds(), ", "))
		}
	}
	seededFaults(cfg).withBug(t, *bug).test(t)
}

func flagConfig() Config {
	cfg := Config{Length: *length, Pace: *pace, Think: *think, Bug: Bug(*bug)}
	if *kindsOf != "" {
		cfg.Kinds = strings.Split(*kindsOf, ",")
	}
	return cfg
}

// seededFaults simulates five nodes with faults of all kinds, which the seed draws.
func seededFaults(cfg Config) simulation {
	cfg = cfg.withDefaults()
	s := simulation{target: "sim", usual: 4}
	s.settings = []string{fmt.Sprint("length=", cfg.Length), fmt.Sprint("pace=", cfg.Pace), fmt.Sprint("think=", cfg.Think)}
	if cfg.Kinds != nil {
		s.settings = append(s.settings, "faults="+strings.Join(cfg.Kinds, ","))
	}
	s.run = func(t *testing.T, seed uint64) seedResult {
		cfg := cfg
		cfg.Seed = seed
		cfg.Dir = t.TempDir()
		return Run(t, cfg).result()
	}
	return s
}

// result returns an outcome's problems and all its figures.
func (o *Outcome) result() seedResult {
	counts := map[string]int{
		"faults": o.Faults, "elections": o.Elections, "events": o.Events, "operations": o.Operations,
		"appends acknowledged": o.Acknowledged, "seconds in clusters' time": int(o.Virtual.Round(time.Second).Seconds()),
	}
	maps.Copy(counts, o.Passed)
	return seedResult{Problems: o.Problems, Failed: o.failedChecks(), Counts: counts}
}

// These name the checks that a fork destroys nothing, and that the chain doesn't fork without an excuse.
const (
	checkKept = "kept"
	checkFork = "no-fork"
)

// failedChecks returns the names of the lab's checkers that failed, checkKept and checkFork.
func (o *Outcome) failedChecks() (names []string) {
	for _, v := range o.Verdicts {
		if !v.OK {
			names = append(names, v.Name)
		}
	}
	isOverwritten := func(problem string) bool { return strings.Contains(problem, logOverwritten) }
	if len(o.Losses) > 0 || slices.ContainsFunc(o.Problems, isOverwritten) {
		names = append(names, checkKept)
	}
	if len(o.Problems) > 0 && strings.HasPrefix(o.Problems[0], unexpectedFork) {
		names = append(names, checkFork)
	}
	return names
}
