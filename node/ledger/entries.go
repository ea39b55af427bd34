package ledger

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/segments"
)

// partNames has the names that a CorruptError uses for the parts of an entry.
var partNames = [...]string{segments.Header: "header", segments.Envelope: "envelope", segments.Beside: "envelope", segments.Tiles: "tile"}

// appendEntries adds entries to the segments, and their headers to the tree. The tree already has the first
// len(ready) of them.
func (s *Store) appendEntries(entries []chain.Sealing, ready []preparedEntry, tree *chain.Tree) error {
	defer func(closed uint64) {
		if s.files.Closed() != closed {
			s.erasures.Segments.Wake()
		}
	}(s.files.Closed())
	for i := range entries {
		e := &entries[i]
		var tiles []byte
		if i < len(ready) {
			tiles = ready[i].tiles
		} else {
			tiles = addLeaf(tree, e.Header)
		}
		if err := s.files.Append(&segments.Entry{e.Header, e.Envelope, e.Beside, tiles}); err != nil {
			return err
		}
	}
	return nil
}

// addLeaf adds a header to a tree, and returns the tiles that it completes.
func addLeaf(tree *chain.Tree, header []byte) (tiles []byte) {
	tree.Append(header, func(_ int, _ uint64, tile []byte) { tiles = append(tiles, tile...) })
	return tiles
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
	s.damage.cut(size)
	return readError("header", size, s.files.Cut(size))
}

func errBeyond(seq, size uint64) error {
	return fmt.Errorf("%w: sequence %d, the chain has %d entries", chain.ErrNotFound, seq, size)
}

func recordSize(r *chain.Record) int { return len(r.Header) + len(r.Envelope) + len(r.Beside) }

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
