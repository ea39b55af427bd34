package handover

import (
	"slices"
	"sync"
	"time"
)

// Meter keeps the durations of the latest syncs. The zero value is empty. It is safe for concurrent use.
type Meter struct {
	mu     sync.Mutex // guards the fields below
	latest [32]sample
	next   int
}

type sample struct {
	ended time.Time
	took  time.Duration
}

// Observe records a sync.
func (m *Meter) Observe(ended time.Time, took time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.latest[m.next] = sample{ended, max(took, 1)} // a coarse clock measures zero
	m.next = (m.next + 1) % len(m.latest)
}

// Median returns the median of the latest syncs that ended after a time, or 0 if there are none.
func (m *Meter) Median(after time.Time) time.Duration {
	m.mu.Lock()
	latest := m.latest
	m.mu.Unlock()
	var took []time.Duration
	for _, s := range latest {
		if s.ended.After(after) {
			took = append(took, s.took)
		}
	}
	if len(took) == 0 {
		return 0
	}
	slices.Sort(took)
	return took[len(took)/2]
}
