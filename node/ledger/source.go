package ledger

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"sync"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/segments"
)

// Source lets chain.Verify read the store's entries and tiles. If bytes don't match their checksum, the
// error is a *chain.BadEntryError that names the first affected entry.
type Source struct{ store *Store }

var (
	_ chain.Indexed    = Source{}
	_ chain.Growing    = Source{}
	_ chain.TileReader = Source{}
	_ chain.TileReader = (*Store)(nil)
)

// Source returns the store as a source of verification.
func (s *Store) Source() Source { return Source{s} }

// Size returns the number of entries. If the database's log shows that later entries were lost, it counts
// one of them.
func (src Source) Size() uint64 {
	size := src.store.Meta().Head.Size
	if src.store.lost != nil {
		size++
	}
	return size
}

// Grow returns the current head and root.
func (src Source) Grow(context.Context) (chain.Head, chain.Hash, error) {
	m := src.store.Meta()
	return m.Head, m.Root, nil
}

// Records yields the entries of [from, to) in order.
func (src Source) Records(ctx context.Context, from, to uint64) iter.Seq2[chain.Record, error] {
	s := src.store
	return func(yield func(chain.Record, error) bool) {
		for from < to {
			batch, err := src.read(ctx, from, to)
			for _, rec := range batch {
				if !yield(rec, nil) {
					return
				}
			}
			if err != nil {
				yield(chain.Record{}, badEntry(s.failRead(err)))
				return
			}
			from += uint64(len(batch))
		}
	}
}

// read returns entries from from on, and the error that ended them.
func (src Source) read(ctx context.Context, from, to uint64) (batch []chain.Record, err error) {
	s := src.store
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if err := s.enter(); err != nil {
		return nil, err
	}
	defer s.leave()
	size := s.Meta().Head.Size
	if s.lost != nil && from == size {
		return nil, s.lost
	}
	if to > src.Size() {
		return nil, errBeyond(to-1, size)
	}
	to = min(to, size)
	err = s.Reader(ctx, ReachPeers).consistent(func(v viewReader) error {
		batch, err = v.records(span{from, to}, false, segments.Beside)
		return err
	})
	return batch, err
}

// ReadTile returns a full tile.
func (src Source) ReadTile(level int, index uint64, _ int) ([]byte, error) {
	s := src.store
	if err := s.enter(); err != nil {
		return nil, err
	}
	defer s.leave()
	tile, err := s.unbounded().fullTile(level, index)
	if err != nil {
		return nil, badEntry(s.failRead(err))
	}
	return tile, nil
}

// HasTileRoot reports whether the store keeps only the root of a full tile of level 0, and that is the given one. If not,
// ReadTile has the tile or the error.
func (src Source) HasTileRoot(index uint64, root chain.Hash) bool {
	s := src.store
	if s.enter() != nil {
		return false
	}
	defer s.leave()
	var stored []byte
	err := s.unbounded().consistent(func(v viewReader) (err error) {
		stored, err = v.storedTile(0, index)
		return err
	})
	return err == nil && segments.IsShort(stored) && segments.TileRoot(stored) == root
}

// Slot returns what the index has for a key. Unlike Store.Find, it doesn't read the entry that the slot
// points to: the verifier has the entry already, and must compare them itself.
func (src Source) Slot(key chain.Key) (chain.Slot, bool, error) {
	s := src.store
	if err := s.enter(); err != nil {
		return chain.Slot{}, false, err
	}
	defer s.leave()
	d := s.keys.digest(key)
	slot, ok, err := s.slot(s.view.Load(), key, &d)
	if err != nil {
		err = s.failRead(fmt.Errorf("find key: %w", err))
	}
	return slot, ok, err
}

// CheckIndexes passes once over the rows of a read-only store's indexes, and looks
// for tables that no ledger has. It does nothing in a store that others write.
func (src Source) CheckIndexes(ctx context.Context) error {
	_, wait := src.StartIndexCheck(ctx, false, nil)
	return wait()
}

// StartIndexCheck starts CheckIndexes in the background. wait returns its result, and must be called before the store is
// closed. progress, unless nil, is called on other goroutines until then, by one at a time.
//
// see takes some consecutive entries of one tile that the caller has read, so that the check needn't read them again. Pass
// each entry at most once. If slots is set, see reports whether Slot would return each as sealed, at its own sequence. That is
// much faster than Slot. But false means nothing, and it confirms only all entries of a tile. see is safe for concurrent use.
func (src Source) StartIndexCheck(ctx context.Context, slots bool, progress func(percent int)) (see func([]chain.Entry) bool, wait func() error) {
	s := src.store
	seeNothing := func([]chain.Entry) bool { return false }
	if !s.readOnly {
		return seeNothing, func() error { return nil }
	}
	if err := s.enter(); err != nil {
		return seeNothing, func() error { return err }
	}
	c := s.startRowCheck(ctx, s.view.Load(), progress)
	see = func(entries []chain.Entry) bool {
		c.seen.Add(entries)
		for i := range entries {
			if err := s.index.CheckMarked(&entries[i].Record); err != nil {
				c.unmarked.CompareAndSwap(nil, new(err))
			}
		}
		if !slots {
			return false
		}
		c.summed.Wait()
		return c.sums != nil && c.sums.match(entries)
	}
	return see, sync.OnceValue(func() error {
		defer s.leave()
		return badEntry(s.guardOpen(c.wait))
	})
}

// part converts CorruptError.Part to the verifier's name for it.
func part(corrupt string) chain.Part {
	switch corrupt {
	case "header":
		return chain.PartHeader
	case "envelope":
		return chain.PartEnvelope
	case "tile":
		return chain.PartTile
	case "index":
		return chain.PartIndex
	}
	return chain.PartRecord
}

// badEntry turns damage at a known entry into a *chain.BadEntryError.
func badEntry(err error) error {
	var c *CorruptError
	if !errors.As(err, &c) || !c.HasSequence {
		return err
	}
	return &chain.BadEntryError{Sequence: c.Sequence, Part: part(c.Part), Err: err}
}
