// Package period saves the entries that a report about one period needs, with their proofs. It reads the period, and finds all
// else through indexes, so its cost doesn't depend on the number of other events. It verifies nothing: package auditreport does.
package period

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/extract"
	"github.com/exonode/exonode/cmd/exonode/audit/auditreport"
	"github.com/exonode/exonode/fsm/verifier"
	"github.com/exonode/exonode/gates"
)

// ErasedError names an entry whose payload was erased after the checkpoint. Try again with a newer one.
type ErasedError uint64

func (e ErasedError) Error() string {
	return fmt.Sprintf("a payload of the period was erased after the checkpoint: that of entry %d", uint64(e))
}

// Period is the choice of entries for a report.
type Period struct {
	// First (inclusive) and End (exclusive) are the period's entries.
	First, End uint64

	src  Source
	note *checkpoint.Note
	id   chain.ID
	size uint64
	from int64 // when the period begins
	// outside has the other entries that the report needs.
	outside map[uint64]*act
	// wanted are to be read, and unchecked may need further entries.
	wanted    []uint64
	unchecked []*chain.Entry
	// ended has the entries that end requests, permits and emergencies, as far as they were read.
	ended map[uint64]uint64
	// absent are the period's entries without a payload.
	absent  map[uint64]chain.Erasable
	decided bool // the report has a verdict in or after the period
	named   bool // an entry of the period has erasable names
	// confirming has the sizes of the checkpoints that confirm new signers.
	confirming map[uint64]bool
	expiry     *chain.Expiry
	losses     chain.Losses
}

// act is an entry outside the period. A spare one is dropped if others have the same effect.
type act struct {
	chain.Entry
	spare bool
}

// Find chooses the entries. It keeps those outside the period in memory.
func Find(ctx context.Context, src Source, note *checkpoint.Note, from, to time.Time) (*Period, error) {
	p := &Period{
		src:        src,
		note:       note,
		size:       note.Checkpoint.Size,
		from:       nanos(from),
		outside:    make(map[uint64]*act),
		ended:      make(map[uint64]uint64),
		absent:     make(map[uint64]chain.Erasable),
		confirming: make(map[uint64]bool),
	}
	var err error
	if p.First, err = p.reach(ctx, p.from, 0); err != nil {
		return nil, err
	}
	if p.End, err = p.reach(ctx, nanos(to), p.First); err != nil {
		return nil, err
	}
	if p.First == p.End {
		return nil, fmt.Errorf("%w, among the %d that the checkpoint covers", auditreport.ErrEmpty, p.size)
	}
	p.want(p.First-1, p.End, p.size-1)
	steps := []func(context.Context) error{p.readPeriod, p.readActs, p.readPermits, p.readVerdict, p.readRedactions, p.complete}
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return nil, err
		}
	}
	p.dropSweeps()
	p.dropCheckpoints()
	return p, nil
}

// nanos returns a time in Unix nanoseconds, or the nearest one that a filter can hold.
func nanos(t time.Time) int64 { return max(int64(t.Sub(time.Unix(0, 0))), 1) }

// reach returns the first entry from start on whose time is at least t, or the chain's size.
func (p *Period) reach(ctx context.Context, t int64, start uint64) (uint64, error) {
	e, err := p.first(ctx, chain.Filter{TimeFrom: t}, start, p.size, nil)
	if e == nil {
		return p.size, err
	}
	return e.Header.Sequence, nil
}

func (p *Period) has(seq uint64) bool { return p.First <= seq && seq < p.End }

// each calls do for the matching entries of [from, to), until it returns false.
func (p *Period) each(ctx context.Context, f chain.Filter, from, to uint64, page int, do func(*chain.Entry) bool) error {
	if from >= to {
		return nil
	}
	for r, err := range p.src.Scan(ctx, f, from, to, page) {
		if err != nil {
			return err
		}
		e, err := r.Check()
		if err != nil {
			return err
		}
		if more := do(&e); !more {
			return nil
		}
	}
	return nil
}

// all is each for a scan that is read to its end.
func (p *Period) all(ctx context.Context, f chain.Filter, from, to uint64, do func(*chain.Entry)) error {
	return p.each(ctx, f, from, to, longPage, func(e *chain.Entry) bool {
		do(e)
		return true
	})
}

// first returns the first matching entry that fits, or nil. fits may be nil.
func (p *Period) first(ctx context.Context, f chain.Filter, from, to uint64, fits func(*chain.Entry) bool) (found *chain.Entry, _ error) {
	err := p.each(ctx, f, from, to, 1, func(e *chain.Entry) bool {
		if fits == nil || fits(e) {
			found = e
		}
		return found == nil
	})
	return found, err
}

// Write writes the two files of a report. It withholds the applications' payloads outside the period. If none is set, it
// withholds those in it too, except the samples'.
func (p *Period) Write(ctx context.Context, entries, permits io.Writer, none bool, samples map[uint64]bool) error {
	outside := slices.Sorted(maps.Keys(p.outside))
	info := extract.Info{Chain: p.id, Selection: extract.Selection{From: p.First, To: p.End, Partial: none}, ErasableNames: p.named}
	w, err := extract.NewWriter(entries, info, extract.FromTiles(tiles{ctx, p.src, p.size}))
	if err != nil {
		return err
	}
	w.NoView = true
	write := func(e *chain.Entry) error {
		withheld := p.withholds(&e.Header, none, samples)
		return p.writeEntry(w, permits, e, withheld)
	}
	earlier, _ := slices.BinarySearch(outside, p.First)
	for _, seq := range outside[:earlier] {
		if err := write(&p.outside[seq].Entry); err != nil {
			return err
		}
	}
	var writeErr error
	readErr := p.each(ctx, chain.Filter{}, p.First, p.End, longPage, func(e *chain.Entry) bool {
		writeErr = write(e)
		return writeErr == nil
	})
	if err := cmp.Or(readErr, writeErr); err != nil {
		return err
	}
	for _, seq := range outside[earlier:] {
		if err := write(&p.outside[seq].Entry); err != nil {
			return err
		}
	}
	return w.Close(p.note, nil)
}

// withholds reports whether Write leaves out an entry's payload.
func (p *Period) withholds(h *chain.Header, none bool, samples map[uint64]bool) bool {
	if !verifier.Private(h) {
		return false
	}
	if !p.has(h.Sequence) {
		return true
	}
	return none && !samples[h.Sequence] && h.Kind != catalog.KindOutboxSkip
}

// writeEntry adds an entry to the extract. A withheld permit goes to permits instead, and leaves a gap in the extract.
func (p *Period) writeEntry(w *extract.Writer, permits io.Writer, e *chain.Entry, withheld bool) error {
	h := &e.Header
	_, wasAbsent := p.absent[h.Sequence]
	if p.has(h.Sequence) && e.Lacks() && !wasAbsent {
		return ErasedError(h.Sequence)
	}
	if withheld && gates.IsPermit(h.Workspace, h.Kind) {
		_, err := fmt.Fprintln(permits, base64.StdEncoding.EncodeToString(e.Record.Header))
		omitErr := w.Omit(extract.Leaf(&e.Record))
		return cmp.Or(err, omitErr)
	}
	return w.Add(&e.Record, extract.Marks{Withheld: withheld})
}
