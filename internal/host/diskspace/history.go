package diskspace

import (
	"slices"
	"time"
)

const (
	day = 24 * time.Hour
	// growthDays is the longest time over which growth is averaged. It includes a weekend.
	growthDays = 7
	// maxSamples covers growthDays for each hour of the last day.
	maxSamples = (growthDays+1)*24 + 1
	// maxCredit limits what Reclaimable returns. More plain entries than that mean that compression lags.
	maxCredit = 512 << 20
)

// Sample is the size of a ledger at one time.
type Sample struct {
	At time.Time `json:"at"`
	// PlainEntries take PlainBytes until they are compressed. OtherBytes is the rest of the ledger.
	PlainEntries uint64 `json:"plain_entries"`
	PlainBytes   uint64 `json:"plain_bytes"`
	OtherBytes   uint64 `json:"other_bytes"`
}

// History has hourly samples of a ledger's size. A node keeps it in a file, as JSON. The zero value is ready for use.
//
// A ledger grows quickly until a segment is compressed, and then shrinks. So History counts plain entries with the
// size that they will have.
type History struct {
	// PerEntry is the size of a compressed entry, or 0 while plain entries stay as they are. It applies to all
	// samples, so a change doesn't look like growth.
	PerEntry float64  `json:"per_entry"`
	Samples  []Sample `json:"samples"`
}

// Add keeps a sample if the last one is an hour old, and reports whether it did.
func (h *History) Add(s Sample) bool {
	h.Samples = slices.DeleteFunc(h.Samples, func(old Sample) bool { return old.At.After(s.At) }) // the clock was ahead
	n := len(h.Samples)
	if n > 0 && s.At.Sub(h.Samples[n-1].At) < time.Hour {
		return false
	}
	h.Samples = append(h.Samples[max(n+1-maxSamples, 0):], s)
	return true
}

// saving returns how much compression will free.
func (h *History) saving(s Sample) float64 {
	if h.PerEntry <= 0 {
		return 0
	}
	return max(float64(s.PlainBytes)-h.PerEntry*float64(s.PlainEntries), 0)
}

// Reclaimable returns the space that compression will soon free.
func (h *History) Reclaimable(s Sample) uint64 { return uint64(min(h.saving(s), maxCredit)) }

func (h *History) settled(s Sample) float64 { return float64(s.PlainBytes+s.OtherBytes) - h.saving(s) }

// Growth returns the average growth in bytes per day, and over how many days. days is 0 if the samples cover less than
// a day.
//
// It compares each sample of the last day with one that is whole days older, so office hours and daily sweeps cancel out.
func (h *History) Growth() (perDay float64, days int) {
	if len(h.Samples) == 0 {
		return 0, 0
	}
	last := h.Samples[len(h.Samples)-1].At
	span := min(last.Sub(h.Samples[0].At).Truncate(day), growthDays*day)
	var bytes float64
	var elapsed time.Duration
	pairs := 0
	for _, s := range h.Samples {
		if span == 0 || last.Sub(s.At) >= day {
			continue
		}
		// After the node was down, the earlier sample is older than span.
		later := slices.IndexFunc(h.Samples, func(old Sample) bool { return s.At.Sub(old.At) < span })
		if later > 0 {
			old := h.Samples[later-1]
			bytes += h.settled(s) - h.settled(old)
			elapsed += s.At.Sub(old.At)
			pairs++
		}
	}
	if pairs == 0 {
		return 0, 0
	}
	return bytes / (float64(elapsed) / float64(day)), int(elapsed / time.Duration(pairs) / day)
}
