package reads

import (
	"context"
	"errors"
	"iter"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/ledger/seek"
	"github.com/exonode/exonode/node/ledger/segments"
	"github.com/exonode/exonode/node/nodeapi"
)

// This file hands the server's searches to the ledger, and converts its errors.

// Scan implements nodeapi.Reader.
func (r *Reader) Scan(ctx context.Context, f chain.Filter, from, to uint64, reverse bool) iter.Seq2[chain.Record, error] {
	return r.Search(ctx, seek.Query{Filter: f, From: from, To: to, Reverse: reverse})
}

// Topic implements nodeapi.Searcher.
func (r *Reader) Topic(ctx context.Context, seq uint64) (seek.Topic, error) {
	t, err := r.read(ctx).Topic(seq)
	return t, Error(err)
}

// Search implements nodeapi.Searcher.
func (r *Reader) Search(ctx context.Context, q seek.Query) iter.Seq2[chain.Record, error] {
	return func(yield func(chain.Record, error) bool) {
		for rec, err := range RecordsOrHeaders(ctx, r.read(nodeapi.WithoutScanLimit(ctx)), q) {
			if i, ok := errors.AsType[*ledger.Interrupted](err); ok {
				err = &nodeapi.Interrupted{Next: i.Next, Err: i.Err}
			}
			if !yield(rec, Error(err)) || err != nil {
				return
			}
		}
	}
}

// CountEvents implements nodeapi.EventCounter.
func (r *Reader) CountEvents(ctx context.Context, f chain.Filter, to uint64) (n, rest uint64, err error) {
	return r.read(ctx).CountEvents(f, to)
}

// WorkspaceNames implements nodeapi.NameIndex.
func (r *Reader) WorkspaceNames(ctx context.Context, prefix string) ([]string, error) {
	names, err := r.read(ctx).Workspaces(prefix)
	return names, Error(err)
}

// KindNames implements nodeapi.NameIndex.
func (r *Reader) KindNames(ctx context.Context, prefix string) ([]string, error) {
	names, err := r.read(ctx).Kinds(prefix)
	return names, Error(err)
}

// Prefetch implements nodeapi.Prefetcher.
func (r *Reader) Prefetch(ctx context.Context, seqs []uint64) ([]chain.Header, error) {
	headers, err := r.read(ctx).Prefetch(seqs)
	if e, archived := errors.AsType[*segments.ArchiveError](err); archived && isOutage(e) {
		return nil, Error(err) // the caller's own read would take another wait
	}
	return headers, nil
}

// isOutage reports whether the archive has failed, as opposed to having a missing or wrong object.
func isOutage(e *segments.ArchiveError) bool {
	return !e.Wrong() && !errors.As(e, new(*chain.LostError))
}

// The rest implements nodeapi.WithHeaderFallback and nodeapi.WithBrief.

// fallsBack reports whether a read that has failed with err should return a header instead, and near which entry it
// failed. During an outage, the header would only take another wait.
func fallsBack(ctx context.Context, err error) (near uint64, ok bool) {
	e, archived := errors.AsType[*segments.ArchiveError](err)
	if !archived || !nodeapi.HeaderFallback(ctx) {
		return 0, false
	}
	return e.Sequence, !isOutage(e)
}

// RecordOrHeader is like r.Record.
func RecordOrHeader(ctx context.Context, r ledger.Reader, seq uint64) (chain.Record, error) {
	read := r.Record
	if nodeapi.Brief(ctx) {
		read = r.Brief
	}
	rec, err := read(seq)
	if _, ok := fallsBack(ctx, err); !ok {
		return rec, err
	}
	header, err := r.Header(seq)
	return chain.Record{Sequence: seq, Header: header}, err
}

// RecordsOrHeaders is like r.Search. A reverse search doesn't fall back, nor does a count.
func RecordsOrHeaders(ctx context.Context, r ledger.Reader, q seek.Query) iter.Seq2[chain.Record, error] {
	q.Brief = nodeapi.Brief(ctx)
	if q.Reverse || q.Counter != nil || !nodeapi.HeaderFallback(ctx) {
		return r.Search(ctx, q)
	}
	return func(yield func(chain.Record, error) bool) { searchWithFallback(ctx, r, q, q.From, q.To, yield) }
}

// searchWithFallback yields the matches of q among [from, to). It reports whether the search may continue after them.
func searchWithFallback(ctx context.Context, r ledger.Reader, q seek.Query, from, to uint64, yield func(chain.Record, error) bool) bool {
	q.From = from
	q.To = to
	for rec, err := range r.Search(ctx, q) {
		if near, ok := fallsBack(ctx, err); ok {
			failed := min(max(near, from), to-1)
			// A search that fails can drop earlier matches, so go back for them.
			if !searchWithFallback(ctx, r, q, from, failed, yield) {
				return false
			}
			if !yieldIfMatch(ctx, r, q.Filter, failed, yield) {
				return false
			}
			return searchWithFallback(ctx, r, q, failed+1, to, yield)
		}
		from = rec.Sequence + 1
		if !yield(rec, err) || err != nil {
			return false
		}
	}
	return true
}

// yieldIfMatch yields an entry, or only its header, if it matches a filter. It reports whether the search may continue.
func yieldIfMatch(ctx context.Context, r ledger.Reader, filter chain.Filter, seq uint64, yield func(chain.Record, error) bool) bool {
	rec, err := RecordOrHeader(ctx, r, seq)
	if err != nil {
		yield(rec, err)
		return false
	}
	h, err := chain.DecodeHeader(rec.Header)
	if err != nil {
		yield(rec, err)
		return false
	}
	if seek.NeedsEnvelope(filter, &h) {
		// There is no fallback for these names. An erasure must not pass over an entry that may have them.
		for rec, err := range r.Scan(filter, seq, seq+1, false) {
			return yield(rec, err) && err == nil
		}
		return true
	}
	if !filter.Match(&h) {
		return true
	}
	return yield(rec, nil)
}
