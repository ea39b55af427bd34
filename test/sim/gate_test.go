package sim

import (
	"flag"
	"testing"
	"time"
)

var gate = flag.Bool("gate", false, "run the seeds of .ci/run")

// A gateRun is a simulation's share of .ci/run.
type gateRun struct {
	simulation
	first, last uint64
	// least says how often the seeds together must reach some situations. Any change to the product may give a seed
	// another history, so each figure is well below the usual sum: a third, or less.
	least map[string]int
}

// These are the gate's busy seeds. TestPlanted checks that they find the bugs that need them.
const (
	firstBusy = 1
	lastBusy  = 12
)

func gateRuns() []gateRun {
	return []gateRun{
		{seededFaults(Config{Length: 5 * time.Second, Pace: time.Second}), 1, 10, nil},
		{lostDisks(), 1, 2, map[string]int{diskLost: 1}},
		{busyCluster(), firstBusy, lastBusy, map[string]int{largeCommand: 8, lineOvertaken: 3, batchRepeated: 8, tailCut: 8, standbyFilled: 24}},
	}
}

// TestGate runs the seeds of .ci/run, and checks that they still reach what they were chosen for.
func TestGate(t *testing.T) {
	if !*gate {
		t.Skip("make sim-gate runs it, with the overlay")
	}
	for _, run := range gateRuns() {
		t.Run(run.target, func(t *testing.T) {
			sum := run.withBug(t, *bug).testApart(t, run.first, run.last)
			if len(sum.failed) > 0 { // a failed seed ends early
				return
			}
			for what, least := range run.least {
				if sum.counts[what] < least {
					t.Errorf("seeds %d to %d count %q %d times, want at least %d.\n"+howToChoose, run.first, run.last, what, sum.counts[what], least, run.target)
				}
			}
		})
	}
}

const howToChoose = `Run "make %s SEEDS=1-30", which prints the sums.
If they have fallen too, the load or the faults no longer suit the product, so change those.
Otherwise, try other ranges of as many seeds, and put the best one in test/sim/gate_test.go.`
