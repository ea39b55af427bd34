package gates

import "slices"

// Ahead identifies the entries that were stamped by a clock that ran ahead. It comes from the
// recovery that sets the time back.
type Ahead struct {
	// From is the first of these entries. They include all later ones up to the recovery.
	From uint64
	// By is how far the time goes back, in nanoseconds. It is 0 if the time doesn't go back.
	By int64
}

// Back returns the state after the time has gone back to now. Deadlines that these entries set move
// back by the same amount, so their periods stay as long as they were. Periods that have ended in
// the meantime don't resume. The rules' counts restart from zero.
func (s State) Back(a Ahead, now int64) State {
	if a.By == 0 {
		return s
	}
	stamp := func(t *int64) { // sets back the time of an entry
		if *t > now {
			*t -= a.By
		}
	}
	deadline := func(t *int64, sequence uint64) { // sets back a deadline that an entry set; 0 means none
		if sequence >= a.From && *t != 0 {
			*t = max(*t-a.By, 1)
		}
	}
	d := &s.docket
	p := &s.people
	stamp(&d.covered)
	stamp(&d.mark.time)
	d.requests = cloneAll(d.requests)
	d.permits = cloneAll(d.permits)
	d.reviews = cloneAll(d.reviews)
	for _, r := range d.requests {
		stamp(&r.Opened)
		stamp(&r.Since)
		deadline(&r.Expires, r.Sequence)
	}
	for _, o := range d.permits {
		deadline(&o.Expires, o.Sequence)
	}
	for _, r := range d.reviews {
		deadline(&r.Deadline, r.Sequence)
	}
	p.tokens = slices.Clone(p.tokens)
	p.suspensions = slices.Clone(p.suspensions)
	for i := range p.tokens {
		deadline(&p.tokens[i].Expires, p.tokens[i].Sequence)
	}
	for i := range p.suspensions {
		deadline(&p.suspensions[i].Until, p.suspensions[i].Sequence)
	}
	s.meter = s.meter.reset(minuteOf(now))
	return s
}

// cloneAll copies a list and the elements that it points to.
func cloneAll[E any](list []*E) []*E {
	list = slices.Clone(list)
	for i, e := range list {
		c := *e
		list[i] = &c
	}
	return list
}

// reset returns a meter whose counts restart from zero at the given minute. It still records which
// principals have used which gates, if the rules need that.
func (m meter) reset(minute int64) meter {
	next := meter{keep: m.keep, now: minute, shards: new(shards)}
	empty := true
	for at := range next.shards.list {
		var known []*counter
		for _, c := range m.alive(m.shard(at)) {
			if m.keep.First {
				known = append(known, &counter{principal: c.principal, gate: c.gate, minute: min(c.minute, minute)})
			}
		}
		if len(known) > 0 {
			next.shards.list[at] = &shard{counters: known}
			empty = false
		}
	}
	if empty {
		return meter{keep: m.keep}
	}
	return next
}
