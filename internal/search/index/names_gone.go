package ledger

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/search/seek"
)

// Searches and the purge both ask goneNames. So a name stops matching at once, however long its hash stays.

// erasureMark returns a section's current mark.
func (s *Store) erasureMark(section uint64) erasureMark {
	state := s.names.volume(section / volumeSections).section(section)
	return erasureMark{state.redactions, s.erasures.Expiry()}
}

// goneNames returns those of some entries of a section whose names are gone at the mark now. It may leave out those that were
// already gone at an earlier mark. It reads no envelope.
func (r Reader) goneNames(section uint64, among *places, earlier, now erasureMark) (gone places, err error) {
	if among.empty() {
		return gone, nil
	}
	if now.redactions != earlier.redactions {
		err = r.reading(func() error { return r.store.addRedacted(&gone, section) })
	}
	if err == nil && now.expiry != earlier.expiry {
		err = r.addExpired(&gone, section, among, now.expiry)
	}
	gone.intersect(among)
	return gone, err
}

func (s *Store) addRedacted(gone *places, section uint64) error {
	entries := sectionSpan(section)
	iter, err := s.db.NewIter(&pebble.IterOptions{LowerBound: redactedNameKey(entries.from), UpperBound: redactedNameKey(entries.to)})
	if err != nil {
		return err
	}
	for ok := iter.First(); ok; ok = iter.Next() {
		gone.add(int(seqOf(iter.Key()) & placeMask))
	}
	return iter.Close()
}

func (r Reader) addExpired(gone *places, section uint64, among *places, x *chain.Expiry) error {
	if !r.store.mayHaveExpired(section, x) {
		return nil
	}
	var due []chain.Erasable
	entries := sectionSpan(section)
	err := r.Outlines(entries.from, entries.to, func(o *seek.Outline) {
		if !among.has(int(o.Sequence & placeMask)) {
			return
		}
		if e, ok := o.Erasable(); ok && x.Covers(e) {
			due = append(due, e)
		}
	})
	if err != nil {
		return err
	}
	for _, e := range slices.Backward(due) { // oldest first, as the archive is read fastest
		if e.Emergency, err = r.sparingEmergency(e.Sequence, x); err != nil {
			return err
		}
		if x.Covers(e) {
			gone.add(int(e.Sequence & placeMask))
		}
	}
	return nil
}

// mayHaveExpired reports whether a section is old enough for any rule of any sweep.
func (s *Store) mayHaveExpired(section uint64, x *chain.Expiry) bool {
	first := sectionSpan(section).from
	var oldest int64
	if sum := s.summaries().of(section); sum != nil {
		oldest = sum.Entries[0].First
	} else if open := s.index.copyOfOpen(span{first, first + 1}); open != nil && open.entries.to >= s.Meta().Head.Size {
		oldest = slices.Min(open.times[0])
	}
	reaches := func(rule chain.Cutoff) bool { return oldest < rule.Before }
	return slices.ContainsFunc(x.Sweeps(), func(sweep *chain.Sweep) bool {
		return first < sweep.Size && slices.ContainsFunc(sweep.Rules, reaches)
	})
}

// sparingEmergency returns an entry's emergency if a sweep may spare the entry for it, and otherwise 0. The search index
// doesn't have emergencies, so it may read the header.
func (r Reader) sparingEmergency(seq uint64, x *chain.Expiry) (uint64, error) {
	listsEarlier := func(sweep *chain.Sweep) bool { return len(sweep.Open) > 0 && sweep.Open[0] < seq }
	if !slices.ContainsFunc(x.Sweeps(), listsEarlier) {
		return 0, nil
	}
	h, err := r.headerAt(seq)
	if errors.As(err, new(*chain.LostError)) {
		return 0, nil
	}
	if err != nil || h.Verdict == nil {
		return 0, err
	}
	return h.Verdict.Emergency, nil
}

// lossMark is empty unless a recorded loss touches a section. It then changes whenever this node may have other envelopes of it.
//
// A lost envelope isn't gone: a node may still have it, and a refill may bring it back. So the hashes of such a section stay out of
// the files, and the backfill reads them again for each mark.
func (s *Store) lossMark(section uint64) string {
	var mark strings.Builder
	entries := sectionSpan(section)
	for _, loss := range s.erasures.Losses() {
		seq := max(loss.First, entries.from)
		for seq < min(loss.Last+1, entries.to) {
			segment, _ := s.files.At(seq) // the layout is loaded
			tags := ""
			if pack := s.archiver.Load().Status().Listing.With(seq); pack != nil {
				tags = pack.Tags()
			}
			mark.WriteString(fmt.Sprintln(seq, segment.Tier, tags))
			seq = max(segment.To, seq+1)
		}
	}
	return mark.String()
}
