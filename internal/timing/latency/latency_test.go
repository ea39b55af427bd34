//level:full

package latency

import (
	"testing"
	"time"
)

func TestWindow(t *testing.T) {
	var w Window
	first := time.Unix(1_800_000_000, 0)
	for i := range 1000 {
		w.Observe(first, time.Duration(i+1)*time.Millisecond)
	}
	w.Observe(first.Add(Step), time.Hour)
	w.Observe(first.Add(2*Step), 0)
	got := w.P99()
	if p := got[Slot(first)]; p < 990*time.Millisecond || p > 1089*time.Millisecond {
		t.Errorf("the 99th percentile of 1 to 1,000 ms is %v", p)
	}
	if len(got) != 3 || got[Slot(first)+1] < 2*time.Minute || got[Slot(first)+2] != smallest {
		t.Errorf("extreme durations: %v", got)
	}

	later := first.Add((Slots + 1) * Step)
	w.Observe(later, time.Millisecond)
	if got := w.P99(); got[Slot(first)] != 0 || got[Slot(later)] > 2*time.Millisecond {
		t.Errorf("an old interval shows in a new one: %v", got)
	}
}
