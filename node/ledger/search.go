package ledger

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/seek"
)

// This file passes questions to package index.

// Interrupted is the error of a scan whose context has ended.
type Interrupted struct {
	// Next is where to resume. The scan has yielded all matching entries below Next or, if reverse,
	// from Next on.
	Next uint64
	// Err is the context's error.
	Err error
}

// Error implements error.
func (e *Interrupted) Error() string {
	return fmt.Sprintf("scan interrupted at entry %d: %v", e.Next, e.Err)
}

// Unwrap returns Err.
func (e *Interrupted) Unwrap() error { return e.Err }

// Scan yields the matching entries of [from, to) in order or, if reverse, from to-1 down to from.
// It ignores entries that commit after its first step. Redactions during the scan affect entries
// that it hasn't read yet. It uses the indexes that fit the filter, and ignores its conditions on
// payloads. An error ends the scan, and so does the end of the reader's context.
func (r Reader) Scan(f chain.Filter, from, to uint64, reverse bool) iter.Seq2[chain.Record, error] {
	return r.ScanUntil(r.ctx, f, from, to, reverse)
}

// ScanUntil is like Scan, but ends with an *Interrupted at the first step after limit has ended. limit doesn't end a
// wait for the archive or a peer. So a caller that repeats the scan from Next reaches the end, however short its limit.
func (r Reader) ScanUntil(limit context.Context, f chain.Filter, from, to uint64, reverse bool) iter.Seq2[chain.Record, error] {
	return r.Search(limit, seek.Query{Filter: f, From: from, To: to, Reverse: reverse})
}

// Search is like ScanUntil, for a query.
func (r Reader) Search(limit context.Context, q seek.Query) iter.Seq2[chain.Record, error] {
	return func(yield func(chain.Record, error) bool) {
		s, err := r.index().Search(q)
		if err != nil {
			yield(chain.Record{}, err)
			return
		}
		for {
			found, err := s.Step()
			for _, rec := range found {
				if !yield(r.visible(rec), nil) {
					return
				}
			}
			if errors.Is(err, seek.ErrEnough) {
				err = &Interrupted{Next: s.Position(), Err: seek.ErrEnough}
			}
			if err != nil {
				yield(chain.Record{}, err)
				return
			}
			if s.Done() {
				return
			}
			if ended := cmp.Or(limit.Err(), r.ctx.Err()); ended != nil {
				yield(chain.Record{}, &Interrupted{Next: s.Position(), Err: ended})
				return
			}
		}
	}
}

// total is a counter with one interval.
type total uint64

func (*total) Together(_, _ int64) bool { return true }
func (t *total) Add(_ int64, n uint64)  { *t += total(n) }

// CountEvents counts the entries below to that match a filter, and aren't in workspace system. It counts from the newest
// entry back: after an error, n covers the entries from rest on. The end of the reader's context is such an error.
func (r Reader) CountEvents(f chain.Filter, to uint64) (n, rest uint64, err error) {
	var sum total
	isEvent := func(t *seek.Topic) bool { return t.Entry.Workspace != catalog.SystemWorkspace }
	q := seek.Query{Filter: f, To: to, Reverse: true, Admits: seek.Only(isEvent), AdmitsEvents: true, Counter: &sum}
	rest = to
	for rec, err := range r.Search(r.ctx, q) { // it yields only the entries that the index can't count
		if interrupted, ok := errors.AsType[*Interrupted](err); ok {
			return uint64(sum), interrupted.Next, err
		}
		if err != nil {
			return n, rest, err
		}
		h, err := decodeHeader(rec.Sequence, rec.Header)
		if err != nil {
			return n, rest, err
		}
		if h.Workspace != catalog.SystemWorkspace {
			sum++
		}
		n = uint64(sum)
		rest = rec.Sequence
	}
	return uint64(sum), 0, nil
}

// Topic returns the topic of an entry. It reads the entry only if the search index lacks that.
func (r Reader) Topic(seq uint64) (seek.Topic, error) { return r.index().Topic(seq) }

// Outlines passes the outlines of the entries [from, to) to visit, newest first. visit must not keep its argument.
// Outlines reads entries only if the search index lacks their section, and then leaves out those whose headers are
// recorded as lost.
func (r Reader) Outlines(from, to uint64, visit func(*seek.Outline)) error {
	return r.index().Outlines(from, to, visit)
}

// Unindexed returns the number of entries in the complete sections that the search index lacks. Searches read those entries.
func (s *Store) Unindexed() (entries uint64) { return s.index.Unindexed() }
