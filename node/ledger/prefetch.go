package ledger

import (
	"iter"
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/segments"
)

// This file is for callers that know which entries they will read. A search does the same for itself, in package index.

const (
	// planEvery is the number of reads after which Prefetch plans again, since a plan takes only as many entries as fit.
	planEvery = 16
	// prefetchBytes is about the most that Prefetch reads. More would push its first entries out of the cache.
	prefetchBytes = 4 << 20
)

// Brief is like Record, but returns only the header of an archived entry outside workspace system. That saves a download.
// The record then lacks its erasable names.
func (r Reader) Brief(seq uint64) (chain.Record, error) {
	if !r.isArchived(seq) {
		return r.Record(seq)
	}
	header, err := r.Header(seq)
	if err != nil {
		return chain.Record{}, err
	}
	h, err := decodeHeader(seq, header)
	if err != nil {
		return chain.Record{}, r.store.failRead(err)
	}
	if h.Workspace == catalog.SystemWorkspace {
		return r.Record(seq)
	}
	return chain.Record{Sequence: seq, Header: header}, nil
}

// Prefetch loads into the cache what Brief needs from the archive for some entries, with many requests at once. It returns the
// headers of the archived ones, as far as it has read them before an error.
func (r Reader) Prefetch(seqs []uint64) (headers []chain.Header, _ error) {
	size := r.store.Meta().Head.Size
	var archived, system []uint64
	for _, seq := range seqs {
		if seq < size && r.isArchived(seq) {
			archived = append(archived, seq)
		}
	}
	slices.Sort(archived)
	for rec, err := range r.readPlanned(slices.Compact(archived), segments.Header) {
		if err != nil {
			return headers, err
		}
		h, err := decodeHeader(rec.Sequence, rec.Header)
		if err != nil {
			return headers, err
		}
		headers = append(headers, h)
		if h.Workspace == catalog.SystemWorkspace {
			system = append(system, rec.Sequence)
		}
	}
	for _, err := range r.readPlanned(system, segments.Beside) {
		if err != nil {
			return headers, err
		}
	}
	return headers, nil
}

// readPlanned yields some entries with their parts up to last, until it has read prefetchBytes.
func (r Reader) readPlanned(seqs []uint64, last segments.Part) iter.Seq2[chain.Record, error] {
	return func(yield func(chain.Record, error) bool) {
		bytes := 0
		for i, seq := range seqs {
			if i%planEvery == 0 {
				r.plan(rangesOf(seqs[i:]), false, last)
			}
			records, err := r.records(span{seq, seq + 1}, false, last)
			if err != nil {
				yield(chain.Record{}, err)
				return
			}
			bytes += recordSize(&records[0])
			if !yield(records[0], nil) || bytes >= prefetchBytes {
				return
			}
		}
	}
}

// rangesOf yields a range for each entry.
func rangesOf(seqs []uint64) iter.Seq[segments.Range] {
	return func(yield func(segments.Range) bool) {
		for _, seq := range seqs {
			if !yield(segments.Range{From: seq, To: seq + 1}) {
				return
			}
		}
	}
}

// plan is like segments.Reader.Plan.
func (r Reader) plan(entries iter.Seq[segments.Range], reverse bool, last segments.Part) {
	_ = r.reading(func() error { // if the store is closed, the read reports that
		viewReader{r.store.view.Load(), r.store, r.ctx, r.reach}.files().Plan(entries, reverse, last)
		return nil
	})
}

// isArchived reports whether an entry is only in the archive.
func (r Reader) isArchived(seq uint64) bool {
	segment, _ := r.store.files.At(seq) // the read reports the error
	return segment.Tier == segments.Archived
}
