package ledger

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/ledger/segments"
)

// partNames has the names that a CorruptError uses for the parts of an entry.
var partNames = [...]string{segments.Header: "header", segments.Envelope: "envelope", segments.Beside: "envelope", segments.Tiles: "tile"}

// part returns a part of an entry below the view's head, or nil if it is absent. If the part is
// damaged, it returns a substitute (see heal.go).
func (s *Store) part(v *view, seq uint64, p segments.Part) (b []byte, err error) {
	if seq >= v.meta.Head.Size {
		return nil, errBeyond(seq, v.meta.Head.Size)
	}
	place := segments.Place{Sequence: seq, Part: p}
	if s.hides(v, place) {
		return nil, nil
	}
	if v.inRows {
		b, err = s.partInRows(v, seq, p)
	} else if err = s.mayRead(v, seq); err == nil {
		b, err = s.files.Part(seq, p)
	}
	if err == nil {
		return b, nil
	}
	if d, ok := errors.AsType[*segments.DamageError](err); ok {
		return s.substitute(v, d, p)
	}
	return nil, readError(partNames[p], seq, err)
}

// hides reports whether an envelope is redacted, but may not be erased yet.
func (s *Store) hides(v *view, p segments.Place) bool {
	return v.hidden.Has(p) || s.erasures.Redacted().Has(p)
}

// mayRead returns an error if an entry is archived, and the read would make commits wait for the archive.
func (s *Store) mayRead(v *view, seq uint64) error {
	if !v.exclusive {
		return nil
	}
	segment, err := s.files.At(seq)
	if segment.Tier == segments.Archived {
		return &segments.ArchiveError{Sequence: seq, Object: segment.String(), Err: errors.New("redactions have interrupted the read")}
	}
	return err
}

func (s *Store) header(v *view, seq uint64) ([]byte, error) { return s.part(v, seq, segments.Header) }

func (s *Store) record(v *view, seq uint64) (chain.Record, error) {
	if seq >= v.meta.Head.Size {
		return chain.Record{}, errBeyond(seq, v.meta.Head.Size)
	}
	records, err := s.records(v, span{seq, seq + 1}, false, segments.Beside)
	if err != nil {
		return chain.Record{}, err
	}
	return records[0], nil
}

// records returns the first entries of a range below the view's head or, if reverse, the last ones,
// with their parts up to last. It returns at least one entry, or an error.
func (s *Store) records(v *view, entries span, reverse bool, last segments.Part) ([]chain.Record, error) {
	seq := entries.from
	if reverse {
		seq = entries.to - 1
		entries.from = max(entries.from, entries.to-min(entries.to, scanEntries))
	} else {
		entries.to = min(entries.to, entries.from+scanEntries)
	}
	out := make([]chain.Record, 0, entries.to-entries.from)
	add := func(seq uint64, e *segments.Entry) {
		for _, p := range [...]segments.Part{segments.Envelope, segments.Beside} {
			if e[p] != nil && s.hides(v, segments.Place{Sequence: seq, Part: p}) {
				e[p] = nil
			}
		}
		out = append(out, chain.Record{Sequence: seq, Header: e[segments.Header], Envelope: e[segments.Envelope], Beside: e[segments.Beside]})
	}
	if !v.inRows && s.mayRead(v, seq) == nil {
		limit := int64(scanBytes)
		if last == segments.Header {
			limit = headerScanBytes
		}
		err := s.files.Read(entries.from, entries.to, reverse, last, limit, add)
		if len(out) > 0 {
			return out, nil
		}
		if !errors.As(err, new(*segments.DamageError)) {
			return nil, err
		}
	}
	e, err := s.entry(v, seq, last)
	if err != nil {
		return nil, err
	}
	add(seq, &e)
	return out, nil
}

// entry reads the parts of an entry up to last, one by one.
func (s *Store) entry(v *view, seq uint64, last segments.Part) (e segments.Entry, err error) {
	for p := segments.Header; p <= last && err == nil; p++ {
		e[p], err = s.part(v, seq, p)
	}
	return e, err
}

// appendEntries adds entries to the segments, and their headers to the tree.
func (s *Store) appendEntries(entries []chain.Sealing, tree *chain.Tree) error {
	defer func(closed uint64) {
		if s.files.Closed() != closed {
			s.erasures.Segments.Wake()
		}
	}(s.files.Closed())
	var tiles []byte
	full := func(_ int, _ uint64, tile []byte) { tiles = append(tiles, tile...) }
	for i := range entries {
		e := &entries[i]
		tiles = tiles[:0]
		tree.Append(e.Header, full)
		if err := s.files.Append(&segments.Entry{e.Header, e.Envelope, e.Beside, tiles}); err != nil {
			return err
		}
	}
	return nil
}

// syncBytes is how many bytes of entries may gather before a goroutine syncs them. Commits then
// rarely wait for the disk, and raft's syncs don't wait behind a long write.
const syncBytes = 1 << 20

// startSync starts that goroutine if it has work.
func (s *Store) startSync() {
	if s.files.Unsynced() < syncBytes || !s.syncing.CompareAndSwap(false, true) {
		return
	}
	s.background.Go(func() {
		defer s.syncing.Store(false)
		if s.enter() == nil {
			defer s.leave()
			_ = s.guard("sync entries", s.files.Sync) // an error has failed the store
		}
	})
}

// cutAt removes everything after the first size entries from the segments.
func (s *Store) cutAt(size uint64) error {
	s.cut = true
	s.healing.cut(size)
	return readError("header", size, s.files.Cut(size))
}

func errBeyond(seq, size uint64) error {
	return fmt.Errorf("%w: sequence %d, the chain has %d entries", chain.ErrNotFound, seq, size)
}

// decodeHeader decodes a stored header.
func decodeHeader(seq uint64, b []byte) (chain.Header, error) {
	h, err := chain.DecodeHeader(b)
	if err != nil {
		return chain.Header{}, corruptAt("header", seq, err, "cannot be decoded")
	}
	if h.Sequence != seq {
		return chain.Header{}, corruptAt("header", seq, nil, "says that its sequence is %d", h.Sequence)
	}
	return h, nil
}

// readError turns damage into a *CorruptError. It names the given part and entry, unless err knows
// better. Other errors remain unchanged.
func readError(part string, seq uint64, err error) error {
	if d, ok := errors.AsType[*segments.DamageError](err); ok {
		return entryError(d)
	}
	if pebble.IsCorruptionError(err) {
		return corruptAt(part, seq, err, "bytes on disk do not match their checksum")
	}
	return err
}
