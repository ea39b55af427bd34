package index

import (
	"slices"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/seek"
)

// fewEntries is a number of entries whose headers are read faster than the newest section is indexed.
const fewEntries = 16

var allPlaces = placesOf(span{0, SectionSize})

// sectionSearch narrows a part of one section down to its candidates. Each method named narrow removes the entries that fail
// one test. The cheapest tests come first.
type sectionSearch struct {
	*Search
	section section
	part    span
	// untested has the filter's conditions that no posting list has covered.
	untested chain.Filter
	// left has the candidates. Those in matching are known to match the filter, and those in admitted to be admitted.
	left, matching, admitted places
}

// examine returns the candidates in a part of a section, in the search's order. If the counter can count them all, it does so
// instead. tookTime is false if the summary or the cursors have ruled out the whole part.
func (s *Search) examine(part span) (found []candidate, tookTime bool, err error) {
	sum := s.stored.of(part.from / SectionSize)
	if !s.mayHave(part, sum) {
		return nil, false, nil
	}
	if sum != nil {
		if possible, err := s.mayHaveNames(part); err != nil || !possible {
			return nil, false, err
		}
	}
	in := sectionSearch{
		Search:   s,
		section:  section{reader: s.reader, first: part.from &^ placeMask, summary: sum},
		part:     part,
		untested: s.query.Filter,
		left:     placesOf(part),
		matching: allPlaces,
		admitted: allPlaces,
	}
	if err := in.narrowByCursors(); err != nil || in.left.empty() {
		return nil, false, err
	}
	if sum == nil {
		err = in.narrowMissing()
	} else {
		err = in.narrowByColumns()
	}
	if err != nil {
		return nil, true, err
	}
	found, err = in.candidates()
	return found, true, err
}

// mayHave reports whether a part of a section needs a closer look. It reads nothing. sum is nil if the section is missing.
func (s *Search) mayHave(part span, sum *summary) bool {
	if s.postings != nil && !s.postings.mayHave(part) {
		return false
	}
	if sum == nil {
		return true
	}
	for _, hashes := range s.hashes {
		if hashes.erasable == nil && !hashes.mayHave(part) {
			return false
		}
	}
	return s.inPeriod(sum, columnTime) != seek.No && s.inPeriod(sum, columnEventTime) != seek.No
}

// timeLimits is a filter's period. It includes from, and excludes to unless that is 0.
type timeLimits struct{ from, to int64 }

func (l timeLimits) unlimited() bool { return l == timeLimits{} }

func (l timeLimits) endsAfter(t int64) bool { return l.to == 0 || t < l.to }

func (l timeLimits) contains(t int64) bool { return l.from <= t && l.endsAfter(t) }

// limits returns the filter's period for columnTime or columnEventTime.
func (s *Search) limits(c column) timeLimits {
	f := &s.query.Filter
	if c == columnTime {
		return timeLimits{f.TimeFrom, f.TimeTo}
	}
	return timeLimits{f.EventTimeFrom, f.EventTimeTo}
}

// inPeriod says whether a section's times are in the filter's period: all, none, or perhaps some.
func (s *Search) inPeriod(sum *summary, c column) seek.Answer {
	limits := s.limits(c)
	if limits.unlimited() {
		return seek.Yes
	}
	all := true
	some := false
	for _, p := range sum.clock(c) {
		if p.Count == 0 {
			continue
		}
		if !limits.contains(p.First) || !limits.contains(p.Last) {
			all = false
		}
		if limits.from <= p.Last && limits.endsAfter(p.First) {
			some = true
		}
	}
	switch {
	case all:
		return seek.Yes
	case some:
		return seek.Unsure
	}
	return seek.No
}

// narrowByCursors keeps the entries that have each of the search's hashes, and are in one of its posting lists.
func (in *sectionSearch) narrowByCursors() error {
	most := SectionSize
	if in.section.summary != nil {
		for _, hashes := range in.hashes {
			if err := in.narrowByHash(hashes); err != nil || in.left.empty() {
				return err
			}
		}
		most = cursorFill / 2 // for a common value, its column is faster
	}
	if in.postings == nil {
		return nil
	}
	done, err := in.reader.intersect(&in.left, in.postings.cursors, in.part, most)
	if done {
		in.untested = in.postings.untested
	}
	return err
}

// narrowByColumns tests the rest of the query against the section's columns.
func (in *sectionSearch) narrowByColumns() error {
	if !indexCovers(&in.untested) {
		in.matching = places{}
	}
	if err := in.narrowByNames(); err != nil || in.left.empty() {
		return err
	}
	if err := in.narrowByTimes(); err != nil || in.left.empty() {
		return err
	}
	if err := in.narrowByID(); err != nil || in.left.empty() {
		return err
	}
	return in.narrowByTopics()
}

// indexCovers reports whether the index can test each condition of a filter. Otherwise, a search reads the header of each
// candidate. So a new field of chain.Filter works without a column, only more slowly.
func indexCovers(f *chain.Filter) bool {
	return *f == chain.Filter{
		Workspace: f.Workspace, Kind: f.Kind, Source: f.Source, Principal: f.Principal, Verdict: f.Verdict,
		TimeFrom: f.TimeFrom, TimeTo: f.TimeTo, EventTimeFrom: f.EventTimeFrom, EventTimeTo: f.EventTimeTo,
		Subject: f.Subject, Actor: f.Actor, Cause: f.Cause, HasCause: f.HasCause, IDPrefix: f.IDPrefix,
	}
}

func (in *sectionSearch) narrowByNames() error {
	f := &in.untested
	wanted := [...]string{
		columnWorkspace: f.Workspace,
		columnKind:      f.Kind,
		columnSource:    f.Source,
		columnPrincipal: f.Principal,
		columnVerdict:   "",
	}
	if f.Verdict != 0 {
		wanted[columnVerdict] = string([]byte{byte(f.Verdict)})
	}
	for c, want := range wanted {
		if want == "" || in.left.empty() {
			continue
		}
		values, err := in.section.names(column(c))
		if err != nil {
			return err
		}
		fits := func(value []byte) bool {
			if column(c) == columnKind {
				return f.MatchKind(string(value))
			}
			return string(value) == want
		}
		fitting := values.having(fits, in.section.entries())
		in.left.intersect(&fitting)
	}
	return nil
}

func (in *sectionSearch) narrowByTimes() error {
	for _, c := range [...]column{columnTime, columnEventTime} {
		limits := in.limits(c)
		if limits.unlimited() {
			continue
		}
		if sum := in.section.summary; sum != nil && in.inPeriod(sum, c) == seek.Yes {
			continue
		}
		times, err := in.section.times(c, &in.timeBuffers)
		if err != nil {
			return err
		}
		in.left.keep(func(place int) bool { return limits.contains(times[place]) })
	}
	return nil
}

// narrowByID tests the prefix of IDs. The column has only the beginning of each ID, so it leaves some entries open.
func (in *sectionSearch) narrowByID() error {
	prefix := in.untested.IDPrefix
	if prefix == "" {
		return nil
	}
	row, err := in.section.row(columnID)
	if err != nil {
		return err
	}
	possible, proven, ok := idPlaces(row, []byte(prefix))
	if !ok {
		return in.section.malformed(columnID)
	}
	in.left.intersect(&possible)
	in.matching.intersect(&proven)
	return nil
}

// narrowByTopics asks the query's Admits about the entries that are left.
func (in *sectionSearch) narrowByTopics() error {
	if in.query.Admits == nil {
		return nil
	}
	topics, err := in.section.names(columnTopic)
	if err != nil {
		return err
	}
	asked := in.left
	if in.query.AdmitsEvents {
		actsAndCalls := topics.having(func(topic []byte) bool { return len(topic) > 0 }, in.section.entries())
		asked.intersect(&actsAndCalls)
	}
	byScope := make(map[[3]int]seek.Answer)
	for place := range asked.all() {
		var answer seek.Answer
		if len(topics.value(place)) > 0 {
			answer, err = in.askAbout(place)
		} else {
			answer, err = in.askOncePerScope(place, byScope)
		}
		if err != nil {
			return err
		}
		switch answer {
		case seek.No:
			in.left.remove(place)
		case seek.Unsure:
			in.admitted.remove(place)
		}
	}
	return nil
}

func (in *sectionSearch) askAbout(place int) (seek.Answer, error) {
	topic, known, err := in.section.topic(place)
	if !known {
		return seek.Unsure, err
	}
	return in.query.Admits(&topic), nil
}

// askOncePerScope is like askAbout for an ordinary event, whose topic has only its workspace, kind and source.
func (in *sectionSearch) askOncePerScope(place int, answers map[[3]int]seek.Answer) (seek.Answer, error) {
	scope, err := in.section.scopeNumbers(place)
	if err != nil {
		return seek.Unsure, err
	}
	if answer, known := answers[scope]; known {
		return answer, nil
	}
	answer, err := in.askAbout(place)
	answers[scope] = answer
	return answer, err
}

// candidates lists the entries that are left, unless the counter can count them all.
func (in *sectionSearch) candidates() ([]candidate, error) {
	times, counted, err := in.countAll()
	if counted || err != nil {
		return nil, err
	}
	brief, err := in.briefPlaces()
	if err != nil {
		return nil, err
	}
	found := make([]candidate, 0, in.left.size())
	for place := range in.left.all() {
		c := candidate{
			seq:      in.section.first + uint64(place),
			matches:  in.matching.has(place),
			admitted: in.admitted.has(place),
			brief:    brief.has(place),
		}
		if times != nil {
			c.time = times[place]
		}
		found = append(found, c)
	}
	if in.query.Reverse {
		slices.Reverse(found)
	}
	return found, nil
}
