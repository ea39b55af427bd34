package check

import (
	"fmt"
	"math"
	"time"

	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/internal/text/plural"
)

// This is a complete check of an append-only log.
//
// A history is linearizable if each operation can be assigned a moment between its call and its
// return, so that the results are those of a log on which the operations happened one by one. The
// final chain shows the order of the entries. So only the moment x[q] of each entry q is open, with
// x[0] <= x[1] <= and so on. The clients' results limit these moments:
//
//   - An append of entry q that was called at c and acknowledged at r: c <= x[q] <= r.
//   - A result at time r that shows entry q (a head of size q+1, an entry, a successful
//     lookup, an acknowledgement of a duplicate): x[q] <= r.
//   - A linearizable read called at c whose result doesn't show entry q (a head of size q,
//     a missing entry, an unsuccessful lookup): c <= x[q].
//
// These limits are sufficient. A read that saw exactly q+1 entries needs a moment in [c, r] that is
// not before x[q] and not after x[q+1]. Since x[q] <= x[q+1], it exists exactly if x[q] <= r and c
// <= x[q+1]. So the history is linearizable if and only if there are ordered moments x within all
// limits. They exist if and only if no entry's latest moment is before the earliest moment of
// itself or of a preceding entry, which takes one pass to check.
//
// Session reads, stale reads and watches may return an old state. What they don't show limits
// nothing, but what they show was there.
//
// Intervals include their ends: two operations that touch are concurrent.

// bound is the latest time by which an entry was there, or the earliest time at which it wasn't
// there yet. op is the operation that showed this; if it is none, a delivery did.
type bound struct {
	at           time.Duration
	op, delivery int32
}

// bounds contains the bounds of each entry.
type bounds struct {
	earliest, latest []bound
}

func newBounds(n uint64) bounds {
	b := bounds{make([]bound, n), make([]bound, n)}
	for q := range b.earliest {
		b.earliest[q] = bound{math.MinInt64, none, none}
		b.latest[q] = bound{math.MaxInt64, none, none}
	}
	return b
}

// absentAt records that an entry wasn't there before a time.
func (b bounds) absentAt(q uint64, t time.Duration, op int) {
	if q < uint64(len(b.earliest)) && t > b.earliest[q].at {
		b.earliest[q] = bound{t, int32(op), none}
	}
}

// thereBy records that an entry was there by a time.
func (b bounds) thereBy(q uint64, by bound) {
	if q < uint64(len(b.latest)) && by.at < b.latest[q].at {
		b.latest[q] = by
	}
}

// conflict is a pair of bounds that no order of the operations satisfies. Entry later was there by
// the time early, but entry earlier, which precedes it or is the same, came after that.
type conflict struct {
	earlier, later uint64
	late, early    bound
}

// conflicts calls found for contradictory bounds, once for each entry that came too late.
func (b bounds) conflicts(found func(conflict)) {
	late := bound{at: math.MinInt64}
	earlier := uint64(0)
	told := false
	for q := range b.latest {
		if b.earliest[q].at > late.at {
			late = b.earliest[q]
			earlier = uint64(q)
			told = false
		}
		if early := b.latest[q]; late.at > early.at && !told {
			told = true
			found(conflict{earlier, uint64(q), late, early})
		}
	}
}

// appends computes the bounds that follow from the clients' appends.
func (r *run) appends() bounds {
	b := newBounds(r.size())
	for i := range r.events {
		e := &r.events[i]
		if e.first == absent {
			continue
		}
		if e.tried != none {
			b.absentAt(e.first, r.h.Ops[e.tried].Call, int(e.tried))
		}
		if e.acked != none {
			b.thereBy(e.first, bound{r.h.Ops[e.acked].Return, e.acked, none})
		}
	}
	return b
}

// realTimeOrder checks the order of appends. An event's append starts with the first attempt that
// may have had an effect, and ends with the first acknowledgement.
func (r *run) realTimeOrder() history.Verdict {
	f := find(RealTimeOrder, "An event that was acknowledged before another one was sent precedes it in the chain.")
	for i := range r.events {
		if r.events[i].acked != none {
			f.Checked++
		}
	}
	r.appends().conflicts(func(c conflict) {
		f.wrong("entry %d, %s, was sent after entry %d, %s, was acknowledged", c.earlier, tell(&r.h.Ops[c.late.op]), c.later, tell(&r.h.Ops[c.early.op]))
	})
	return f.verdict()
}

// linearizable checks linearizable reads against everything that clients saw. It also returns the
// first conflict.
func (r *run) linearizable() (history.Verdict, *conflict) {
	f := find(Linearizable, "Linearizable reads see everything that was acknowledged or seen before them, and nothing that was not sent yet.")
	b := r.appends()
	counts := make(map[history.Kind]int)
	for i := range r.h.Ops {
		op := &r.h.Ops[i]
		if n := shows(op); n > 0 {
			if op.Kind != history.Append {
				r.shown(&f, i, n)
			}
			b.thereBy(n-1, bound{op.Return, int32(i), none})
		}
		if op.Consistency != history.Linearizable || op.Kind == history.Append || op.Kind == history.Member || !answered(op) {
			continue
		}
		f.Checked++
		counts[op.Kind]++
		if n := r.hides(i); n != absent {
			b.absentAt(n, op.Call, i)
		}
	}
	for i := range r.h.Deliveries {
		d := &r.h.Deliveries[i]
		b.thereBy(d.Sequence, bound{d.At, none, int32(i)})
	}
	var first *conflict
	b.conflicts(func(c conflict) {
		if first == nil {
			first = &c
		}
		f.wrong("entry %d was not there before %s, according to %s; but entry %d was there by %s, according to %s",
			c.earlier, at(c.late.at), r.source(c.late), c.later, at(c.early.at), r.source(c.early))
	})
	f.note("%s, %s, %s read", plural.Of(counts[history.Head], "head"), plural.Of(counts[history.Lookup], "lookup"), plural.Of(counts[history.Get], "entry"))
	return f.verdict(), first
}

// shown checks that a read at any consistency level doesn't show more entries than the final chain
// has, or another event than the requested one.
func (r *run) shown(f *collector, i int, n uint64) {
	op := &r.h.Ops[i]
	if n > r.size() {
		f.wrong("%s; the final chain has %d entries", tell(op), r.size())
		return
	}
	if op.Kind != history.Lookup {
		return
	}
	// For a denied or pending event, a lookup returns the entry that says so.
	if e := &r.f.Entries[n-1]; e.Key != op.Key && !e.StandsIn() {
		f.wrong("%s; that is %s", tell(op), name(e.Key))
	}
}

func (r *run) source(b bound) string {
	if b.op != none {
		return tell(&r.h.Ops[b.op])
	}
	d := &r.h.Deliveries[b.delivery]
	return fmt.Sprintf("watch %d (entry %d delivered at %s)", d.Watch, d.Sequence, at(d.At))
}
