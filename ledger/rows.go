package ledger

import (
	"context"
	"errors"
	"strings"
)

// This file contains the checks that verification of a stopped store makes besides those of the
// entries. They take one pass over the indexes.

// singleTables have one row each, whose key is only the letter. stagingTables follow the staging
// prefix.
const (
	singleTables  = "FMPSU"
	mainTables    = "behikoprtw"
	stagingTables = "MSbehikoprtw"
)

// checkRows returns an error if there are rows of unknown tables, slots or postings of entries that
// don't exist, or missing postings.
func (s *Store) checkRows(ctx context.Context, v *view) error {
	if err := s.checkTables(); err != nil {
		return err
	}
	spaces := []space{mainSpace}
	if v.moving {
		spaces = append(spaces, stagingSpace)
	}
	for _, sp := range spaces {
		if err := s.checkSlots(ctx, sp, v); err != nil {
			return err
		}
	}
	for _, index := range indexes {
		if err := s.checkPostings(ctx, spaces, index.table, v); err != nil {
			return err
		}
	}
	return s.checkSearchIndex(ctx, v)
}

// checkTables checks the first row of each table, and returns an error if a table is unknown.
func (s *Store) checkTables() (err error) {
	iter, err := s.db.NewIter(nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, iter.Close()) }()
	for ok := iter.First(); ok; {
		key := iter.Key()
		known, n := false, min(1, len(key))
		switch letter := string(key[:n]); {
		case strings.Contains(singleTables, letter):
			// No other row may begin with this letter.
			if known = len(key) == 1; known {
				ok = iter.Next()
				continue
			}
		case len(key) > 1 && key[0] == stagingPrefix:
			known, n = strings.IndexByte(stagingTables, key[1]) >= 0, 2
		default:
			known = len(key) > 1 && strings.Contains(mainTables, letter)
		}
		if !known {
			return corrupt("database", nil, "row %q belongs to no table", key)
		}
		after := keyAfter(append([]byte(nil), key[:n]...))
		ok = iter.SeekGE(after)
	}
	return iter.Error()
}

// checkSlots checks that no slot points beyond the head, even those of keys without an entry.
func (s *Store) checkSlots(ctx context.Context, sp space, v *view) error {
	n := 0
	return s.each(sp, tableID, func(key, value []byte) error {
		if n++; n%filterChunk == 0 && ctx.Err() != nil {
			return ctx.Err()
		}
		return checkSlotRow(key, value, v.meta.Head.Size)
	})
}

// checkSlotRow checks a row of the ID index in a chain of size entries.
func checkSlotRow(key, value []byte, size uint64) error {
	slot, _, ok := decodeSlot(value)
	switch {
	case !ok:
		return corrupt("index", nil, "the slot in row %q is malformed", key)
	case slot.Sequence >= size:
		return corruptAt("index", slot.Sequence, nil, "a slot points beyond the head, the chain has %d entries", size)
	}
	return nil
}

// checkPostings checks that an index has one posting per entry, and none beyond the head.
func (s *Store) checkPostings(ctx context.Context, spaces []space, t table, v *view) error {
	n, size := uint64(0), v.meta.Head.Size
	for _, sp := range spaces {
		err := s.each(sp, t, func(key, value []byte) error {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			list, err := postingsOfRow(sp, t, key, value, size)
			if err != nil {
				return err
			}
			if sp == mainSpace && v.moving && v.promoted.contains(list[0]) {
				return nil // already moved, and counted in staging
			}
			n += uint64(len(list))
			return nil
		})
		if err != nil {
			return err
		}
	}
	return checkPostingCount(t, n, size)
}

// postingsOfRow checks and returns a posting list in a chain of size entries.
func postingsOfRow(sp space, t table, key, value []byte, size uint64) ([]uint64, error) {
	_, first, ok := splitPostingKey(key, sp)
	if !ok {
		return nil, corrupt("index", nil, "a posting list of %q has malformed key %q", t, key)
	}
	list, ok := decodePostings(first, value)
	if !ok {
		return nil, corruptAt("index", first, nil, "a posting list of %q is malformed", t)
	}
	if last := list[len(list)-1]; last >= size {
		return nil, corruptAt("index", last, nil, "a posting of %q is beyond the head, the chain has %d entries", t, size)
	}
	return list, nil
}

func checkPostingCount(t table, n, size uint64) error {
	if n != size {
		return corrupt("index", nil, "index %q has %d postings, the chain has %d entries", t, n, size)
	}
	return nil
}
