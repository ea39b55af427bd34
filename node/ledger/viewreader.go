package ledger

import (
	"context"
	"errors"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/segments"
)

const (
	// A scan reads about this many entries, or this many bytes, at a time. Between reads it holds
	// no resources of the database.
	scanEntries = 128
	scanBytes   = 1 << 20
	// headerScanBytes is smaller, so that a read of headers skips large payloads.
	headerScanBytes = 32 << 10
)

// viewReader reads the entries of one view. It waits as a Reader with its context and reach does.
type viewReader struct {
	*view
	store *Store
	ctx   context.Context
	reach Reach
}

// at returns a reader of a view without a deadline, for callers that exclude writes.
func (s *Store) at(v *view) viewReader { return viewReader{v, s, context.Background(), ReachPeers} }

func (v viewReader) files() segments.Reader {
	if v.reach == ReachDisk {
		return v.store.files.Local()
	}
	return v.store.files.Waiting(v.ctx)
}

// part returns a part of an entry below the view's head, or nil if it is absent. If the part is
// damaged, it returns a substitute (see heal.go).
func (v viewReader) part(seq uint64, p segments.Part) (b []byte, err error) {
	switch {
	case seq >= v.meta.Head.Size:
		return nil, errBeyond(seq, v.meta.Head.Size)
	case v.hides(segments.Place{Sequence: seq, Part: p}):
		return nil, nil
	case v.inRows:
		b, err = v.store.partInRows(v.view, seq, p)
	default:
		b, err = v.files().Part(seq, p)
	}
	if err == nil {
		return b, nil
	}
	if d, ok := errors.AsType[*segments.DamageError](err); ok {
		return v.substitute(d, p)
	}
	return nil, readError(partNames[p], seq, err)
}

// hides reports whether an envelope is redacted, but may not be erased yet.
func (v viewReader) hides(p segments.Place) bool {
	return v.hidden.Has(p) || v.store.erasures.Redacted().Has(p)
}

func (v viewReader) header(seq uint64) ([]byte, error) { return v.part(seq, segments.Header) }

func (v viewReader) record(seq uint64) (chain.Record, error) {
	if seq >= v.meta.Head.Size {
		return chain.Record{}, errBeyond(seq, v.meta.Head.Size)
	}
	records, err := v.records(span{seq, seq + 1}, false, segments.Beside)
	if err != nil {
		return chain.Record{}, err
	}
	return records[0], nil
}

// records returns the first entries of a range below the view's head or, if reverse, the last ones,
// with their parts up to last. It returns at least one entry, or an error.
func (v viewReader) records(entries span, reverse bool, last segments.Part) ([]chain.Record, error) {
	seq := entries.from
	if reverse {
		seq = entries.to - 1
		entries.from = max(entries.from, entries.to-min(entries.to, scanEntries))
	} else {
		entries.to = min(entries.to, entries.from+scanEntries)
	}
	out := make([]chain.Record, 0, entries.to-entries.from)
	add := func(seq uint64, e *segments.Entry) {
		for _, p := range [...]segments.Part{segments.Envelope, segments.Beside} {
			if e[p] != nil && v.hides(segments.Place{Sequence: seq, Part: p}) {
				e[p] = nil
			}
		}
		out = append(out, chain.Record{Sequence: seq, Header: e[segments.Header], Envelope: e[segments.Envelope], Beside: e[segments.Beside]})
	}
	if !v.inRows {
		limit := int64(scanBytes)
		if last == segments.Header {
			limit = headerScanBytes
		}
		err := v.files().Read(entries.from, entries.to, reverse, last, limit, add)
		if len(out) > 0 {
			return out, nil
		}
		if !errors.As(err, new(*segments.DamageError)) {
			return nil, err
		}
	}
	e, err := v.entry(seq, last)
	if err != nil {
		return nil, err
	}
	add(seq, &e)
	return out, nil
}

// entry reads the parts of an entry up to last, one by one.
func (v viewReader) entry(seq uint64, last segments.Part) (e segments.Entry, err error) {
	for p := segments.Header; p <= last; p++ {
		if e[p], err = v.part(seq, p); err != nil {
			return e, err
		}
	}
	return e, nil
}
