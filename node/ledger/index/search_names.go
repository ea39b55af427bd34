package index

import (
	"errors"

	"github.com/exonode/exonode/chain"
)

// A subject or an actor is either in a header or in an envelope. So a search for one joins the entries from the search index
// with those from the name index.

// nameLookup has the rows that may have one hash, for the sections of one volume.
type nameLookup struct {
	volume uint64
	// state is nil until a volume is loaded. It is older than the rows, so it never claims too much of a purge.
	state *nameVolume
	saved sectionSet
	rows  volumeBlock

	// These describe the current section. seqs has the entries with the hash, unless the name index lacks the section.
	seqs    []uint64
	missing bool
}

// mayHave reports whether an envelope in the current section may have the name. l may be nil.
func (l *nameLookup) mayHave() bool { return l != nil && (l.missing || len(l.seqs) > 0) }

// mayHaveNames moves the search's lookups to a part of a stored section. It reports whether that may have all of their names.
func (s *Search) mayHaveNames(part span) (bool, error) {
	for _, c := range s.hashes {
		if c.erasable == nil {
			continue
		}
		if err := s.reader.lookUpNames(c, part.from/SectionSize); err != nil {
			return false, err
		}
		if !c.mayHave(part) && !c.erasable.mayHave() {
			return false, nil
		}
	}
	return true, nil
}

// lookUpNames makes a complete section the current one of a cursor's lookup.
func (r Reader) lookUpNames(c *cursor, section uint64) error {
	l := c.erasable
	first, rest := hashBytes(c.hash)
	bucket := nameBucket(c.column, first)
	if l.state == nil || l.volume != section/volumeSections {
		if err := r.source.Read(func() error { return l.load(r.index, section/volumeSections, bucket) }); err != nil {
			return err
		}
	}
	l.seqs = l.seqs[:0]
	l.missing = false
	if !l.state.named.has(section) {
		return nil
	}
	state := l.state.section(section)
	row := l.rows[section%volumeSections]
	if state.unsaved != nil {
		row = state.unsaved.buckets[bucket]
	}
	present := state.unsaved != nil || l.saved.has(section)
	var wellFormed bool
	l.seqs, wellFormed = appendHashed(l.seqs, row, rest, section*SectionSize)
	l.missing = !present || !wellFormed || state.loss != r.index.lossMark(section)
	return nil
}

func (l *nameLookup) load(x *Index, volume uint64, bucket int) error {
	*l = nameLookup{volume: volume, state: x.names.volume(volume), seqs: l.seqs}
	if l.state.saved == 0 || l.state.damaged {
		return nil
	}
	rows, sections, err := x.readBlock(volume, bucket)
	if errors.Is(err, errVolumeDamaged) {
		x.noteDamagedVolume(volume)
		return nil
	}
	l.rows = rows
	l.saved = sections & l.state.saved
	return err
}

// narrowByHash keeps the entries of a stored section that have a cursor's hash, in their headers or their envelopes.
func (in *sectionSearch) narrowByHash(c *cursor) error {
	before := in.left
	if _, err := in.reader.intersect(&in.left, []*cursor{c}, in.part, SectionSize); err != nil || !c.erasable.mayHave() {
		return err
	}
	if c.erasable.missing {
		in.matching.intersect(&in.left)
		in.left = before
		return nil
	}
	var found places
	for _, seq := range c.erasable.seqs {
		found.add(int(seq & placeMask))
	}
	found.intersect(&before)
	return in.addUnlessGone(&found, c.erasable.state.section(in.section.first/SectionSize).purged)
}

// narrowOpenByHash is like narrowByHash, for the section that is in memory.
func (in *sectionSearch) narrowOpenByHash(c *cursor) error {
	before := in.left
	inHeaders := withHash(in.section.open.cells[c.column-columnSubject], c.hash)
	in.left.intersect(&inHeaders)
	if c.erasable == nil {
		return nil
	}
	found := withHash(in.section.open.erasable[c.column-columnSubject], c.hash)
	found.intersect(&before)
	return in.addUnlessGone(&found, erasureMark{})
}

// addUnlessGone makes some entries candidates, unless their names have gone since their hashes were purged.
func (in *sectionSearch) addUnlessGone(found *places, purged erasureMark) error {
	section := in.section.first / SectionSize
	if now := in.reader.index.erasureMark(section); now != purged {
		gone, err := in.reader.goneNames(section, found, purged, now)
		if err != nil {
			return err
		}
		found.subtract(&gone)
	}
	in.left.unite(found)
	return nil
}

// testsEnvelope reports whether the filter's names may be in an entry's envelope.
func (s *Search) testsEnvelope(seq uint64) bool {
	f := &s.query.Filter
	return (f.Subject != "" || f.Actor != "") && s.reader.index.names.named(seq/SectionSize)
}

// confirmNames is like confirm, for an entry that matches if its envelope has the filter's names.
func (s *Search) confirmNames(rec *chain.Record, h *chain.Header, like candidate) (_ bool, err error) {
	if !like.matches {
		*rec, err = s.reader.record(rec.Sequence)
	}
	if errors.As(err, new(*chain.LostError)) { // a request has lost its names with its envelopes
		return false, nil
	}
	if err != nil {
		return false, err
	}
	visible := s.reader.source.Visible(*rec)
	var m chain.Marks
	if err := m.AddNames(&visible); err != nil {
		return false, s.reader.fail(s.reader.index.corruptAt("envelope", rec.Sequence, err, "cannot be decoded"))
	}
	h.Subject = string(m.Subject)
	f := s.query.Filter
	if f.Actor == string(m.Actor) {
		f.Actor = ""
	}
	return f.Match(h), nil
}
