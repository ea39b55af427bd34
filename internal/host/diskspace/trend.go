// Package diskspace estimates when a disk will be full, and puts that into words. It reads no clock
// and no disk: the node supplies the samples.
package diskspace

import (
	"slices"
	"time"
)

const (
	// periods is the number of complete periods that a window holds. It needs minPeriods for an estimate.
	periods    = 25
	minPeriods = 8
	// outliers is the number of largest losses that a window ignores. They stand for events that
	// don't repeat, such as a node's start or a large file that someone copies.
	outliers = 3
	// horizon is the longest time that TimeLeft reports.
	horizon = 10 * 365 * 24 * time.Hour
)

// Trend follows the free space of a disk. The zero value is ready for use. It isn't safe for concurrent use.
//
// Free space doesn't fall evenly: Raft's log takes it in segments, and compactions return it. So a
// Trend compares only the highest value of each period. A window of minutes notices a sudden load,
// and a window of hours notices slow or daily growth.
type Trend struct {
	free           uint64
	minutes, hours window
}

// Add records the free bytes at a time. Times must not decrease.
func (t *Trend) Add(at time.Time, free uint64) {
	t.free = free
	t.minutes.add(at, free, time.Minute)
	t.hours.add(at, free, time.Hour)
}

// TimeLeft returns the time until the disk is full, at the higher of the two windows' rates. ok is
// false if there are too few samples, or if free space is hardly shrinking.
func (t *Trend) TimeLeft() (left time.Duration, ok bool) {
	rate := max(t.minutes.rate(), t.hours.rate())
	if rate <= 0 || float64(t.free)/rate > horizon.Seconds() {
		return 0, false
	}
	return time.Duration(float64(t.free) / rate * float64(time.Second)), true
}

// window holds the recent periods, oldest first. The last one is incomplete.
type window []period

// period is the highest free space from its start until the next period.
type period struct {
	start time.Time
	free  uint64
}

func (w *window) add(at time.Time, free uint64, length time.Duration) {
	if n := len(*w); n > 0 && at.Sub((*w)[n-1].start) < length {
		(*w)[n-1].free = max((*w)[n-1].free, free)
		return
	}
	if len(*w) > periods {
		*w = slices.Delete(*w, 0, 1)
	}
	*w = append(*w, period{at, free})
}

// rate returns the bytes lost per second, or 0 if the window is too short.
func (w window) rate() float64 {
	if len(w) <= minPeriods {
		return 0
	}
	complete := w[:len(w)-1]
	losses := make([]float64, len(complete)-1)
	for i := range losses {
		losses[i] = float64(complete[i].free) - float64(complete[i+1].free)
	}
	slices.Sort(losses)
	usual := losses[:len(losses)-outliers]
	sum := 0.0
	for _, loss := range usual {
		sum += loss
	}
	length := complete[len(losses)].start.Sub(complete[0].start).Seconds() / float64(len(losses))
	return sum / float64(len(usual)) / length
}
