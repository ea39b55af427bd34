package ledger

import (
	"cmp"
	"context"
	"errors"
	"math"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/exonode/exonode/node/ledger/index"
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

// rowCheck is a running check of a store's indexes. Its passes run concurrently.
type rowCheck struct {
	passes sync.WaitGroup
	errors []error // by pass
	// sums is set before summed is done. It stays nil if keys must be looked up one by one.
	sums   *slotSums
	summed sync.WaitGroup
	seen   *index.Seen
	// unmarked is the first error of CheckMarked for an entry that the verifier has seen.
	unmarked atomic.Pointer[error]
}

// checkRows returns an error if there are rows of unknown tables, slots or postings of entries that
// don't exist, missing postings, or damaged files.
func (s *Store) checkRows(ctx context.Context, v *view) error {
	return s.startRowCheck(ctx, v, nil).wait()
}

// startRowCheck starts the passes of checkRows. It calls progress, unless nil, from one goroutine at a time.
func (s *Store) startRowCheck(ctx context.Context, v *view, progress func(percent int)) *rowCheck {
	c := new(rowCheck)
	c.seen = index.NewSeen()
	spaces := []space{mainSpace}
	if v.moving {
		spaces = append(spaces, stagingSpace)
	}
	// A pass over the rows doesn't read the files' filters, on which lookups depend.
	checkFiles := sync.OnceValue(func() error { return s.checkTableFiles(ctx, Options{}, math.MaxUint64) })
	passes := []func(context.Context) error{
		func(context.Context) error { return s.checkTables() },
		func(ctx context.Context) error {
			defer c.summed.Done()
			for _, sp := range spaces {
				sums, err := s.sumSlots(ctx, sp, v)
				if err != nil {
					return err
				}
				if v.moving {
					continue
				}
				if err := checkFiles(); err == nil { // otherwise, the last pass reports it
					c.sums = sums
				}
			}
			return nil
		},
	}
	for _, postings := range indexes {
		passes = append(passes, func(ctx context.Context) error { return s.checkPostings(ctx, spaces, postings.table, v) })
	}
	passes = append(passes, func(ctx context.Context) error {
		r := s.Reader(ctx, ReachPeers).entered()
		return r.index().Verify(c.seen, func(n uint64) { countChecked(ctx, n) })
	})
	passes = append(passes, func(context.Context) error { return checkFiles() })

	c.errors = make([]error, len(passes))
	c.summed.Add(1)
	count := percentage(len(passes), v.meta.Head.Size, progress)
	for i, pass := range passes {
		c.passes.Go(func() {
			passCtx := context.WithValue(ctx, checkedKey{}, func(n uint64) { count(i, n) })
			c.errors[i] = pass(passCtx)
			count(i, math.MaxUint64)
		})
	}
	return c
}

// wait returns the error of the first pass that failed, whichever failed earliest. Call it once.
func (c *rowCheck) wait() error {
	c.seen.End()
	c.passes.Wait()
	if err := c.unmarked.Load(); err != nil {
		c.errors = append(c.errors, *err)
	}
	return cmp.Or(c.errors...)
}

// percentage returns a function with which each of several passes counts the entries that it has checked.
func percentage(passes int, size uint64, progress func(percent int)) func(pass int, n uint64) {
	var mu sync.Mutex
	var sum uint64
	checked := make([]uint64, passes)
	return func(pass int, n uint64) {
		mu.Lock()
		defer mu.Unlock()
		n = min(n, size-checked[pass])
		checked[pass] += n
		sum += n
		if n > 0 && progress != nil {
			progress(int(100 * sum / size / uint64(passes)))
		}
	}
}

type checkedKey struct{}

// countChecked tells the user that a pass of checkRows has checked the rows of n more entries.
func countChecked(ctx context.Context, n uint64) {
	if count, ok := ctx.Value(checkedKey{}).(func(uint64)); ok {
		count(n)
	}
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
		known := false
		n := min(1, len(key))
		switch letter := string(key[:n]); {
		case strings.Contains(singleTables, letter):
			// No other row may begin with this letter.
			known = len(key) == 1
			if known {
				ok = iter.Next()
				continue
			}
		case len(key) > 1 && key[0] == stagingPrefix:
			known = strings.IndexByte(stagingTables, key[1]) >= 0
			n = 2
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
	n := uint64(0)
	counted := uint64(0)
	size := v.meta.Head.Size
	for _, sp := range spaces {
		err := s.each(sp, t, func(key, value []byte) error {
			if n-counted >= filterChunk {
				countChecked(ctx, n-counted)
				counted = n
			}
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
