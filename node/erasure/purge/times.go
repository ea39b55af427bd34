package purge

import (
	"cmp"
	"slices"
	"time"
)

// maxPurgeTimes limits the purges whose times a node remembers. An older redaction gets the oldest of these times, by
// which it was done too.
const maxPurgeTimes = 20_000

// purgeTimes lists the purges that covered a redaction, oldest first. An erasure's result has its time from here, so
// that later erasures and sweeps don't change it. It is immutable.
type purgeTimes []purgeTime

// purgeTime says when the redactions up to a sequence were done.
type purgeTime struct {
	Sequence uint64    `json:"sequence"`
	At       time.Time `json:"at"`
	// Repeats is the size of the chain with which the node had started, if it had no record of earlier purges. It may have
	// carried out the redactions among those entries before.
	Repeats uint64 `json:"repeats,omitempty"`
}

// with returns the list with a newer purge.
func (t purgeTimes) with(newer purgeTime) purgeTimes {
	if len(t) >= maxPurgeTimes {
		t = t[1:]
	}
	return append(slices.Clip(t), newer)
}

// of returns the time of the first purge that covered a redaction, or the zero time. If vague is set, the redaction may
// have been done long before.
func (t purgeTimes) of(redaction uint64) (at time.Time, vague bool) {
	i, _ := slices.BinarySearchFunc(t, redaction, func(p purgeTime, seq uint64) int { return cmp.Compare(p.Sequence, seq) })
	if i == len(t) {
		return time.Time{}, false
	}
	overflowed := i == 0 && len(t) >= maxPurgeTimes
	return t[i].At, overflowed || redaction < t[i].Repeats
}
