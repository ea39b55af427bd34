package index

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/seek"
)

// Searches and the purge both ask goneNames. So a name stops matching at once, however long its hash stays.

// erasureMark returns a section's current mark.
func (x *Index) erasureMark(section uint64) erasureMark {
	state := x.names.volume(section / volumeSections).section(section)
	return erasureMark{state.redactions, x.erasures.Expiry()}
}

// goneNames returns those of some entries of a section whose names are gone at the mark now. It may leave out those that were
// already gone at an earlier mark. It reads no envelope.
func (r Reader) goneNames(section uint64, among *places, earlier, now erasureMark) (gone places, err error) {
	if among.empty() {
		return gone, nil
	}
	if now.redactions != earlier.redactions {
		gone, err = r.redactedIn(section)
	}
	if err == nil && now.expiry != earlier.expiry {
		err = r.addExpired(&gone, section, among, now.expiry)
	}
	gone.intersect(among)
	return gone, err
}

func (r Reader) redactedIn(section uint64) (gone places, _ error) {
	err := r.source.Read(func() error { return r.index.addRedacted(&gone, section) })
	return gone, err
}

func (x *Index) addRedacted(gone *places, section uint64) error {
	entries := sectionSpan(section)
	iter, err := x.db.NewIter(&pebble.IterOptions{LowerBound: redactedNameKey(entries.from), UpperBound: redactedNameKey(entries.to)})
	if err != nil {
		return err
	}
	for ok := iter.First(); ok; ok = iter.Next() {
		gone.add(int(seqOf(iter.Key()) & placeMask))
	}
	return iter.Close()
}

func (r Reader) addExpired(gone *places, section uint64, among *places, expiry *chain.Expiry) error {
	if !r.index.mayHaveExpired(section, expiry) {
		return nil
	}
	var due []chain.Erasable
	entries := sectionSpan(section)
	err := r.Outlines(entries.from, entries.to, func(o *seek.Outline) {
		if !among.has(int(o.Sequence & placeMask)) {
			return
		}
		if e, ok := o.Erasable(); ok && expiry.Covers(e) {
			due = append(due, e)
		}
	})
	if err != nil {
		return err
	}
	for _, e := range slices.Backward(due) { // oldest first, as the archive is read fastest
		if e.Emergency, err = r.sparingEmergency(e.Sequence, expiry); err != nil {
			return err
		}
		if expiry.Covers(e) {
			gone.add(int(e.Sequence & placeMask))
		}
	}
	return nil
}

// mayHaveExpired reports whether a section is old enough for any rule of any sweep.
func (x *Index) mayHaveExpired(section uint64, expiry *chain.Expiry) bool {
	first := sectionSpan(section).from
	var oldest int64
	if sum := x.summaries().of(section); sum != nil {
		oldest = sum.Entries[0].First
	} else if open := x.copyOfOpen(span{first, first + 1}); open != nil && open.entries.to >= x.store.Size() {
		oldest = slices.Min(open.times[0])
	}
	reaches := func(rule chain.Cutoff) bool { return oldest < rule.Before }
	return slices.ContainsFunc(expiry.Sweeps(), func(sweep *chain.Sweep) bool {
		return first < sweep.Size && slices.ContainsFunc(sweep.Rules, reaches)
	})
}

// sparingEmergency returns an entry's emergency if a sweep may spare the entry for it, and otherwise 0. The search index
// doesn't have emergencies, so it may read the header.
func (r Reader) sparingEmergency(seq uint64, expiry *chain.Expiry) (uint64, error) {
	listsEarlier := func(sweep *chain.Sweep) bool { return len(sweep.Open) > 0 && sweep.Open[0] < seq }
	if !slices.ContainsFunc(expiry.Sweeps(), listsEarlier) {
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
func (x *Index) lossMark(section uint64) string {
	var mark strings.Builder
	entries := sectionSpan(section)
	for _, loss := range x.erasures.Losses() {
		seq := max(loss.First, entries.from)
		for seq < min(loss.Last+1, entries.to) {
			segment := x.store.Segment(seq)
			mark.WriteString(fmt.Sprintln(seq, segment.Tier, x.store.ObjectTags(seq)))
			seq = max(segment.To, seq+1)
		}
	}
	return mark.String()
}
