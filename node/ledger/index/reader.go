package index

import (
	"context"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/segments"
)

// Reader uses the index for one task. It is safe for concurrent use.
type Reader struct {
	index  *Index
	ctx    context.Context
	source Source
}

// Reader returns a reader that takes entries from a source. ctx ends its long loops.
func (x *Index) Reader(ctx context.Context, source Source) Reader {
	return Reader{index: x, ctx: ctx, source: source}
}

// ownReader returns a reader for background work.
func (x *Index) ownReader(ctx context.Context) Reader { return x.Reader(ctx, x.store.Source(ctx)) }

// local returns a reader that waits for nothing but the disk.
func (r Reader) local() Reader {
	r.source = r.source.Local()
	return r
}

// fail reports damage to the store, and returns the store's error.
func (r Reader) fail(damage error) error {
	return r.source.Read(func() error { return damage })
}

// isArchived reports whether an entry is only in the archive.
func (r Reader) isArchived(seq uint64) bool {
	return r.index.store.Segment(seq).Tier == segments.Archived
}

func (r Reader) records(entries span, reverse bool, last segments.Part) ([]chain.Record, error) {
	return r.source.Records(entries.asRange(), reverse, last)
}

// record returns a whole entry, even if its payload has expired.
func (r Reader) record(seq uint64) (chain.Record, error) {
	records, err := r.records(span{seq, seq + 1}, false, segments.Beside)
	if err != nil {
		return chain.Record{}, err
	}
	return records[0], nil
}

func (r Reader) headerAt(seq uint64) (chain.Header, error) {
	b, err := r.source.Part(seq, segments.Header)
	if err != nil {
		return chain.Header{}, err
	}
	return r.index.decodeHeader(seq, b)
}

// decodeHeader decodes a stored header.
func (x *Index) decodeHeader(seq uint64, b []byte) (chain.Header, error) {
	h, err := chain.DecodeHeader(b)
	if err != nil {
		return chain.Header{}, x.corruptAt("header", seq, err, "cannot be decoded")
	}
	if h.Sequence != seq {
		return chain.Header{}, x.corruptAt("header", seq, nil, "says that its sequence is %d", h.Sequence)
	}
	return h, nil
}

// span is a range of sequences [from, to).
type span struct{ from, to uint64 }

func (s span) contains(seq uint64) bool { return s.from <= seq && seq < s.to }

func (s span) empty() bool { return s.from >= s.to }

func (s span) asRange() segments.Range { return segments.Range{From: s.from, To: s.to} }
