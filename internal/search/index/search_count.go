package ledger

import (
	"errors"
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/search/seek"
)

// countAll gives a section's candidates to the query's counter, if it has one and all are certain. If only some are, it returns
// the times of the section's entries instead, since the counter must wait until the others have been read.
func (in *sectionSearch) countAll() (times []int64, counted bool, err error) {
	counter := in.query.Counter
	if counter == nil {
		return nil, false, nil
	}
	certain := in.left
	certain.intersect(&in.matching)
	certain.intersect(&in.admitted)
	if certain.empty() {
		return nil, false, nil
	}
	allCertain := certain == in.left
	clock := columnTime
	if in.query.EventClock {
		clock = columnEventTime
	}
	if sum := in.section.summary; allCertain && sum != nil {
		if countByPeriods(counter, sum.clock(clock), certain.size()) {
			return nil, true, nil
		}
	}
	times, err = in.section.times(clock, &in.timeBuffers)
	if err != nil || !allCertain {
		return times, false, err
	}
	for place := range certain.all() {
		counter.Add(times[place], 1)
	}
	return nil, true, nil
}

// countByPeriods counts n entries of a section, if the periods of its summary say in which of the counter's intervals they are.
func countByPeriods(counter seek.Counter, periods []period, n int) (counted bool) {
	for len(periods) > 1 && periods[len(periods)-1].Count == 0 {
		periods = periods[:len(periods)-1]
	}
	first := periods[0].First
	last := periods[len(periods)-1].Last
	if counter.Together(first, last) {
		counter.Add(first, uint64(n))
		return true
	}
	spansIntervals := func(p period) bool { return !counter.Together(p.First, p.Last) }
	if n < sectionSize || slices.ContainsFunc(periods, spansIntervals) {
		return false
	}
	for _, p := range periods {
		counter.Add(p.First, uint64(p.Count))
	}
	return true
}

// countWaiting gives the next candidates to the counter, up to the first one that must be read.
func (s *search) countWaiting() {
	for len(s.waiting) > 0 && s.isCounted(s.waiting[0]) {
		s.query.Counter.Add(s.waiting[0].time, 1)
		s.waiting = s.waiting[1:]
	}
}

// isCounted reports whether a candidate is for the counter.
func (s *search) isCounted(c candidate) bool { return s.query.Counter != nil && c.certain() }

// total is a counter with one interval.
type total uint64

func (*total) Together(_, _ int64) bool { return true }
func (t *total) Add(_ int64, n uint64)  { *t += total(n) }

// CountEvents counts the entries below to that match a filter, and aren't in workspace system. It counts from the newest
// entry back: after an error, n covers the entries from rest on. The end of the reader's context is such an error.
func (r Reader) CountEvents(f chain.Filter, to uint64) (n, rest uint64, err error) {
	var sum total
	isEvent := func(t *seek.Topic) bool { return t.Entry.Workspace != catalog.SystemWorkspace }
	q := seek.Query{Filter: f, To: to, Reverse: true, Admits: seek.Only(isEvent), AdmitsEvents: true, Counter: &sum}
	rest = to
	for rec, err := range r.Search(r.ctx, q) { // it yields only the entries that the index can't count
		if interrupted, ok := errors.AsType[*Interrupted](err); ok {
			return uint64(sum), interrupted.Next, err
		}
		if err != nil {
			return n, rest, err
		}
		h, err := decodeHeader(rec.Sequence, rec.Header)
		if err != nil {
			return n, rest, err
		}
		if h.Workspace != catalog.SystemWorkspace {
			sum++
		}
		n = uint64(sum)
		rest = rec.Sequence
	}
	return uint64(sum), 0, nil
}
