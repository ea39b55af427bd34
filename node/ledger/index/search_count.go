package index

import (
	"slices"

	"github.com/exonode/exonode/node/ledger/seek"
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
	if in.breakdown, err = in.readBreakdown(); err != nil {
		return nil, false, err
	}
	allCertain := certain == in.left
	clock := columnTime
	if in.query.EventClock {
		clock = columnEventTime
	}
	if sum := in.section.summary; allCertain && sum != nil {
		if countByPeriods(counter, sum.clock(clock), certain.size()) {
			in.breakdown.addAll(&certain)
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
	in.breakdown.addAll(&certain)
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
	if n < SectionSize || slices.ContainsFunc(periods, spansIntervals) {
		return false
	}
	for _, p := range periods {
		counter.Add(p.First, uint64(p.Count))
	}
	return true
}

// countWaiting gives the next candidates to the counter, up to the first one that must be read.
func (s *Search) countWaiting() {
	for len(s.waiting) > 0 && s.isCounted(s.waiting[0]) {
		s.query.Counter.Add(s.waiting[0].time, 1)
		s.breakdown.add(int(s.waiting[0].seq & placeMask))
		s.waiting = s.waiting[1:]
	}
}

// isCounted reports whether a candidate is for the counter.
func (s *Search) isCounted(c candidate) bool { return s.query.Counter != nil && c.certain() }

// breakdown counts a section's entries by kind and workspace. Its zero value counts nothing.
type breakdown struct {
	counter           seek.NameCounter
	kinds, workspaces *names
}

// readBreakdown must run before the section is counted: after an error, another search may count the section again.
func (in *sectionSearch) readBreakdown() (breakdown, error) {
	counter := in.query.Names
	if counter == nil || !counter.Wanted() {
		return breakdown{}, nil
	}
	kinds, err := in.section.names(columnKind)
	if err != nil {
		return breakdown{}, err
	}
	workspaces, err := in.section.names(columnWorkspace)
	if err != nil {
		return breakdown{}, err
	}
	return breakdown{counter, kinds, workspaces}, nil
}

func (b breakdown) add(place int) {
	if b.counter != nil {
		b.counter.AddKind(b.kinds.value(place), 1)
		b.counter.AddWorkspace(b.workspaces.value(place), 1)
	}
}

func (b breakdown) addAll(entries *places) {
	if b.counter != nil {
		b.kinds.count(entries, b.counter.AddKind)
		b.workspaces.count(entries, b.counter.AddWorkspace)
	}
}

// count calls add once for each value that some entries have. The row's other values may be hidden from the caller.
func (n *names) count(entries *places, add func(value []byte, n uint64)) {
	if len(n.values) == 1 {
		add(n.values[0], uint64(entries.size()))
		return
	}
	var counts [SectionSize]uint16
	for place := range entries.all() {
		counts[n.number(place)]++
	}
	for i, value := range n.values {
		if counts[i] > 0 {
			add(value, uint64(counts[i]))
		}
	}
}
