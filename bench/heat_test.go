package bench

import "testing"

// TestHeatCountsRareWork checks that processor time includes work that only one round causes, unlike the median rate.
func TestHeatCountsRareWork(t *testing.T) {
	h := newHeat(Cell{}, [][]Result{{{PerSecond: 100, NodeCPU: 10}, {PerSecond: 100, NodeCPU: 10}, {PerSecond: 50, NodeCPU: 60}}})
	if r := h.Results[0]; r.PerSecond != 100 || r.NodeCPU != 20 {
		t.Errorf("%v events/s at %v µs, want 100 at 20", r.PerSecond, r.NodeCPU)
	}
}
