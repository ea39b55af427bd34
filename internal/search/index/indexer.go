package ledger

import (
	"context"
	"encoding/binary"
	"errors"
	"iter"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/helpers/backoff"
	"github.com/exonode/exonode/ledger/segments"
)

// Commits gather the newest section in memory, and a goroutine stores it once it is complete. The backfill reads the
// sections that commits haven't seen: those of a catch-up, of a release without this index, or all after a rebuild. Any
// section may be missing, and searches then read its headers.
//
// Headers and acts never change, so rows never change either. A section's rows are one batch, which follows those of its
// entries in Pebble's log. A crash therefore leaves only whole sections, and none beyond the head.
//
// The same commits and the same backfill supply the name index (nameindex.go).

// searchIndex is the state of the search index.
type searchIndex struct {
	// stored has the summaries by section, and nil for a section that is missing. Its slices don't change.
	stored atomic.Pointer[[]*summary]
	// mu guards open, and serialises changes of stored.
	mu sync.Mutex
	// open has the first entries of a recent section, or is nil.
	open  *sectionBuilder
	codec rowCodec

	// Store.mu guards the following fields. full has the sections that a commit has completed, and begun is the number of
	// sections that were left to a goroutine.
	full  []*sectionBuilder
	begun uint64
	// cancel ends the backfill, and is nil unless that runs. again makes it start another pass.
	cancel context.CancelFunc
	again  bool
	// retry starts the backfill after a pass that has failed. It may be nil.
	retry  *time.Timer
	delays backoff.Delays
}

// summaries is a value of searchIndex.stored.
type summaries []*summary

func (list summaries) of(section uint64) *summary {
	if section >= uint64(len(list)) {
		return nil
	}
	return list[section]
}

func (s *Store) summaries() summaries {
	if list := s.index.stored.Load(); list != nil {
		return *list
	}
	return nil
}

// Unindexed returns the number of entries in the complete sections that the search index lacks. Searches read those entries.
func (s *Store) Unindexed() (entries uint64) {
	list := s.summaries()
	for section := range s.Meta().Head.Size / sectionSize {
		if list.of(section) == nil || s.lacksNames(section) {
			entries += sectionSize
		}
	}
	return entries
}

// loadSummaries reads the summaries of the search index.
func (s *Store) loadSummaries(v *view) error {
	var list []*summary
	err := s.eachWithPrefix(summaryPrefix, func(key, value []byte) error {
		sum := new(summary)
		if n, _ := binary.Decode(value, binary.BigEndian, sum); n == 0 || n != len(value) || len(key) != len(summaryKey(0)) {
			return corrupt("database", nil, "row %q is malformed", key)
		}
		section := seqOf(key)
		if section >= v.meta.Head.Size/sectionSize {
			return corrupt("index", nil, "the search index has section %d, the chain has %d entries", section, v.meta.Head.Size)
		}
		missing := make([]*summary, section-uint64(len(list)))
		list = append(list, missing...)
		list = append(list, sum)
		return nil
	})
	s.index.stored.Store(&list)
	return err
}

// eachWithPrefix passes some rows to a function, in order, until that fails.
func (s *Store) eachWithPrefix(prefix string, use func(key, value []byte) error) error {
	iter, err := s.db.NewIter(&pebble.IterOptions{LowerBound: []byte(prefix), UpperBound: keyAfter([]byte(prefix))})
	if err != nil {
		return err
	}
	for ok := iter.First(); ok && err == nil; ok = iter.Next() {
		var value []byte
		if value, err = iter.ValueAndErr(); err == nil {
			err = use(iter.Key(), value)
		}
	}
	return errors.Join(err, iter.Close())
}

// gather adds committed entries to the open section, if that has all earlier ones. Callers hold mu.
func (s *Store) gather(entries []chain.Sealing) {
	x := &s.index
	x.mu.Lock()
	defer x.mu.Unlock()
	for i := range entries {
		e := &entries[i]
		if e.Sequence%sectionSize == 0 {
			x.open = newSectionBuilder(e.Sequence/sectionSize, x.open)
		}
		if x.open == nil || x.open.entries.to != e.Sequence {
			continue
		}
		envelope := func() ([]byte, error) { return e.Envelope, nil }
		if err := x.open.add(e.Header, &e.Layout, envelope); err != nil {
			x.open = nil // the backfill reads the section later
			continue
		}
		x.open.erasable.add(&e.Record)
		if x.open.entries.to%sectionSize == 0 {
			x.full = append(x.full, x.open)
		}
	}
}

// openSection returns the newest section, up to an entry of it or further. After a start or a catch-up, it reads the
// section from the disk, and lets commits continue it. It returns nil if that fails.
func (r Reader) openSection(to uint64) *sectionBuilder {
	x := &r.store.index
	entries := sectionSpan((to - 1) / sectionSize)
	if b := x.copyOfOpen(span{entries.from, to}); b != nil {
		return b
	}
	b := newSectionBuilder(entries.from/sectionSize, nil)
	r.reach = ReachDisk
	if err := r.readSection(b, min(entries.to, r.store.Meta().Head.Size)); err != nil {
		return nil
	}
	if r.store.names.named(entries.from / sectionSize) {
		var err error
		if b.erasable, err = r.readNames(b.entries); err != nil {
			return nil
		}
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.open == nil || x.open.entries.to < b.entries.to {
		x.open = new(*b)
	}
	return b
}

// copyOfOpen returns a copy of the open section if that has the given first entries of a section, and otherwise nil.
func (x *searchIndex) copyOfOpen(entries span) *sectionBuilder {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.open == nil || x.open.entries.from != entries.from || x.open.entries.to < entries.to {
		return nil
	}
	return new(*x.open)
}

// startIndexer starts the work on the sections that are complete. Callers hold mu.
func (s *Store) startIndexer() {
	x := &s.index
	s.startNamePurge()
	for _, b := range x.full {
		if b.entries.from == x.begun*sectionSize {
			x.begun++
			s.background.Go(func() {
				s.addNames(b.entries.from/sectionSize, &b.erasable, "")
				_ = s.storeSection(b) // after an error, the store is closed or has failed
			})
		}
	}
	x.full = nil
	if x.begun < s.Meta().Head.Size/sectionSize {
		x.begun = s.Meta().Head.Size / sectionSize
		s.startBackfill()
	}
}

// storeSection adds a complete section to the index.
func (s *Store) storeSection(b *sectionBuilder) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.leave()
	section := b.entries.from / sectionSize
	sum := b.summary()
	err := s.guard("extend the search index", func() error {
		w := writer{batch: s.db.NewBatchWithSize(48 * sectionSize)}
		for key, row := range b.rows() {
			w.set(key, s.index.codec.encode(key, row))
		}
		w.set(summaryKey(section), sum.row())
		return w.apply(s.db, pebble.NoSync)
	})
	if err != nil {
		return err
	}
	s.index.mu.Lock()
	defer s.index.mu.Unlock()
	list := []*summary(s.summaries())
	if n := uint64(len(list)); section < n {
		list = slices.Clone(list)
	} else {
		list = append(list, make([]*summary, section+1-n)...)
	}
	list[section] = sum
	s.index.stored.Store(&list)
	return nil
}

func (s *summary) row() []byte {
	row, _ := binary.Append(nil, binary.BigEndian, s) // its size is fixed
	return row
}

// startBackfill makes the backfill pass over the sections once more. Callers hold mu.
func (s *Store) startBackfill() {
	x := &s.index
	select {
	case <-s.stop:
		return
	default:
	}
	x.again = true
	if x.cancel != nil {
		return
	}
	var ctx context.Context
	ctx, x.cancel = context.WithCancel(context.Background())
	s.background.Go(func() { s.runBackfill(ctx) })
}

// runBackfill makes passes while they are asked for. If the last one fails, it schedules another attempt.
func (s *Store) runBackfill(ctx context.Context) {
	x := &s.index
	var err error
	s.mu.Lock()
	defer s.mu.Unlock()
	for x.again && ctx.Err() == nil {
		x.again = false
		sections := x.begun
		s.mu.Unlock()
		err = s.backfill(ctx, sections)
		s.mu.Lock()
	}
	done := err == nil || ctx.Err() != nil || s.Err() != nil
	s.stopBackfill()
	x.cancel = nil
	if done {
		x.delays = backoff.Delays{}
		return
	}
	if x.delays.First == 0 {
		x.delays = backoff.Delays{First: 2 * time.Second, Max: 5 * time.Minute}
		s.log.Warn("the search index lacks entries that can't be read now; searches among them are slower", "error", err)
	}
	x.retry = time.AfterFunc(x.delays.Next(), s.requestBackfill)
}

// requestBackfill is like startBackfill, for callers that don't hold mu.
func (s *Store) requestBackfill() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.startBackfill()
}

// stopBackfill ends the current pass, and prevents the next attempt. Callers hold mu.
func (s *Store) stopBackfill() {
	if s.index.cancel != nil {
		s.index.cancel()
	}
	if s.index.retry != nil {
		s.index.retry.Stop()
	}
}

// backfillOrder yields the first sections. It begins with the newest segment, but goes through each segment forwards.
func backfillOrder(sections uint64) iter.Seq[uint64] {
	const perSegment = segments.Length / sectionSize
	return func(yield func(uint64) bool) {
		for end := sections; end > 0; {
			first := (end - 1) / perSegment * perSegment
			for section := first; section < end; section++ {
				if !yield(section) {
					return
				}
			}
			end = first
		}
	}
}

// backfillSection fills an empty builder, and stores its section.
func (r Reader) backfillSection(b *sectionBuilder) error {
	if err := r.readSection(b, b.entries.from+sectionSize); err != nil {
		return err
	}
	return r.store.storeSection(b)
}

// backfill adds those of the first sections that are missing. It passes over entries that can't be read now, and returns the
// last such error.
func (s *Store) backfill(ctx context.Context, sections uint64) (unread error) {
	r := s.Reader(ctx, ReachPeers)
	p := pacer{store: s, copies: s.erasures.Segments}
	someLost := false
	var b *sectionBuilder
	for section := range backfillOrder(sections) {
		stored := s.summaries().of(section) != nil
		if stored && !s.lacksNames(section) {
			continue
		}
		var err error
		if !stored {
			b = newSectionBuilder(section, b)
			err = r.backfillSection(b)
		}
		if err == nil && s.lacksNames(section) {
			err = r.backfillNames(section)
		}
		if err == nil && s.Unindexed() > segments.Length { // a few sections are done at once
			err = p.Pace(ctx)
		}
		switch fault, archived := errors.AsType[*segments.ArchiveError](err); {
		case err == nil:
		case errors.As(err, new(*chain.LostError)):
			someLost = true
		case !IsEntryDamage(err):
			return err
		case r.reach == ReachDisk && archived: // the first error says why
		default:
			unread = err
			if archived && !fault.Wrong() {
				r.reach = ReachDisk
			}
		}
	}
	if unread != nil || someLost {
		return unread
	}
	return s.dropOldIndex()
}
