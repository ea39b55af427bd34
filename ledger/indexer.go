package ledger

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/wait"
	"github.com/exonode/exonode/ledger/segments"
)

// Commits don't write the search index. A goroutine adds each complete section from its
// headers, in order, and scans read the headers of the sections that it hasn't reached. So it makes
// no difference how entries arrived: by a commit, a promotion, or a version without this index.
//
// Headers never change, and redaction keeps them, so rows never change either. A section's rows are
// one batch, which follows those of its entries in Pebble's log. A crash therefore leaves an index
// that ends at a section's border, and not beyond the head.

// searchPrefix starts the keys of the search index. In format 1, the table also had the tiles.
const searchPrefix = string(rune(tableTile)) + "\xff"

func searchKey(section uint64, c column) []byte {
	return append(binary.BigEndian.AppendUint64([]byte(searchPrefix), section), byte(c))
}

// loadIndexed finds the end of the search index.
func (s *Store) loadIndexed(v *view) error {
	key, err := s.lastKey([]byte(searchPrefix), tableEnd(mainSpace, tableTile))
	if err != nil || key == nil {
		return err
	}
	if len(key) != len(searchKey(0, 0)) {
		return corrupt("database", nil, "row %q is malformed", key)
	}
	last := seqOf(key[:len(key)-1])
	if last >= v.meta.Head.Size/sectionSize {
		return corrupt("index", nil, "the search index has section %d, the chain has %d entries", last, v.meta.Head.Size)
	}
	s.indexed.Store(last + 1)
	return nil
}

// gathering is a section whose headers come from commits.
type gathering struct {
	sectionBuilder
	first uint64
}

// gather adds committed entries to the current section, so that the indexer needn't read them back
// from the disk. It gives up on a section whose entries it hasn't all seen. Callers hold mu.
func (s *Store) gather(entries []chain.Sealing) {
	for i := range entries {
		e := &entries[i]
		if e.Sequence%sectionSize == 0 {
			if s.gathering = s.spare.Swap(nil); s.gathering == nil {
				s.gathering = &gathering{}
			}
			s.gathering.reset()
			s.gathering.first = e.Sequence
		}
		switch g := s.gathering; {
		case g == nil:
		case g.first+uint64(len(g.ids)) != e.Sequence || g.add(e.Sequence, e.Header, &e.Layout) != nil:
			s.gathering = nil
		case len(g.ids) == sectionSize:
			s.gathered.Store(g)
			s.gathering = nil
		}
	}
}

// indexLags reports whether the search index lacks a complete section.
func (s *Store) indexLags() bool { return s.indexed.Load() < s.Meta().Head.Size/sectionSize }

// startIndexer starts the goroutine if it has work. Callers hold mu, or own the store alone.
func (s *Store) startIndexer() {
	if !s.indexing && s.indexLags() {
		s.indexing = true
		s.background.Go(s.index)
	}
}

// index adds sections until there are none left. At a damaged header, it waits for a peer's copy.
// After other errors, indexing stays set until the store is opened again.
func (s *Store) index() {
	for more := true; more; {
		select {
		case <-s.stop:
			return
		default:
		}
		if err := s.indexSection(s.indexed.Load()); IsEntryDamage(err) {
			if !s.awaitHealer() {
				return
			}
			continue
		} else if err != nil {
			s.log.Warn("failed to extend the search index; searches will be slower", "error", err, "hint", "run `exonode verify` to check the disk")
			return
		}
		s.mu.Lock()
		more = s.indexLags()
		s.indexing = more
		s.mu.Unlock()
	}
}

// awaitHealer pauses the indexer, and reports whether it should try again. If the store has no
// healer, SetHealer starts the indexer again.
func (s *Store) awaitHealer() bool {
	s.mu.Lock()
	h := s.damage.healer.Load()
	s.damage.indexerWaits = h == nil
	s.mu.Unlock()
	if h != nil {
		wait.For(h.ctx, peerReadTimeout)
	}
	return h != nil
}

func (s *Store) indexSection(section uint64) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.leave()
	b := s.gathered.Swap(nil)
	if b == nil || b.first != section*sectionSize {
		b = &gathering{}
		if err := s.unbounded().readSection(&b.sectionBuilder, span{section * sectionSize, (section + 1) * sectionSize}); err != nil {
			return err
		}
	}
	defer s.spare.Store(b)
	return s.guard("extend the search index", func() error {
		w := writer{batch: s.db.NewBatch()}
		for c := range columns {
			w.set(searchKey(section, c), b.row(c))
		}
		if err := w.apply(s.db, pebble.NoSync); err != nil {
			return err
		}
		s.indexed.Store(section + 1)
		return nil
	})
}

// readSection fills b with some entries of one section.
func (r Reader) readSection(b *sectionBuilder, entries span) error {
	return r.consistent(func(v viewReader) error {
		b.reset()
		for next := entries.from; next < entries.to; {
			records, err := v.records(span{next, entries.to}, false, segments.Header)
			for i := 0; i < len(records) && err == nil; i++ {
				err = b.add(next, records[i].Header, &chain.Layout{})
				next++
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// errNoActors means that an earlier release indexed a section, and that no search has added its actors since.
var errNoActors = errors.New("the section has no row of actors")

// indexActors returns the row of actors for a section that lacks it, and stores it for later searches.
func (r Reader) indexActors(b *sectionBuilder, section uint64) ([]byte, error) {
	s := r.store
	if err := r.readSection(b, span{section * sectionSize, (section + 1) * sectionSize}); err != nil {
		return nil, err
	}
	row := b.row(columnActor)
	if s.readOnly {
		return row, nil
	}
	return row, s.guard("extend the search index", func() error {
		w := writer{batch: s.db.NewBatch()}
		w.set(searchKey(section, columnActor), row)
		return w.apply(s.db, pebble.NoSync)
	})
}

// searchRow returns a row of a section below s.indexed, or errNoActors.
func (s *Store) searchRow(section uint64, c column) ([]byte, error) {
	row, ok, err := s.get(searchKey(section, c))
	if err != nil {
		return nil, readError("index", section*sectionSize, err)
	}
	if !ok && c == columnActor {
		return nil, errNoActors
	} else if !ok {
		return nil, corruptAt("index", section*sectionSize, nil, "row %d of the search index is missing", c)
	}
	return row, nil
}

// checkSearchIndex compares the search index with the headers. A changed row could hide entries from searches.
func (s *Store) checkSearchIndex(ctx context.Context, v *view) error {
	if err := s.loadIndexed(v); err != nil { // OpenReadOnly leaves damage to the verifier
		return err
	}
	var b sectionBuilder
	for section := range s.indexed.Load() {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := s.checkSection(&b, section); err != nil {
			return err
		}
	}
	return nil
}

// checkSection compares the rows of a section with its headers. It uses b's memory.
func (s *Store) checkSection(b *sectionBuilder, section uint64) error {
	first := section * sectionSize
	if err := s.unbounded().readSection(b, span{first, first + sectionSize}); err != nil {
		return err
	}
	for c := range columns {
		row, err := s.searchRow(section, c)
		if errors.Is(err, errNoActors) {
			continue
		} else if err != nil {
			return err
		}
		if !bytes.Equal(row, b.row(c)) {
			return corruptAt("index", first, nil, "row %d of the search index does not match this entry and the next %d", c, sectionSize-1)
		}
	}
	return nil
}
