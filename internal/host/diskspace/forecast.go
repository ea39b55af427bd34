package diskspace

import "time"

// urgent is the time within which a Trend's estimate counts. A few hours say nothing about months.
const urgent = 14 * day

// Forecast says when a disk will be full. It isn't safe for concurrent use.
//
// The ledger's History gives the long view. A Trend of the free space notices a sudden load, and other programs.
type Forecast struct {
	History History
	trend   Trend
	// free is the free space, and expected what it will be once the plain entries are compressed.
	free, expected uint64
}

// Observe records the free bytes of the disk, and the ledger's size at that time.
func (f *Forecast) Observe(free uint64, ledger Sample) {
	f.free = free
	f.expected = free + f.History.Reclaimable(ledger)
	f.trend.Add(ledger.At, f.expected)
}

// TimeLeft returns the time until the disk is full. ok is false if that isn't known yet, or is beyond ten years.
func (f *Forecast) TimeLeft() (left time.Duration, ok bool) {
	if perDay, _ := f.History.Growth(); perDay > 0 && float64(f.free)/perDay <= float64(horizon/day) {
		left = time.Duration(float64(f.free) / perDay * float64(day))
		ok = true
	}
	soon, shrinks := f.trend.TimeLeft()
	soon = time.Duration(float64(soon) * float64(f.free) / float64(max(f.expected, 1)))
	if shrinks && soon < urgent && (!ok || soon < left) {
		return soon, true
	}
	return left, ok
}
