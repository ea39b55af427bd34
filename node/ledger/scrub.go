package ledger

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/index"
	"github.com/exonode/exonode/node/ledger/segments"
)

// scrubBytes is roughly how much Scrub reads per step.
const scrubBytes = 1 << 20

// Scrub reads everything that the store had on disk when it began: the entries, the database's files and the
// indexes. It may run beside all other calls. It repairs damaged entries, and continues past those that
// it can't repair, which Unrepaired then reports. Other damage fails the store.
//
// It calls step after about every MiB, and at the end, with its progress and the bytes that it has read
// since the last call. It holds no lock or snapshot meanwhile, so step may sleep. An error of step ends
// the pass.
func (s *Store) Scrub(ctx context.Context, step func(done, total uint64, bytes int) error) error {
	if s.readOnly {
		return ErrReadOnly
	}
	c := scrub{store: s, ctx: ctx, step: step, view: s.view.Load()}
	phases := []func() error{c.files, c.entries, c.slots, c.sections}
	for _, postings := range indexes {
		phases = append(phases, func() error { return c.postings(postings.table) })
	}
	if c.view.inRows {
		phases = phases[:1] // the tables have everything
	}
	c.size = c.view.meta.Head.Size
	c.total = uint64(len(phases)) * c.size
	for _, phase := range phases {
		if err := phase(); err != nil {
			return err
		}
		c.before += c.size
	}
	return step(c.total, c.total, c.bytes)
}

// scrub is the state of a pass. Each of its phases counts as one step per entry.
type scrub struct {
	store *Store
	ctx   context.Context
	step  func(done, total uint64, bytes int) error
	// view is the store when the pass began. It has size entries.
	view *view
	size uint64
	// before counts the steps of earlier phases.
	before, total uint64
	// bytes were read since the last call of step.
	bytes int
}

// advance notes that the phase has read some more bytes, and has done this many steps.
func (c *scrub) advance(done uint64, bytes int) error {
	c.bytes += bytes
	if c.bytes < scrubBytes || c.ctx.Err() != nil {
		return c.ctx.Err()
	}
	bytes = c.bytes
	c.bytes = 0
	return c.step(c.before+min(done, c.size), c.total, bytes)
}

// entries checks all parts of each entry, its link and its envelopes' hashes.
func (c *scrub) entries() error {
	s := c.store
	var previous chain.Hash // zero after a skipped entry
	var tried uint64        // the end of the entries that were found damaged
	for seq, opened := uint64(0), uint64(0); seq < c.size; {
		segment, err := s.files.At(seq)
		if err == nil && segment.Tier == segments.Archived {
			seq = segment.To
			previous = chain.Hash{}
			err = c.stub(segment)
		}
		if err != nil {
			return err
		} else if segment.Tier == segments.Archived {
			continue
		}
		var batch []segments.Entry
		err = s.reading(func() (err error) {
			if seq >= opened {
				opened = segment.To
				if err := s.files.ReopenLocal(); err != nil {
					return err
				}
			}
			return s.unbounded().consistent(func(viewReader) (err error) {
				batch, err = c.read(seq)
				return err
			})
		})
		if IsArchiveFailure(err) { // the segment has just been evicted
			continue
		} else if err != nil {
			return err
		}
		if len(batch) == 0 && seq >= tried {
			tried = c.repair(seq)
			continue
		}
		if len(batch) == 0 {
			s.damage.note(span{seq, seq + 1})
			run, _ := s.damage.overlap(span{seq, seq + 1})
			seq = max(seq+1, min(run.to, tried))
			previous = chain.Hash{}
		}
		size := 0
		for i := range batch {
			e := &batch[i]
			if previous, err = checkEntry(seq, e, previous); err != nil {
				return s.fail(err)
			}
			if err := s.index.CheckMarked(&chain.Record{Sequence: seq, Envelope: e[segments.Envelope], Beside: e[segments.Beside]}); err != nil {
				return s.fail(err)
			}
			size += len(e[segments.Header]) + len(e[segments.Envelope]) + len(e[segments.Beside]) + len(e[segments.Tiles])
			seq++
		}
		if err := c.advance(seq, size); err != nil {
			return err
		}
	}
	if head := c.view.meta.Head; previous != head.Hash && !previous.IsZero() {
		return s.fail(corruptAt("header", head.Size-1, nil, "its hash is %s, want the head's hash %s", previous, head.Hash))
	}
	return nil
}

// stub checks the stub of an archived segment. The archiver's scrub reads the objects.
func (c *scrub) stub(segment segments.Segment) error {
	s := c.store
	var stored segments.Copy
	err := s.reading(func() (err error) {
		if err = s.files.ReopenLocal(); err == nil {
			stored, err = s.files.CopyOf(segment)
		}
		return err
	})
	if err != nil {
		return err
	}
	if stored.Name == "" {
		c.repair(segment.From)
	}
	return c.advance(segment.To, int(s.files.Bytes(segment)))
}

// read returns the intact entries from seq on. It returns none if that entry is damaged.
func (c *scrub) read(seq uint64) (batch []segments.Entry, err error) {
	files := c.store.files
	err = files.Read(seq, min(c.size, seq+8*scanEntries), false, segments.Tiles, scrubBytes, func(_ uint64, e *segments.Entry) {
		batch = append(batch, *e)
	})
	if len(batch) > 0 {
		return batch, nil
	}
	if !errors.As(err, new(*segments.DamageError)) {
		return nil, err
	}
	remains, err := files.Salvage(seq)
	if err != nil || remains.Damage != nil {
		return nil, err
	}
	return []segments.Entry{remains.Entry}, nil
}

// repair tries to repair the damage at an entry, and returns where it ends.
func (c *scrub) repair(seq uint64) uint64 {
	ctx, cancel := context.WithCancel(c.ctx)
	defer cancel()
	h := c.store.damage.healer.Load()
	if h != nil {
		stop := context.AfterFunc(h.ctx, cancel)
		defer stop()
	}
	next, _ := c.store.repairAt(ctx, h, seq) // runRepairs tries again, and logs why it fails
	return next
}

// checkEntry checks an entry against its header, and against the previous entry's hash unless that is
// zero. It returns the entry's hash.
func checkEntry(seq uint64, e *segments.Entry, previous chain.Hash) (chain.Hash, error) {
	r := chain.Record{Sequence: seq, Header: e[segments.Header], Envelope: e[segments.Envelope], Beside: e[segments.Beside]}
	h, err := decodeHeader(seq, r.Header)
	switch {
	case err != nil:
	case h.Previous != previous && !previous.IsZero():
		err = corruptAt("header", seq, nil, "it links to %s, the previous entry has hash %s", h.Previous, previous)
	case r.Envelope != nil && chain.EnvelopeHash(r.Envelope) != h.Envelope.Hash:
		err = corruptAt("envelope", seq, nil, "it does not match its header")
	case r.Beside != nil:
		if _, bad := r.Check(); bad != nil {
			err = corruptAt("envelope", seq, bad, "it does not match its header")
		}
	}
	return chain.HeaderHash(r.Header), err
}

// slots checks the ID index, and that there are no unknown tables.
func (c *scrub) slots() error {
	if err := c.store.reading(c.store.checkTables); err != nil {
		return err
	}
	var n uint64
	return c.rows(tableID, &n, func(key, value []byte, size uint64) error {
		n++
		return checkSlotRow(key, value, size)
	})
}

// postings checks that an index has one posting per entry. It leaves out the entries whose rows were
// still being moved when the pass began.
func (c *scrub) postings(t table) error {
	settled := c.size
	if c.view.moving {
		settled = c.view.promoted.from
	}
	var n uint64
	err := c.rows(t, &n, func(key, value []byte, size uint64) error {
		list, err := postingsOfRow(mainSpace, t, key, value, size)
		if err == nil && list[0] < settled {
			n += uint64(len(list))
		}
		return err
	})
	if err != nil {
		return err
	}
	return c.store.failRead(checkPostingCount(t, n, settled))
}

// rows calls check for each row of a table, with the chain's size when the row was read. check
// advances done.
func (c *scrub) rows(t table, done *uint64, check func(key, value []byte, size uint64) error) error {
	s := c.store
	for next := appendTable(nil, mainSpace, t); next != nil; {
		read := 0
		err := s.reading(func() (err error) {
			s.mu.Lock()
			iter, err := s.db.NewIter(&pebble.IterOptions{LowerBound: next, UpperBound: tableEnd(mainSpace, t)})
			size := s.Meta().Head.Size
			s.mu.Unlock()
			if err != nil {
				return err
			}
			defer func() { err = errors.Join(err, iter.Close()) }()
			for ok := iter.First(); ok; ok = iter.Next() {
				if read >= scrubBytes {
					next = bytes.Clone(iter.Key())
					return nil
				}
				value, err := iter.ValueAndErr()
				if err == nil {
					err = check(iter.Key(), value, size)
				}
				if err != nil {
					return fmt.Errorf("check table %q: %w", t, err)
				}
				read += len(iter.Key()) + len(value)
			}
			next = nil
			return iter.Error()
		})
		if err == nil {
			err = c.advance(*done, read)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// sections compares the search index and the name index with the entries.
func (c *scrub) sections() error {
	isDamaged := func(entries segments.Range) bool {
		_, found := c.store.damage.overlap(span{entries.From, entries.To})
		return found
	}
	pass := index.ScrubPass{Size: c.size, Damaged: isDamaged, Advance: c.advance}
	return c.store.Reader(c.ctx, ReachPeers).index().Scrub(pass)
}
