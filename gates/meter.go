package gates

import (
	"cmp"
	"slices"
	"strings"

	"github.com/exonode/exonode/gates/celexpr"
)

// meter counts the events that reached a gate, per minute, principal and gate. It keeps only what
// the rules in force can read.
//
// Like State, it is a value, so one meter can be read while the next is made. Counting an event
// copies one counter, its shard and the array of shards. Parts that were already copied for an
// Owner are changed in place.
//
// Memory may hold expired counts until they are swept. The encoding and all answers depend only on
// what live returns, so replicas agree whenever each of them was restarted.
type meter struct {
	keep celexpr.Needs
	// now is the minute of the newest event that was counted.
	now int64
	// shards holds the counters of principals. It is nil if there are none.
	shards *shards
	// totals holds the counters of gates. Their principal is "".
	totals *shard
	// last only saves work, and isn't encoded.
	last lastCounter
}

// Owner lets one goroutine count many events without copying. No other goroutine may use the
// intermediate states. To share a state, continue with a new Owner.
type Owner struct{ _ byte } // not empty, so that each has its own address

// The bounds of a meter. Changing one changes what chains fold to. A full shard evicts the counter
// that has been idle for longest.
const (
	meterShards = 64
	shardSize   = 256
)

type shards struct {
	owner *Owner // may change it in place, as for shard and counter; nil means none
	list  [meterShards]*shard
}

// shard is a list of counters, sorted by principal and gate.
type shard struct {
	owner    *Owner
	counters []*counter
}

// counter counts the events of a principal at a gate. The principal is a key of a countScope.
type counter struct {
	owner           *Owner
	principal, gate string
	// minute is the minute of the newest event.
	minute int64
	// total is a running count with an arbitrary start. past has its values after earlier minutes
	// with events, oldest first, and base its value before those.
	total, base uint64
	past        []ended
}

type ended struct {
	minute int64
	total  uint64
}

const minuteNanos = 60_000_000_000

// minuteOf returns the Unix minute of a time, or 0 before 1970.
func minuteOf(nanos int64) int64 { return max(nanos, 0) / minuteNanos }

// SameMinute reports whether rules see no difference between two times.
func SameMinute(a, b int64) bool { return minuteOf(a) == minuteOf(b) }

// Counts reports whether the policy in force counts events. If so, each entry with a verdict
// changes the state.
func (s State) Counts() bool { return s.meter.keep != celexpr.Needs{} }

// needs returns what the policy's rules need from the meter.
func (p *Policy) needs() celexpr.Needs {
	var n celexpr.Needs
	for i := range p.Rules {
		n = n.Max(celexpr.NeedsOf(p.Rules[i].When))
	}
	return n
}

// Remember returns s with the meter of another state, if both have the same policy.
func (s State) Remember(other State) State {
	if s.policyHash == other.policyHash {
		s.meter = other.meter
	}
	return s
}

func (m *meter) count(owner *Owner, scope countScope, minute int64) {
	if m.shards == nil || owner == nil || m.shards.owner != owner {
		own := &shards{owner: owner}
		if m.shards != nil {
			own.list = m.shards.list
		}
		m.shards = own
	}
	if minute > m.now { // an entry's time is after its predecessor's
		m.sweep(int(minute % meterShards))
		m.now = minute
	}
	m.totals = m.add(owner, m.totals, "", scope.gate)
	m.addToShard(owner, scope.own, scope.gate)
	if scope.all != "" {
		m.addToShard(owner, scope.all, scope.gate)
	}
}

// addToShard counts an event in the shard of its counter. owner must own m.shards.
func (m *meter) addToShard(owner *Owner, principal, gate string) {
	at := m.last.shardOf(principal, gate)
	m.shards.list[at] = m.add(owner, m.shards.list[at], principal, gate)
}

// add counts an event in a shard. It copies the shard first unless owner owns it.
func (m *meter) add(owner *Owner, s *shard, principal, gate string) *shard {
	if s == nil || owner == nil || s.owner != owner {
		s = &shard{owner, slices.Clone(s.all())}
	}
	i, found := findCounter(s.counters, principal, gate)
	if !found {
		if principal != "" && len(s.counters) >= shardSize {
			s.counters = m.room(s.counters)
			i, _ = findCounter(s.counters, principal, gate)
		}
		// The strings may be parts of a large request.
		s.counters = slices.Insert(s.counters, i, &counter{owner: owner, principal: strings.Clone(principal), gate: strings.Clone(gate), minute: m.now})
	}
	c := s.counters[i]
	if owner == nil || c.owner != owner {
		own := *c
		own.owner = owner
		s.counters[i] = &own
		c = &own
	}
	if c.minute < m.now {
		// This happens once per minute. Clone, since another state may share the spare capacity.
		c.past = append(slices.Clone(c.past), ended{c.minute, c.total})
		c.minute = m.now
		c.trim(m.now - int64(m.keep.Window))
	}
	c.total++
	return s
}

// all returns the counters of a shard, which may be nil.
func (s *shard) all() []*counter {
	if s == nil {
		return nil
	}
	return s.counters
}

// trim drops the counts up to and including a minute.
func (c *counter) trim(minute int64) {
	if n, _ := slices.BinarySearchFunc(c.past, minute+1, endedAt); n > 0 {
		c.base = c.past[n-1].total
		c.past = slices.Clone(c.past[n:])
	}
}

// since returns how many events there were after a minute.
func (c *counter) since(minute int64) uint64 {
	if c.minute <= minute {
		return 0
	}
	n, _ := slices.BinarySearchFunc(c.past, minute+1, endedAt)
	if n == 0 {
		return c.total - c.base
	}
	return c.total - c.past[n-1].total
}

func endedAt(m ended, minute int64) int { return cmp.Compare(m.minute, minute) }

// live returns a counter without the counts that have expired at m.now, or nil if nothing is left.
func (m *meter) live(c *counter) *counter {
	oldest := m.now - int64(m.keep.Window)
	if c.since(oldest) == 0 {
		if !m.keep.First || c.principal == "" {
			return nil
		}
		if len(c.past) == 0 && c.total == c.base {
			return c
		}
		return &counter{principal: c.principal, gate: c.gate, minute: c.minute}
	}
	if len(c.past) == 0 || c.past[0].minute > oldest {
		return c
	}
	trimmed := *c
	trimmed.trim(oldest)
	return &trimmed
}

func (m *meter) alive(list []*counter) []*counter {
	var alive []*counter
	for _, c := range list {
		c = m.live(c)
		if c != nil {
			alive = append(alive, c)
		}
	}
	return alive
}

// room makes room for a counter in a full list, which it changes in place.
func (m *meter) room(list []*counter) []*counter {
	if !m.keep.First { // otherwise, none expires
		list = slices.DeleteFunc(list, func(c *counter) bool { return c.since(m.now-int64(m.keep.Window)) == 0 })
	}
	if len(list) < shardSize {
		return list
	}
	oldest := 0
	for i, c := range list {
		if c.minute < list[oldest].minute {
			oldest = i
		}
	}
	return slices.Delete(list, oldest, oldest+1)
}

// sweep frees the expired counters of one shard. Each minute sweeps the next shard.
func (m *meter) sweep(at int) {
	if alive := m.alive(m.shard(at)); len(alive) > 0 {
		m.shards.list[at] = &shard{counters: alive}
	} else {
		m.shards.list[at] = nil
	}
}

// keeping returns a meter for the needs of another policy. It can't restore counts that the
// previous policy didn't need.
func (m meter) keeping(keep celexpr.Needs) meter {
	if keep == m.keep {
		return m
	}
	next := meter{keep: keep, now: m.now, shards: new(shards)}
	next.totals = &shard{counters: next.alive(m.alive(m.totals.all()))}
	empty := len(next.totals.counters) == 0
	for at := range next.shards.list {
		if list := next.alive(m.alive(m.shard(at))); len(list) > 0 {
			next.shards.list[at] = &shard{counters: list}
			empty = false
		}
	}
	if empty {
		return meter{keep: keep}
	}
	return next
}

// find returns the counter of a principal at a gate, or nil. Principal "" stands for all.
func (m *meter) find(principal, gate string) *counter {
	list := m.totals.all()
	if principal != "" {
		list = m.shard(m.last.shardOf(principal, gate))
	}
	if i, found := findCounter(list, principal, gate); found {
		return m.live(list[i])
	}
	return nil
}

func (m *meter) shard(at int) []*counter {
	if m.shards == nil {
		return nil
	}
	return m.shards.list[at].all()
}

// rate returns the number of events in a window that ends with the given minute.
func (m *meter) rate(principal, gate string, minute, window int64) uint64 {
	if c := m.find(principal, gate); c != nil {
		return c.since(max(minute, m.now) - window)
	}
	return 0
}

// shardOf spreads counters by FNV-1a.
func shardOf(principal, gate string) int {
	h := uint64(14695981039346656037)
	for _, text := range [...]string{principal, "\x00", gate} {
		for i := range len(text) {
			h = (h ^ uint64(text[i])) * 1099511628211
		}
	}
	return int(h >> 32 % meterShards)
}

func findCounter(list []*counter, principal, gate string) (int, bool) {
	if len(list) == 1 && list[0].principal == principal && list[0].gate == gate { // the usual shard
		return 0, true
	}
	return slices.BinarySearchFunc(list, gate, func(c *counter, gate string) int {
		return cmp.Or(strings.Compare(c.principal, principal), strings.Compare(c.gate, gate))
	})
}
