package ledger

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/erasuretracker"
	"github.com/exonode/exonode/node/ledger/segments"
)

// Whatever writes a compressed segment, a stub or an object of the archive leaves out the envelopes that are gone
// (see package erasuretracker).
//
// A redaction overwrites its envelope in a plain segment at once. If other copies remain, it keeps its row in
// table r, which hides the envelope until they are rewritten. A sweep needs no rows: each compressed segment
// and stub knows its oldest envelopes, so the work that is left follows from the files.

// erase overwrites redacted envelopes, and then deletes their rows in table r. These rows must be
// durable: without them, a crash could leave a damaged envelope, or one that is missing although
// the ledger lacks its redaction.
//
// If an entry's record is damaged, its envelope can't be found. It then keeps its row, and stays
// hidden until the record is repaired. So does one in a compressed segment. Callers hold mu.
func (s *Store) erase(redacted erasuretracker.Set) error {
	var missed, kept []segments.Place
	err := s.files.Erase(slices.Collect(maps.Keys(redacted)))
	if e, ok := errors.AsType[*segments.EraseError](err); ok {
		missed = e.Missed
		kept = e.Kept
	} else if err != nil {
		return err
	}
	unerased := maps.Clone(s.erasures.Redacted())
	if unerased == nil {
		unerased = erasuretracker.Set{}
	}
	for p := range redacted {
		delete(unerased, p)
	}
	for _, p := range slices.Concat(missed, kept) {
		unerased[p] = struct{}{}
	}
	w := writer{batch: s.db.NewBatch()}
	for p := range redacted {
		if !unerased.Has(p) {
			w.delete(appendRedactedKey(nil, mainSpace, p))
		}
	}
	s.erasures.SetRedacted(unerased)
	for _, p := range missed {
		s.damage.note(span{p.Sequence, p.Sequence + 1})
	}
	return w.apply(s.db, pebble.NoSync)
}

// eraseAgain forgets the redactions whose envelopes have left all files by now.
func (s *Store) eraseAgain() error {
	// Commits must not wait while thousands of redactions are found to be still pending.
	ready := maps.Clone(s.erasures.Redacted())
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
func (s *Store) redacting(redacted erasuretracker.Set) {
	closed := s.files.Closed()
	listing := s.archiver.Load().Status().Listing
	for p := range redacted {
		if p.Sequence < closed || s.erasures.Redacted().Has(p) || listing.Begun(p.Sequence) {
			s.erasures.NoteRedaction()
			return
		}
	}
}

// SetExpiry tells the store which envelopes have expired. Compress and Archive then remove them, and a Reader hides them
// meanwhile.
func (s *Store) SetExpiry(x *chain.Expiry) { s.erasures.SetExpiry(x) }

// SetLosses tells the store what is recorded as lost. If the archive doesn't supply such an entry, that is no longer a
// fault. A read returns the entry without its erasable envelope, or else fails with a *chain.LostError.
func (s *Store) SetLosses(list chain.Losses) { s.erasures.SetLosses(list) }

// Unerased returns the number of redacted envelopes that stay on disk until their entries are repaired, or
// their segments rewritten.
func (s *Store) Unerased() int { return len(s.erasures.Redacted()) }

// Erasing reports whether envelopes that are gone may still be in a file or in the archive. If waiting won't
// remove them, obstacle says why.
func (s *Store) Erasing() (pending bool, obstacle error) {
	for p := range s.erasures.Redacted() {
		if _, damaged := s.damage.overlap(span{p.Sequence, p.Sequence + 1}); damaged {
			return true, errors.New("a redacted entry is damaged, and must be repaired first")
		}
	}
	return s.erasures.Pending()
}

// RedactionOf returns what a redaction of one of the chain's entries erases. It reads only the index, so it works
// even if the archive has lost the entry.
func (s *Store) RedactionOf(seq uint64) (chain.Redaction, error) {
	if seq >= s.Meta().Head.Size {
		return chain.Redaction{}, fmt.Errorf("look up entry %d in the index: %w", seq, chain.ErrNotFound)
	}
	r := s.unbounded()
	inSystem, err := r.lists(tableWorkspace, systemWorkspace, seq)
	if err != nil {
		return chain.Redaction{}, err
	}
	escalates, err := r.lists(tableKind, escalateKind, seq)
	if err != nil {
		return chain.Redaction{}, err
	}
	if inSystem && !escalates {
		return chain.Redaction{}, fmt.Errorf("entry %d can't be redacted: it is in workspace system, and is no request", seq)
	}
	return chain.Redaction{Sequence: seq, Beside: inSystem}, nil
}
