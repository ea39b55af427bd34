package index

import (
	"context"
	"encoding/binary"
	"errors"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/timing/backoff"
	"github.com/exonode/exonode/node/ledger/segments"
)

// Commits gather the newest section in memory, and a goroutine stores it once it is complete. The backfill reads the
// sections that commits haven't seen: those of a catch-up, of a release without this index, or all after a rebuild. Any
// section may be missing, and searches then read its headers.
//
// Headers and acts never change, so rows never change either. A section's rows are one batch, which follows those of its
// entries in Pebble's log. A crash therefore leaves only whole sections, and none beyond the head.
//
// The same commits and the same backfill supply the name index (names.go).

// background is the state of the goroutines that extend the index and purge names.
type background struct {
	// jobs counts the backfill and the goroutines that store a section. purge counts the purge.
	jobs, purge sync.WaitGroup

	// mu guards the following fields.
	mu sync.Mutex
	// stopped is set once neither the backfill nor the purge may start.
	stopped bool
	// begun is the number of sections that were left to a goroutine.
	begun uint64
	// cancelBackfill is nil unless the backfill runs. again makes it start another pass.
	cancelBackfill context.CancelFunc
	again          bool
	// retry starts the backfill after a pass that has failed. It may be nil.
	retry  *time.Timer
	delays backoff.Delays
	// cancelPurge is nil until the purge runs.
	cancelPurge context.CancelFunc
}

// summaries is a value of Index.stored.
type summaries []*summary

func (list summaries) of(section uint64) *summary {
	if section >= uint64(len(list)) {
		return nil
	}
	return list[section]
}

func (x *Index) summaries() summaries {
	if list := x.stored.Load(); list != nil {
		return *list
	}
	return nil
}

// Unindexed returns the number of entries in the complete sections that the search index lacks. Searches read those entries.
func (x *Index) Unindexed() (entries uint64) {
	list := x.summaries()
	for section := range x.store.Size() / SectionSize {
		if list.of(section) == nil || x.lacksNames(section) {
			entries += SectionSize
		}
	}
	return entries
}

// LoadSummaries reads which sections the index has. Until then, all count as missing.
func (x *Index) LoadSummaries() error { return wrap("load the search index", x.loadSummaries()) }

func (x *Index) loadSummaries() error {
	size := x.store.Size()
	var list []*summary
	err := x.eachWithPrefix(summaryPrefix, func(key, value []byte) error {
		sum := new(summary)
		if n, _ := binary.Decode(value, binary.BigEndian, sum); n == 0 || n != len(value) || len(key) != len(summaryKey(0)) {
			return x.corrupt("database", nil, "row %q is malformed", key)
		}
		section := seqOf(key)
		if section >= size/SectionSize {
			return x.corrupt("index", nil, "the search index has section %d, the chain has %d entries", section, size)
		}
		missing := make([]*summary, section-uint64(len(list)))
		list = append(list, missing...)
		list = append(list, sum)
		return nil
	})
	x.stored.Store(&list)
	return err
}

// Gather adds committed entries to the open section, if that has all earlier ones. Only the writer calls it.
func (x *Index) Gather(entries []chain.Sealing) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for i := range entries {
		e := &entries[i]
		if e.Sequence%SectionSize == 0 {
			x.open = x.newSectionBuilder(e.Sequence/SectionSize, x.open)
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
		if x.open.entries.to%SectionSize == 0 {
			x.full = append(x.full, x.open)
		}
	}
}

// openSection returns the newest section, up to an entry of it or further. After a start or a catch-up, it reads the
// section from the disk, and lets commits continue it. It returns nil if that fails.
func (r Reader) openSection(to uint64) *sectionBuilder {
	x := r.index
	entries := sectionSpan((to - 1) / SectionSize)
	if b := x.copyOfOpen(span{entries.from, to}); b != nil {
		return b
	}
	b := x.newSectionBuilder(entries.from/SectionSize, nil)
	r = r.local()
	if err := r.readSection(b, min(entries.to, x.store.Size())); err != nil {
		return nil
	}
	if x.names.named(entries.from / SectionSize) {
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
func (x *Index) copyOfOpen(entries span) *sectionBuilder {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.open == nil || x.open.entries.from != entries.from || x.open.entries.to < entries.to {
		return nil
	}
	return new(*x.open)
}

// StartWork starts the work on the sections that are complete. The writer calls it after loading the index, and
// whenever Store.Size reflects another batch.
func (x *Index) StartWork() {
	x.work.mu.Lock()
	defer x.work.mu.Unlock()
	x.startNamePurge()
	for _, b := range x.full {
		if b.entries.from == x.work.begun*SectionSize {
			x.work.begun++
			x.work.jobs.Go(func() {
				x.addNames(b.entries.from/SectionSize, &b.erasable, "")
				_ = x.storeSection(b) // after an error, the store is closed or has failed
			})
		}
	}
	x.full = nil
	if x.work.begun < x.store.Size()/SectionSize {
		x.work.begun = x.store.Size() / SectionSize
		x.startBackfill()
	}
}

// storeSection adds a complete section to the index.
func (x *Index) storeSection(b *sectionBuilder) error {
	section := b.entries.from / SectionSize
	sum := b.summary()
	err := x.store.Write("extend the search index", func() error { return x.writeSection(b, sum) })
	if err != nil {
		return err
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	list := []*summary(x.summaries())
	if n := uint64(len(list)); section < n {
		list = slices.Clone(list)
	} else {
		list = append(list, make([]*summary, section+1-n)...)
	}
	list[section] = sum
	x.stored.Store(&list)
	return nil
}

// writeSection applies a section's rows as one batch.
func (x *Index) writeSection(b *sectionBuilder, sum *summary) error {
	batch := x.db.NewBatchWithSize(48 * SectionSize)
	for key, row := range b.rows() {
		if err := batch.Set(key, x.codec.encode(key, row), nil); err != nil {
			return err
		}
	}
	if err := batch.Set(summaryKey(b.entries.from/SectionSize), sum.row(), nil); err != nil {
		return err
	}
	if err := x.db.Apply(batch, pebble.NoSync); err != nil {
		return err
	}
	return batch.Close()
}

func (s *summary) row() []byte {
	row, _ := binary.Append(nil, binary.BigEndian, s) // its size is fixed
	return row
}

// startBackfill makes the backfill pass over the sections once more. Callers hold work.mu.
func (x *Index) startBackfill() {
	if x.work.stopped {
		return
	}
	x.work.again = true
	if x.work.cancelBackfill != nil {
		return
	}
	var ctx context.Context
	ctx, x.work.cancelBackfill = context.WithCancel(context.Background())
	x.work.jobs.Go(func() { x.runBackfill(ctx) })
}

// runBackfill makes passes while they are asked for. If the last one fails, it schedules another attempt.
func (x *Index) runBackfill(ctx context.Context) {
	var err error
	x.work.mu.Lock()
	defer x.work.mu.Unlock()
	for x.work.again && ctx.Err() == nil {
		x.work.again = false
		sections := x.work.begun
		x.work.mu.Unlock()
		err = x.backfill(ctx, sections)
		x.work.mu.Lock()
	}
	done := err == nil || ctx.Err() != nil || x.storeFailed()
	x.stopBackfill()
	x.work.cancelBackfill = nil
	if done {
		x.work.delays = backoff.Delays{}
		return
	}
	if x.work.delays.First == 0 {
		x.work.delays = backoff.Delays{First: 2 * time.Second, Max: 5 * time.Minute}
		x.log.Warn("the search index lacks entries that can't be read now; searches among them are slower", "error", err)
	}
	x.work.retry = time.AfterFunc(x.work.delays.Next(), x.requestBackfill)
}

// RetryBackfill starts the backfill at once if a pass has ever failed. Call it when more entries may have become readable.
func (x *Index) RetryBackfill() {
	x.work.mu.Lock()
	defer x.work.mu.Unlock()
	if x.work.retry != nil {
		x.startBackfill()
	}
}

// requestBackfill is like startBackfill, for callers that don't hold work.mu.
func (x *Index) requestBackfill() {
	x.work.mu.Lock()
	defer x.work.mu.Unlock()
	x.startBackfill()
}

// stopBackfill ends the current pass, and prevents the next attempt. Callers hold work.mu.
func (x *Index) stopBackfill() {
	if x.work.cancelBackfill != nil {
		x.work.cancelBackfill()
	}
	if x.work.retry != nil {
		x.work.retry.Stop()
	}
}

// backfillOrder yields the first sections. It begins with the newest segment, but goes through each segment forwards.
func backfillOrder(sections uint64) iter.Seq[uint64] {
	const perSegment = segments.Length / SectionSize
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
	if err := r.readSection(b, b.entries.from+SectionSize); err != nil {
		return err
	}
	return r.index.storeSection(b)
}

// backfill adds those of the first sections that are missing. It passes over entries that can't be read now, and returns the
// last such error.
func (x *Index) backfill(ctx context.Context, sections uint64) (unread error) {
	r := x.ownReader(ctx)
	pace := x.store.NewPacer()
	localOnly := false
	someLost := false
	var b *sectionBuilder
	for section := range backfillOrder(sections) {
		stored := x.summaries().of(section) != nil
		if stored && !x.lacksNames(section) {
			continue
		}
		var err error
		if !stored {
			b = x.newSectionBuilder(section, b)
			err = r.backfillSection(b)
		}
		if err == nil && x.lacksNames(section) {
			err = r.backfillNames(section)
		}
		if err == nil && x.Unindexed() > segments.Length { // a few sections are done at once
			err = pace(ctx)
		}
		switch fault, archived := errors.AsType[*segments.ArchiveError](err); {
		case err == nil:
		case errors.As(err, new(*chain.LostError)):
			someLost = true
		case !x.store.IsEntryDamage(err):
			return err
		case localOnly && archived: // the first error says why
		default:
			unread = err
			if archived && !fault.Wrong() {
				r = r.local()
				localOnly = true
			}
		}
	}
	if unread != nil || someLost {
		return unread
	}
	return x.dropOldIndex()
}

// oldPrefix begins the rows of the search index that release a88cfd9c stored. Nothing reads them.
const oldPrefix = table + "\xff"

func (x *Index) dropOldIndex() error {
	return x.store.Write("delete the old search index", func() error {
		from := []byte(oldPrefix)
		to := keyAfter([]byte(oldPrefix))
		if key, err := x.lastKey(from, to); err != nil || key == nil {
			return err
		}
		return x.db.DeleteRange(from, to, pebble.NoSync)
	})
}
