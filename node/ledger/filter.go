package ledger

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
)

// To commit each event exactly once, the store looks up every event's key, and almost every key is
// new. A filter in memory answers most of these lookups. It contains all keys of both keyspaces, so
// a key that isn't in the filter has no row.
//
// The filter isn't stored. Open creates a new one, and a goroutine fills it from the index while
// the store is already in use. Until that is done, every key may exist. Keys that are written in
// the meantime are added before their batch is applied. So the filter may report an absent key as
// present, but never the reverse. This holds whatever is staged, dropped, promoted, moved or
// redacted, since rows only move from one keyspace to the other.

const (
	// filterBlock is the size of a block in 64-bit words. A block is one cache line, and contains
	// all bits of a key (Putze, Sanders, Singler: Cache-, Hash- and Space-Efficient Bloom Filters,
	// 2007).
	filterBlock = 8
	// filterProbes is the number of bits that a key has in its block.
	filterProbes = 6
	// filterBitsPerKey is the number of bits per key in a full filter. One absent key in a hundred
	// is then reported as present, and a filter with half as much room again replaces it.
	filterBitsPerKey = 12
	// minFilterKeys and maxFilterKeys limit the number of keys that filters are sized for, and so
	// their size to 1.5 MiB and 96 MiB. Above the maximum, more absent keys are reported as
	// present: one in seven at four times as many keys.
	minFilterKeys = 1 << 20
	maxFilterKeys = 1 << 26
)

// filter is a blocked Bloom filter of key digests. Its methods are safe for
// concurrent use.
type filter struct {
	words []uint64 // accessed atomically
	// capacity is the number of keys that the filter is sized for.
	capacity uint64
	// complete is set once the filter contains all rows that existed when it was created.
	complete atomic.Bool
}

func newFilter(capacity uint64) *filter {
	return &filter{words: make([]uint64, capacity*filterBitsPerKey/64/filterBlock*filterBlock), capacity: capacity}
}

// filterCapacity returns a capacity that n keys don't fill soon, between least and maxFilterKeys.
func filterCapacity(n, least uint64) uint64 {
	return min(max(least, n+n/2), maxFilterKeys)
}

// place returns the block of a digest, and the bits that select its probes there. The digest is a
// keyed hash, so its own bits are random enough.
func (f *filter) place(d []byte) (block []uint64, probes uint64) {
	blocks := uint64(len(f.words) / filterBlock)
	n, _ := bits.Mul64(binary.BigEndian.Uint64(d), blocks)
	return f.words[n*filterBlock:][:filterBlock], binary.BigEndian.Uint64(d[8:])
}

// add adds the first idSize bytes of a digest.
func (f *filter) add(d []byte) {
	block, probes := f.place(d)
	for range filterProbes {
		atomic.OrUint64(&block[probes>>6%filterBlock], 1<<(probes%64))
		probes >>= 9
	}
}

// mayHold reports whether a digest may have been added.
func (f *filter) mayHold(d []byte) bool {
	if !f.complete.Load() {
		return true
	}
	block, probes := f.place(d)
	for range filterProbes {
		if atomic.LoadUint64(&block[probes>>6%filterBlock])&(1<<(probes%64)) == 0 {
			return false
		}
		probes >>= 9
	}
	return true
}

// mayHold reports whether a row may exist for a key in either keyspace.
func (s *Store) mayHold(d *keyDigest) bool {
	f := s.filter.Load()
	return f == nil || f.mayHold(d[:idSize])
}

// filterKey adds a key whose row is about to be written. Callers hold mu.
func (s *Store) filterKey(d keyDigest) {
	s.filter.Load().add(d[:idSize])
	s.filtered++
	if s.nextFilter != nil {
		s.nextFilter.add(d[:idSize])
	}
}

// roomInFilter starts a larger filter if the current one is full. Call it before a batch, never
// within one: the new filter would miss the first keys of that batch. Callers hold mu.
func (s *Store) roomInFilter() {
	f := s.filter.Load()
	if s.nextFilter == nil && s.filtered > f.capacity && f.complete.Load() && f.capacity < maxFilterKeys {
		s.growFilter(newFilter(filterCapacity(s.filtered, f.capacity)))
	}
}

// growFilter starts a goroutine that fills next. Once complete, next replaces the current filter,
// if any. Callers hold mu, or have exclusive access to the store.
func (s *Store) growFilter(next *filter) {
	s.nextFilter = next
	for id := range s.unwritten.newer {
		next.add(id[:])
	}
	for _, r := range s.unwritten.rows {
		next.add(r.id[:])
	}
	waiting := uint64(len(s.unwritten.newer) + len(s.unwritten.rows))
	if s.filter.Load() == nil {
		s.filter.Store(next) // incomplete: every key may exist
	}
	s.background.Go(func() {
		n, err := s.fillFilter(next)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.nextFilter = nil
		if err != nil {
			if pebble.IsCorruptionError(err) {
				_ = s.fail(err) // Err reports it
			}
			// Keep the current filter, if any. The next attempt follows after capacity more keys.
			s.filtered = 0
			return
		}
		s.filtered = max(s.filtered, n+waiting)
		next.complete.Store(true)
		s.filter.Store(next)
	})
}

// errStopped stops filling a filter because the store is closing.
var errStopped = errors.New("the store is closing")

// filterChunk is the number of rows to read between checks for cancellation.
const filterChunk = 4096

// fillFilter adds all keys of both keyspaces to next and returns their number. The writer must know
// next already, so that it adds the keys that the snapshot doesn't contain.
func (s *Store) fillFilter(next *filter) (n uint64, err error) {
	if err := s.enter(); err != nil {
		return 0, err
	}
	defer s.leave()
	snapshot := s.db.NewSnapshot()
	defer func() { err = errors.Join(err, snapshot.Close()) }()
	for _, sp := range [...]space{stagingSpace, mainSpace} {
		iter, err := snapshot.NewIter(&pebble.IterOptions{LowerBound: appendTable(nil, sp, tableID), UpperBound: tableEnd(sp, tableID)})
		if err != nil {
			return n, err
		}
		for ok := iter.First(); ok && err == nil; ok = iter.Next() {
			key := iter.Key()
			next.add(key[len(key)-idSize:])
			n++
			if n%filterChunk == 0 {
				select {
				case <-s.stop:
					err = errStopped
				default:
				}
			}
		}
		if err = errors.Join(err, iter.Error(), iter.Close()); err != nil {
			return n, fmt.Errorf("read the id index: %w", err)
		}
	}
	return n, nil
}
