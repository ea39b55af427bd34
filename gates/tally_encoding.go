package gates

import (
	"cmp"
	"errors"
	"math"
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/internal/records/codec"
)

// empty reports whether the tally has no live counter.
func (t *tally) empty() bool {
	live := func(k *counter) bool { return t.live(k) != nil }
	for i := range tallyShards {
		if slices.ContainsFunc(t.shard(i), live) {
			return false
		}
	}
	return !slices.ContainsFunc(t.totals.all(), live)
}

// code codes the minute of the newest event, the counters of gates, and the counters of each
// shard. It leaves out events before the longest window, so decoding needs the policy first.
func (t *tally) code(c *codec.Coder) {
	codec.Bounded(c, &t.now, math.MaxInt64/minuteNanos)
	totals := t.alive(t.totals.all())
	codec.Sorted(c, &totals, codec.Unlimited, compareCounters, codec.Pointer(t.codeCounter))
	c.Check(func() error {
		t.totals = &shard{counters: totals}
		t.shards = new(shards)
		return nil
	})
	for i := range tallyShards {
		list := t.alive(t.shard(i))
		codec.Sorted(c, &list, shardSize, compareCounters, codec.Pointer(func(k *counter, c *codec.Coder) {
			c.Text(&k.principal)
			t.codeCounter(k, c)
			c.Require(k.principal != "" && shardOf(k.principal, k.gate) == i, "a counter is in the wrong shard")
		}))
		c.Check(func() error {
			if len(list) > 0 {
				t.shards.list[i] = &shard{counters: list}
			}
			return nil
		})
	}
}

func compareCounters(a, b *counter) int {
	return cmp.Or(cmp.Compare(a.principal, b.principal), cmp.Compare(a.gate, b.gate))
}

// codeCounter codes a counter without its principal. Its age is the number of minutes from its
// newest event to the tally's newest event.
func (t *tally) codeCounter(k *counter, c *codec.Coder) {
	c.Text(&k.gate)
	c.Require(len(k.gate) <= catalog.MaxKindName, "the name of a gate is too long")
	age := t.now - k.minute
	minutes := k.minutes()
	codec.Bounded(c, &age, t.now)
	codec.List(c, &minutes, int(t.keep.Window), func(m *busyMinute, c *codec.Coder) {
		c.Int(&m.gap)
		c.Uint63(&m.events)
	})
	c.Check(func() error { return k.restore(t.now-age, minutes) })
}

// busyMinute is a minute with events, as it is encoded.
type busyMinute struct {
	gap    int64 // minutes to the next newer one, or to the counter's newest event
	events uint64
}

// minutes returns the minutes with events, newest first.
func (k *counter) minutes() []busyMinute {
	var minutes []busyMinute
	all := slices.Concat([]ended{{total: k.base}}, k.past, []ended{{k.minute, k.total}})
	for i, newer := len(all)-1, k.minute; i > 0; i-- {
		if events := all[i].total - all[i-1].total; events != 0 {
			minutes = append(minutes, busyMinute{newer - all[i].minute, events})
			newer = all[i].minute
		}
	}
	return minutes
}

// restore is the inverse of minutes. newest is the minute of the counter's newest event.
func (k *counter) restore(newest int64, minutes []busyMinute) error {
	k.minute = newest
	at := newest
	for i, m := range minutes {
		if m.gap > at || m.gap == 0 && i > 0 {
			return errors.New("the minutes of a counter are not in order")
		}
		at -= m.gap
	}
	for _, m := range slices.Backward(minutes) {
		k.total += m.events
		if at < newest {
			k.past = append(k.past, ended{at, k.total})
		}
		at += m.gap
	}
	return nil
}
