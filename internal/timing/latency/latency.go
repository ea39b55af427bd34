// Package latency keeps the 99th percentile of a duration for the last few minutes, in constant memory.
package latency

import (
	"math"
	"sync"
	"time"
)

// The window consists of Slots intervals of length Step, which start at multiples of Step in Unix time.
const (
	Step  = 5 * time.Second
	Slots = 60
)

// Each bucket ends 10% above the previous one, from 0.1 ms to about three minutes.
const (
	smallest = 100 * time.Microsecond
	growth   = 1.1
	buckets  = 152
)

// Window counts durations. The zero value is empty. It is safe for concurrent use.
type Window struct {
	mu    sync.Mutex
	slots [Slots + 1]slot // one more, which is being filled
}

type slot struct {
	number int64
	total  uint32
	counts [buckets]uint32
}

// Slot returns the number of the interval that contains t.
func Slot(t time.Time) int64 { return t.UnixNano() / int64(Step) }

// Observe counts a duration that ended at now.
func (w *Window) Observe(now time.Time, took time.Duration) {
	bucket := min(int(math.Ceil(math.Log(float64(max(took, smallest))/float64(smallest))/math.Log(growth))), buckets-1)
	number := Slot(now)
	w.mu.Lock()
	defer w.mu.Unlock()
	s := &w.slots[uint64(number)%uint64(len(w.slots))]
	if s.number != number {
		*s = slot{number: number}
	}
	s.counts[bucket]++
	s.total++
}

// P99 returns the 99th percentile of each interval with observations, by its number. It is at most 10% too high.
func (w *Window) P99() map[int64]time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	out := make(map[int64]time.Duration)
	for i := range w.slots {
		s := &w.slots[i]
		for bucket, above := buckets-1, uint32(0); s.total > 0; bucket-- {
			above += s.counts[bucket]
			if above > s.total/100 {
				out[s.number] = time.Duration(float64(smallest) * math.Pow(growth, float64(bucket)))
				break
			}
		}
	}
	return out
}
