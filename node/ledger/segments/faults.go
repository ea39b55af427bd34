package segments

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/exonode/exonode/chain"
)

// This file deals with entries that the archive should supply, but doesn't. That is no fault if the chain has recorded
// their loss, or if only envelopes are affected that are gone anyway.

// Watch tells the files what is recorded as lost, and whom to tell of an entry whose read has met a fault. Both
// functions must be safe for concurrent use, and must not block. Call Watch before the first read.
func (f *Files) Watch(losses func() chain.Losses, failed func(seq uint64)) {
	f.losses = losses
	f.failed = failed
}

type erasedKey struct{}

// AllowErased returns a context with which a Reader returns an entry without its erasable envelope, instead of an error,
// if the archive has an intact object that lacks it. Another history of the chain may have erased it.
func AllowErased(ctx context.Context) context.Context {
	return context.WithValue(ctx, erasedKey{}, true)
}

// allowsErased reports whether the reader's context comes from AllowErased.
func (r Reader) allowsErased() bool { return r.ctx != nil && r.ctx.Value(erasedKey{}) != nil }

// wrongObject returns the error if it says that an object is missing or wrong, and otherwise nil.
func wrongObject(err error) *ArchiveError {
	if fault, ok := errors.AsType[*ArchiveError](err); ok && fault.Wrong() {
		return fault
	}
	return nil
}

// excuse returns the error of a read that has met a wrong object. It is nil if the part may be absent.
func (r *packReader) excuse(place Place, fault *ArchiveError) error {
	f := r.from.files
	needed, erasable, err := r.needs(place)
	if err != nil || !needed {
		return err
	}
	if erasable && errors.Is(fault, ErrLacks) && r.from.allowsErased() {
		return nil
	}
	if loss, lost := f.losses().Of(place.Sequence, place.Part == Header); lost {
		skipsLost := r.from.allowLost && place.Part != Header
		if erasable || skipsLost {
			return nil
		}
		return &ArchiveError{Sequence: place.Sequence, Object: fault.Object, Err: &chain.LostError{Sequence: place.Sequence, Loss: loss}}
	}
	r.pack.noteFailure(headers, payloads)
	f.downloads.drop(func(p *pack) bool { return p == r.pack }) // the next read sees a corrected object
	if r.pack.unsaved == nil {
		f.failed(place.Sequence)
	}
	return fault
}

// needs reports whether the archive should have a part, and whether that part could be erased.
func (r *packReader) needs(place Place) (needed, erasable bool, err error) {
	stub, err := r.from.files.table(r.pack, payloads)
	if err != nil || place.Part == Header || !stub.has(r.pack.Range, place) {
		return place.Part == Header, false, err
	}
	record := chain.Record{Sequence: place.Sequence}
	record.Header, err = r.part(place.Sequence, Header)
	if err == nil && place.Part == Beside {
		record.Envelope, err = r.part(place.Sequence, Envelope)
	}
	erasable, gone := r.from.files.erasable(&record, place)
	return !gone, erasable, err
}

// erasable reports whether a place has a record's erasable envelope, and whether that envelope is gone.
func (f *Files) erasable(r *chain.Record, place Place) (erasable, gone bool) {
	e, ok, _ := chain.ErasableOf(r)
	erasable = ok && ErasablePlace(&e) == place
	return erasable, erasable && f.gone(&e)
}

// Fault is a range of entries of which the archive fails to supply a part. Its first and last entry are affected.
type Fault struct {
	Range
	// Headers is set if their headers are affected. Erased is set if the object is intact, but lacks their envelopes.
	Headers, Erased bool
}

// maxFaults limits the faults of a pack. The last one stands for all further ones.
const maxFaults = 100

// Report says how a pack in the archive differs from its stub.
type Report struct {
	// Faults is in order. Err describes the first one.
	Faults []Fault
	Err    *ArchiveError
	// Surplus is set if the pack has envelopes that it shouldn't have. Unreadable is set if that can't be told of
	// some envelopes, even if none of them is needed.
	Surplus, Unreadable bool
	// Lost is set if the pack lacks something that is recorded as lost, and HeadersLost if that includes a header.
	Lost, HeadersLost bool
}

func (r *Report) add(place Place, err *ArchiveError) {
	f := Fault{
		Range:   Range{place.Sequence, place.Sequence + 1},
		Headers: place.Part == Header,
		Erased:  errors.Is(err, ErrLacks),
	}
	if len(r.Faults) == 0 {
		r.Faults = []Fault{f}
		r.Err = err
		return
	}
	last := &r.Faults[len(r.Faults)-1]
	continuesLast := last.Headers == f.Headers && last.Erased == f.Erased && last.To >= err.entries.From
	if continuesLast || len(r.Faults) == maxFaults {
		last.To = f.To
		last.Headers = last.Headers || f.Headers
		last.Erased = last.Erased || f.Erased
		return
	}
	r.Faults = append(r.Faults, f)
}

// Recall returns the saved stub of a range, to examine its pack without reading its entries first.
func (f *Files) Recall(entries Range) (*Stub, error) {
	f.writing.Lock()
	cuts := f.cuts
	f.writing.Unlock()
	t, err := f.stubOf(entries)
	if t == nil {
		return nil, cmp.Or(err, errNoStub)
	}
	return &Stub{files: f, pack: &pack{Range: entries, archived: true, unsaved: t}, cuts: cuts}, nil
}

var errNoStub = errors.New("the stub is missing or damaged")

// Unexpect durably removes envelopes from the stub of a range, for a pack that has lost them together with its headers.
func (f *Files) Unexpect(entries Range, places []Place) error {
	s, err := f.Recall(entries)
	if err != nil {
		return ignore(err, errNoStub)
	}
	t := *s.pack.unsaved
	t.Present = slices.Clone(t.Present)
	for _, p := range places {
		i, bit := presentBit(entries, p)
		if entries.contains(p.Sequence) {
			t.Present[i] &^= bit
		}
	}
	if bytes.Equal(t.Present, s.pack.unsaved.Present) {
		return nil
	}
	s.pack.unsaved = &t
	return s.Save("")
}

func ignore(err, harmless error) error {
	if errors.Is(err, harmless) {
		return nil
	}
	return err
}

// Examine downloads the whole pack, and compares it with the stub. It calls step after each block. Its error says
// nothing about the objects. It notes in the stub where their blocks are.
func (s *Stub) Examine(step func() error) (report Report, err error) {
	f := s.files
	p := s.pack
	defer f.downloads.drop(func(q *pack) bool { return q == p })
	r := packReader{from: f.reader(), pack: p}
	p.readTo.Store(p.To)
	r.from.planBoth(p, p.From)
	err = r.examineEntries(step, &report)
	for h := range halves {
		if o := f.cachedObject(p, h); o != nil {
			p.unsaved.Objects[h] = o.list
		}
	}
	return report, err
}

// examineEntries adds all entries of the pack to a report. It calls step after each block.
func (r *packReader) examineEntries(step func() error, report *Report) error {
	for seq := r.pack.From; seq < r.pack.To; seq++ {
		for part := Header; part <= Beside; part++ {
			more, err := r.examine(Place{seq, part}, report)
			if err != nil {
				return err
			}
			if !more {
				break
			}
		}
		if (seq+1)%blockEntries == 0 {
			if err := step(); err != nil {
				return err
			}
		}
	}
	return nil
}

// examine adds a part to a report. more is set if the entry's later parts can be examined too.
func (r *packReader) examine(place Place, report *Report) (more bool, _ error) {
	b, err := r.stored(place.Sequence, place.Part)
	fault := wrongObject(err)
	isHeader := place.Part == Header
	if fault == nil {
		unexpected := err == nil && b == nil
		if unexpected && r.recent[payloads].envelope(place.Sequence, place.Part) != nil {
			report.Surplus = true
		}
		return true, err
	}
	report.Unreadable = report.Unreadable || !errors.Is(fault, ErrLacks)
	needed, _, err := r.needs(place)
	if err != nil || !needed {
		return true, err
	}
	if _, lost := r.from.files.losses().Of(place.Sequence, isHeader); lost {
		report.Lost = true
		report.HeadersLost = report.HeadersLost || isHeader
	} else {
		report.add(place, fault)
	}
	return false, nil
}

// Mended returns a source that has the entries of own, except for evicted entries with faults. It takes those from
// supply, in order, and checks their envelopes. Draft.Matches checks their headers.
func (f *Files) Mended(own Source, faults []Fault, supply func(seq uint64) (chain.Record, error)) Source {
	return func(from, to uint64, yield func(uint64, *Entry)) error {
		s, err := f.At(from)
		if err != nil {
			return err
		}
		i := slices.IndexFunc(faults, func(fault Fault) bool { return fault.To > from })
		switch {
		case i < 0 || s.Tier != Archived:
			return own(from, to, yield)
		case faults[i].From > from:
			return own(from, min(to, faults[i].From), yield)
		}
		r, err := supply(from)
		if err != nil {
			return err
		}
		e, err := f.supplied(s.pack, r)
		if err != nil {
			return err
		}
		yield(from, &e)
		return nil
	}
}

// supplied returns a record as an entry of an archived pack, without the envelopes that were erased there.
func (f *Files) supplied(p *pack, r chain.Record) (e Entry, err error) {
	if !matches(r) {
		return e, fmt.Errorf("the copy of entry %d does not match its own header", r.Sequence)
	}
	stub, err := f.table(p, payloads)
	if err != nil {
		return e, err
	}
	e[Header] = r.Header
	e[Envelope] = r.Envelope
	e[Beside] = r.Beside
	_, lost := f.losses().Of(r.Sequence, false)
	for _, part := range [...]Part{Envelope, Beside} {
		place := Place{r.Sequence, part}
		if _, gone := f.erasable(&r, place); gone || !stub.has(p.Range, place) {
			e[part] = nil
		} else if len(e[part]) == 0 && !lost {
			return e, fmt.Errorf("the copy of entry %d lacks its payload", r.Sequence)
		}
	}
	local := packReader{from: f.Local(), pack: p}
	e[Tiles], err = local.tiles(r.Sequence)
	return e, err
}

// Matches returns an error unless the draft has the headers that the stub of its range expects, if there is one.
// The stub must be older than the draft.
func (d *Draft) Matches() error {
	stub, err := d.files.stubOf(d.Range)
	if err == nil && stub != nil && string(stub.Digests) != d.digests {
		err = fmt.Errorf("the copies of entries %d to %d are not those of this chain", d.From, d.To-1)
	}
	return err
}
