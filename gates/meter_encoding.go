package gates

import (
	"cmp"
	"errors"
	"math"
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/internal/statecodec"
)

// empty reports whether the meter has no live counter.
func (m *meter) empty() bool {
	live := func(k *counter) bool { return m.live(k) != nil }
	for i := range meterShards {
		if slices.ContainsFunc(m.shard(i), live) {
			return false
		}
	}
	return !slices.ContainsFunc(m.totals.all(), live)
}

// code codes the minute of the newest event, the counters of gates, and the counters of each
// shard. It leaves out events before the longest window, so decoding needs the policy first.
func (m *meter) code(c *statecodec.Coder) {
	statecodec.Bounded(c, &m.now, math.MaxInt64/minuteNanos)
	totals := m.alive(m.totals.all())
	statecodec.Sorted(c, &totals, statecodec.Unlimited, compareCounters, statecodec.Pointer(m.codeCounter))
	c.Check(func() error {
		m.totals = &shard{counters: totals}
		m.shards = new(shards)
		return nil
	})
	for i := range meterShards {
		list := m.alive(m.shard(i))
		statecodec.Sorted(c, &list, shardSize, compareCounters, statecodec.Pointer(func(k *counter, c *statecodec.Coder) {
			c.Text(&k.principal)
			m.codeCounter(k, c)
			c.Require(k.principal != "" && shardOf(k.principal, k.gate) == i, "a counter is in the wrong shard")
		}))
		c.Check(func() error {
			if len(list) > 0 {
				m.shards.list[i] = &shard{counters: list}
			}
			return nil
		})
	}
}

func compareCounters(a, b *counter) int {
	return cmp.Or(cmp.Compare(a.principal, b.principal), cmp.Compare(a.gate, b.gate))
}

// codeCounter codes a counter without its principal. Its age is the number of minutes from its
// newest event to the meter's newest event.
func (m *meter) codeCounter(k *counter, c *statecodec.Coder) {
	c.Text(&k.gate)
	c.Require(len(k.gate) <= catalog.MaxKindName, "the name of a gate is too long")
	age := m.now - k.minute
	minutes := k.minutes()
	statecodec.Bounded(c, &age, m.now)
	statecodec.List(c, &minutes, int(m.keep.Window), func(busy *busyMinute, c *statecodec.Coder) {
		c.Int(&busy.gap)
		c.Uint63(&busy.events)
	})
	c.Check(func() error { return k.restore(m.now-age, minutes) })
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
	for i, busy := range minutes {
		if busy.gap > at || busy.gap == 0 && i > 0 {
			return errors.New("the minutes of a counter are not in order")
		}
		at -= busy.gap
	}
	for _, busy := range slices.Backward(minutes) {
		k.total += busy.events
		if at < newest {
			k.past = append(k.past, ended{at, k.total})
		}
		at += busy.gap
	}
	return nil
}
