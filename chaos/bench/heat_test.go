package bench

import (
	"math"
	"testing"
	"testing/synctest"
	"time"
)

// steadyRound returns a round of one second, whose deferred work takes some more.
func steadyRound(events uint64, nodeCPU, deferred time.Duration) round {
	return round{Row: Row{PerSecond: float64(events)}, events: events, nodeCPU: nodeCPU, took: time.Second + deferred}
}

// TestHeatCountsRareWork checks that processor time and the sustained rate include work that only one round causes,
// unlike the median rate.
func TestHeatCountsRareWork(t *testing.T) {
	usual := steadyRound(100, time.Millisecond, 0)
	h := newHeat(Cell{}, [][]round{{usual, usual, steadyRound(50, 3*time.Millisecond, 2*time.Second)}})
	if r := h.Results[0]; r.PerSecond != 100 || r.NodeCPU != 20 || r.Sustained != 50 {
		t.Errorf("%v events/s at %v µs, and %v sustained; want 100 at 20, and 50", r.PerSecond, r.NodeCPU, r.Sustained)
	}
}

func TestPairedRatio(t *testing.T) {
	rounds := func(rates ...uint64) (list []round) {
		for _, rate := range rates {
			list = append(list, steadyRound(rate, 0, 0))
		}
		return list
	}
	// The ratios are 1, 2 and 4, so the mean and the standard deviation of their logarithms are both log 2.
	got := pairedRatio(rounds(10, 40, 120), rounds(10, 20, 30), round.rate)
	factor := math.Pow(2, 4.30/math.Sqrt(3))
	if math.Abs(got.Mean-2)+math.Abs(got.Low-2/factor)+math.Abs(got.High-2*factor) > 1e-9 {
		t.Errorf("got %+v, want 2 within a factor of %v", got, factor)
	}
	if got := pairedRatio(rounds(10), rounds(20), round.rate); got != (Estimate{}) {
		t.Errorf("one pair gives %+v", got)
	}
}

// TestIdleSince has a cluster rest between two pieces of work, as compression does.
func TestIdleSince(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const ms = time.Millisecond
		start := time.Now()
		cpu := func() time.Duration {
			passed := time.Since(start)
			return min(passed, 200*ms) + min(max(passed-500*ms, 0), 400*ms)
		}
		idle, err := new(bench).idleSince(t.Context(), "the cluster", cpu)
		if err != nil || idle.Sub(start) != 900*ms {
			t.Errorf("idle after %v, %v; want 900ms", idle.Sub(start), err)
		}
	})
}
