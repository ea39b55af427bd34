package search

import (
	"context"
	"errors"
	"time"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates/facts"
	"github.com/exonode/exonode/node/ledger/seek"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/guarded"
	"github.com/exonode/exonode/node/server/internal/limit"
)

const (
	// PageTime is the time limit for finding a page's entries. The page then contains the matches
	// so far, and its token continues from there. This limits each request of a listing with few
	// matches in a long chain.
	PageTime = time.Second
	// ScanWindow is the number of sequences that a listing or watch scans at a time.
	ScanWindow = 1 << 16
	// WindowTime is the time after which a page ends even within a window.
	WindowTime = 2 * PageTime
)

// pageDue returns when a page that starts now must end.
func pageDue(ctx context.Context) time.Time {
	return time.Now().Add(min(PageTime, limit.AnswerWithin(ctx, 2*PageTime)/2))
}

// pager collects the entries of one page.
//
// The caller learns where the page ended, and chooses its own deadline. A scan that is interrupted stops at a match,
// which may be an entry that the caller may not read. So a page ends only at an entry that the caller may read, or
// at the end of a window, unless the window takes longer than WindowTime.
type pager struct {
	Cursor
	search *Search
	form   exonodev1.EntryForm
	limit  int
	// count, if set, gets the matches instead of entries. Only the time then limits the page.
	count *histogram

	entries []*exonodev1.Entry
	bytes   int
	doubts  Doubts // about the entries that have been passed
}

func (p *pager) full() bool {
	if p.count != nil {
		return false
	}
	return len(p.entries) == p.limit || p.bytes > PageBytes
}

// fill scans until the page is complete, its time is up, or nothing is left.
func (p *pager) fill(ctx context.Context, reader *guarded.Reader) error {
	start := p.Position()
	began := time.Now()
	timeUp, err := p.scanFor(ctx, reader, p.Rest, time.Until(p.Due))
	if !timeUp {
		return err
	}
	// The position may be that of a hidden entry, so go on to the end of the window.
	scanned := max(start, p.Position()) - min(start, p.Position())
	if scanned > 0 && scanned%ScanWindow == 0 {
		return nil
	}
	restOfWindow := p.Upcoming(ScanWindow - scanned%ScanWindow)
	_, err = p.scanFor(ctx, reader, restOfWindow, WindowTime-time.Since(began))
	return err
}

// scanFor scans the next entries, and reports whether its time was up before the page was complete.
func (p *pager) scanFor(ctx context.Context, reader *guarded.Reader, entries Range, limit time.Duration) (timeUp bool, _ error) {
	limited, cancel := nodeapi.WithScanLimit(ctx, limit)
	defer cancel()
	err := p.scan(ctx, limited, reader, entries)
	interrupted, ok := errors.AsType[*nodeapi.Interrupted](err)
	if !ok || ctx.Err() != nil {
		return false, err
	}
	if p.full() { // it ends after its last entry
		return false, nil
	}
	p.MoveTo(interrupted.Next)
	return true, nil
}

// query returns the ledger's part of the page's search.
func (p *pager) query(ctx context.Context, entries Range) seek.Query {
	q := seek.Query{
		Filter:  p.search.Filter,
		From:    entries.From,
		To:      entries.To,
		Reverse: p.Reverse,
		Enough:  p.full,
		Payload: p.search.payloadTest(ctx, p.Late),
		Want:    p.limit - len(p.entries),
	}
	if p.count != nil || p.search.ReadsPayloads() {
		q.Want = seek.All
	}
	if p.search.UsersOnly {
		q.Admits = seek.Only(isUserEvent)
		q.AdmitsEvents = true
	}
	if p.count != nil && !p.search.ReadsPayloads() && !p.count.byActor() {
		q.Counter = p.count
		q.EventClock = p.count.events
		if p.count.top != nil {
			q.Names = p.count.top
		}
	}
	return q
}

// scan scans the next entries, unless the page is complete before their end. If limited ends, it finishes the entry
// that it is at, so that the next page doesn't meet the same one. If ctx ends, it stops at once.
func (p *pager) scan(ctx, limited context.Context, reader *guarded.Reader, entries Range) error {
	for record, err := range reader.Search(limited, p.query(ctx, entries)) {
		if err != nil {
			return err
		}
		found, err := p.search.Examine(ctx, &record)
		if err != nil {
			return err
		}
		matches := found.Answer == facts.Yes
		if p.endsBefore(matches) {
			p.MoveBefore(record.Sequence)
			return nil
		}
		p.Moved = true
		p.MovePast(Range{From: record.Sequence, To: record.Sequence + 1})
		p.doubts.Note(found)
		if !matches {
			continue
		}
		if err := p.take(reader, &record); err != nil {
			return err
		}
	}
	p.MovePast(entries)
	return nil
}

// endsBefore reports whether the page ends before the next entry that the caller may read.
func (p *pager) endsBefore(matches bool) bool {
	if matches && p.count == nil {
		return p.full()
	}
	return p.Moved && p.Late() // every page must make progress
}

// take adds a match to the page.
func (p *pager) take(reader *guarded.Reader, record *chain.Record) error {
	if p.count != nil {
		return p.count.add(record)
	}
	entry, err := reader.EntryOf(*record, p.form)
	p.entries = append(p.entries, entry)
	p.bytes += RecordSize(*record)
	return err
}

// RecordSize returns what a record counts towards PageBytes.
func RecordSize(r chain.Record) int { return len(r.Header) + len(r.Envelope) + len(r.Beside) }
