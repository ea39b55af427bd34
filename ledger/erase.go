package ledger

import (
	"errors"
	"maps"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/wait"
	"github.com/exonode/exonode/ledger/segments"
)

// An envelope is *gone* once it is redacted or has expired. Whatever writes a compressed segment, a stub or an
// object of the archive leaves such envelopes out.
//
// A redaction overwrites its envelope in a plain segment at once. If other copies remain, it keeps its row in
// table r, which hides the envelope until they are rewritten. A sweep needs no rows: each compressed segment
// and stub knows its oldest envelopes, so the work that is left follows from the files.

// places is a set of envelopes.
type places map[segments.Place]struct{}

// with adds a redaction's envelope, and returns the set. A nil set is empty.
func (set places) with(r chain.Redaction) places {
	if set == nil {
		set = places{}
	}
	set[placeOf(r)] = struct{}{}
	return set
}

func (set places) has(p segments.Place) bool {
	_, ok := set[p]
	return ok
}

func placeOf(r chain.Redaction) segments.Place {
	if r.Beside {
		return segments.Place{Sequence: r.Sequence, Part: segments.Beside}
	}
	return segments.Place{Sequence: r.Sequence, Part: segments.Envelope}
}

// erase overwrites redacted envelopes, and then deletes their rows in table r. These rows must be
// durable: without them, a crash could leave a damaged envelope, or one that is missing although
// the ledger lacks its redaction.
//
// If an entry's record is damaged, its envelope can't be found. It then keeps its row, and stays
// hidden until the record is repaired. So does one in a compressed segment. Callers hold mu.
func (s *Store) erase(redacted places) error {
	var missed, kept []segments.Place
	err := s.files.Erase(slices.Collect(maps.Keys(redacted)))
	if e, ok := errors.AsType[*segments.EraseError](err); ok {
		missed, kept = e.Missed, e.Kept
	} else if err != nil {
		return err
	}
	unerased := maps.Clone(s.healing.unerased())
	if unerased == nil {
		unerased = places{}
	}
	for p := range redacted {
		delete(unerased, p)
	}
	for _, p := range slices.Concat(missed, kept) {
		unerased[p] = struct{}{}
	}
	w := writer{batch: s.db.NewBatch()}
	for p := range redacted {
		if !unerased.has(p) {
			w.delete(appendRedactedKey(nil, mainSpace, p))
		}
	}
	s.healing.hidden.Store(&unerased)
	for _, p := range missed {
		s.healing.note(span{p.Sequence, p.Sequence + 1})
	}
	return w.apply(s.db, pebble.NoSync)
}

// eraseAgain forgets the redactions whose envelopes have left all files by now.
func (s *Store) eraseAgain() error {
	// Commits must not wait while thousands of redactions are found to be still pending.
	ready := maps.Clone(s.healing.unerased())
	maps.DeleteFunc(ready, func(p segments.Place, _ struct{}) bool { return s.files.Packed(p) })
	if len(ready) == 0 {
		return nil
	}
	return s.locked("erase", func() error {
		// A read that began with an old file must not end without the row that hides its envelope.
		s.rewrites.Add(1)
		defer s.rewrites.Add(1)
		return s.erase(ready)
	})
}

// redacting tells the background work about new redactions.
func (s *Store) redacting(redacted places) {
	closed := s.files.Closed()
	for p := range redacted {
		if p.Sequence < closed || s.healing.unerased().has(p) {
			s.tiers.redactions.Add(1)
			s.tiers.noteErasure()
			return
		}
	}
}

// SetExpiry tells the store which envelopes have expired. Compress and Archive then remove them. Until they
// have, reads may still return them.
func (s *Store) SetExpiry(x *chain.Expiry) {
	if s.tiers.expiry.Load() != x {
		s.tiers.expiry.Store(x)
		s.tiers.noteErasure()
	}
}

// noteErasure counts an erasure, and wakes the background work.
func (t *tiers) noteErasure() {
	t.erasures.Add(1)
	wait.Wake(t.wakeCompressor, struct{}{})
	wait.Wake(t.wakeArchiver, struct{}{})
}

// gone reports whether an envelope is redacted or has expired, although it may still be stored.
func (s *Store) gone(e *chain.Erasable) bool {
	return s.healing.unerased().has(segments.ErasablePlace(e)) || s.tiers.expiry.Load().Covers(*e)
}

// Erasing reports whether envelopes that are gone may still be in a file or in the archive. If waiting won't
// remove them, obstacle says why.
func (s *Store) Erasing() (pending bool, obstacle error) {
	t := &s.tiers
	t.mu.Lock()
	defer t.mu.Unlock()
	if s.archive != nil && t.archive.clean != t.erasures.Load() {
		pending, obstacle = true, t.archive.obstacle
	}
	unerased := s.healing.unerased()
	for p := range unerased {
		if _, damaged := s.healing.overlap(span{p.Sequence, p.Sequence + 1}); damaged {
			return true, errors.New("a redacted entry is damaged, and must be repaired first")
		}
	}
	if len(unerased) > 0 || t.swept.Load() != t.expiry.Load() {
		return true, errors.Join(t.failure, obstacle)
	}
	return pending, obstacle
}
