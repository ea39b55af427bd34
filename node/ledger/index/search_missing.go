package index

import (
	"sort"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
)

// The search index lacks the newest section, and may lack others: see indexer.go. A search still has the posting lists there.

// narrowMissing narrows a section that the index hasn't stored.
func (in *sectionSearch) narrowMissing() error {
	if !in.needsFields() && in.query.Admits == nil {
		return nil
	}
	isNewest := in.section.first+SectionSize > in.chainSize
	worthIndexing := in.left.size() > fewEntries || in.query.Admits != nil
	if isNewest && worthIndexing {
		in.section.open = in.reader.openSection(in.part.to)
	}
	if in.section.open == nil {
		return in.narrowWithoutColumns()
	}
	for _, c := range in.hashes {
		if err := in.narrowOpenByHash(c); err != nil {
			return err
		}
	}
	return in.narrowByColumns()
}

// needsFields reports whether the search must know more of its candidates than the posting lists have said.
func (in *sectionSearch) needsFields() bool {
	return in.untested != chain.Filter{} || in.hashes != nil || in.query.Counter != nil
}

// narrowWithoutColumns rules out entries by their times. The search must read the headers of the others.
func (in *sectionSearch) narrowWithoutColumns() error {
	if in.needsFields() {
		in.matching = places{}
	}
	if in.query.Admits != nil {
		in.admitted = places{}
	}
	if !in.gap.contains(in.part.from) {
		in.gap = in.stored.gapAround(in.part, in.unexamined)
		var err error
		if in.gapInPeriod, err = in.reader.narrowToPeriod(in.gap, in.limits(columnTime), in.stored); err != nil {
			return err
		}
	}
	first := in.section.first
	in.left.keep(func(place int) bool { return in.gapInPeriod.contains(first + uint64(place)) })
	return nil
}

// gapAround extends a part of a missing section over the missing sections beside it, up to some limits.
func (list summaries) gapAround(part, limits span) span {
	for part.from > limits.from && list.of((part.from-1)/SectionSize) == nil {
		part.from = max(limits.from, (part.from-1)&^placeMask)
	}
	for part.to < limits.to && list.of(part.to/SectionSize) == nil {
		part.to = min(limits.to, part.to&^placeMask+SectionSize)
	}
	return part
}

// narrowToPeriod returns the entries of a gap that may have been committed in a period.
func (r Reader) narrowToPeriod(gap span, limits timeLimits, stored summaries) (span, error) {
	if limits.unlimited() {
		return gap, nil
	}
	around := span{gap.from - min(gap.from, SectionSize), gap.to + SectionSize}
	ascents, err := r.ascents(around)
	if err != nil {
		return span{}, err
	}
	// A lost header has no time. Leave those out only if a later entry shows that they are too old.
	if kept := r.afterLostHeaders(gap.to); kept > gap.from && limits.from != 0 {
		if h, err := r.headerAt(kept); err == nil && h.Time <= limits.from {
			gap.from = kept
		}
	}
	// The stored sections on both sides may rule out the first and the last ascent without a read.
	before := stored.of(gap.from/SectionSize - 1)
	after := stored.of(gap.to / SectionSize)
	startsTooLate := before != nil && gap.from%SectionSize == 0 && !limits.endsAfter(before.Entries[0].Last)
	endsTooEarly := after != nil && gap.to%SectionSize == 0 && after.Entries[0].First <= limits.from

	found := span{gap.to, gap.from}
	for i, ascent := range ascents {
		entries := span{max(ascent.from, gap.from), min(ascent.to, gap.to)}
		tooLate := i == 0 && startsTooLate
		tooEarly := i == len(ascents)-1 && endsTooEarly
		if entries.empty() || tooLate || tooEarly {
			continue
		}
		if entries, err = r.seekPeriod(entries, limits); err != nil {
			return found, err
		}
		if !entries.empty() {
			found = span{min(found.from, entries.from), max(found.to, entries.to)}
		}
	}
	return found, nil
}

// ascents divides some entries into the spans in which their times ascend. Only a recovery can move the time back, if a clock
// had been ahead.
func (r Reader) ascents(entries span) (list []span, _ error) {
	recoveries := &cursor{list: PostingList{ByKind, catalog.KindChainRecover}, pos: entries.from, end: min(entries.to, r.index.store.Size())}
	from := entries.from
	for recoveries.hasMore() {
		if err := r.fill(recoveries); err != nil {
			return nil, err
		}
		for _, recovery := range recoveries.seqs {
			list = append(list, span{from, recovery})
			from = recovery
		}
		recoveries.seqs = nil
	}
	return append(list, span{from, entries.to}), nil
}

// seekPeriod returns those of some entries that were committed in a period. Their times must ascend.
func (r Reader) seekPeriod(entries span, limits timeLimits) (_ span, err error) {
	if limits.from != 0 {
		if entries.from, err = r.seekTime(limits.from, entries.from, entries.to); err != nil {
			return entries, err
		}
	}
	if limits.to != 0 {
		entries.to, err = r.seekTime(limits.to, entries.from, entries.to)
	}
	return entries, err
}

// afterLostHeaders returns the entry after the last loss of headers that ends before entry end-1, or 0.
func (r Reader) afterLostHeaders(end uint64) (kept uint64) {
	for _, l := range r.index.erasures.Losses() {
		if l.Headers && l.Last+1 < end {
			kept = max(kept, l.Last+1)
		}
	}
	return kept
}

// seekTime returns the first entry of [from, to) whose time is t or later, or to if there is none.
// Times must ascend in this range.
func (r Reader) seekTime(t int64, from, to uint64) (uint64, error) {
	there := func(h *chain.Header) bool { return h.Time >= t }
	// Most searches are for recent entries, and shouldn't need the archive. So try the oldest local entry first.
	local := from + uint64(sort.Search(int(to-from), func(i int) bool { return !r.isArchived(from + uint64(i)) }))
	if from < local && local < to {
		h, err := r.headerAt(local)
		if err != nil {
			return 0, err
		}
		if there(&h) {
			to = local
		} else {
			from = local + 1
		}
	}
	var failed error
	n := sort.Search(int(to-from), func(i int) bool {
		if failed != nil {
			return true
		}
		h, err := r.headerAt(from + uint64(i))
		failed = err
		return err != nil || there(&h)
	})
	return from + uint64(n), failed
}
