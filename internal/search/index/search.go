package ledger

import (
	"cmp"
	"context"
	"fmt"
	"iter"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/search/seek"
)

// A search takes steps. Each step finds some candidates in the index, and then counts or reads them:
//
//	search_plan.go      chooses the posting lists and hashes to follow, once
//	search_index.go     narrows each section of the chain down to its candidates, without reading an entry
//	search_missing.go   does that less exactly, for a section that the index lacks
//	search_names.go     adds the entries whose subject or actor is in their envelope
//	search_count.go     counts the candidates of which the index knows enough
//	search_ahead.go     starts to download the others, if they are archived
//	search_read.go      reads them, and tests what the index left open

const (
	// A scan reads about this many entries, or this many bytes, at a time. Between reads it holds
	// no resources of the database.
	scanEntries = 128
	scanBytes   = 1 << 20
	// headerScanBytes is smaller, so that a read of headers skips large payloads.
	headerScanBytes = 32 << 10
	// stepSections is the number of sections that a search examines between checks of its context.
	stepSections = 128
)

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

// Search is like ScanUntil, for a query. It is for use within this module.
func (r Reader) Search(limit context.Context, q seek.Query) iter.Seq2[chain.Record, error] {
	return func(yield func(chain.Record, error) bool) {
		s, err := r.newSearch(q)
		if err != nil {
			yield(chain.Record{}, err)
			return
		}
		for {
			found, err := s.step()
			for _, rec := range found {
				if !yield(r.visible(rec), nil) {
					return
				}
			}
			if err != nil {
				yield(chain.Record{}, err)
				return
			}
			if s.done() {
				return
			}
			if ended := cmp.Or(limit.Err(), r.ctx.Err()); ended != nil {
				yield(chain.Record{}, &Interrupted{Next: s.position(), Err: ended})
				return
			}
		}
	}
}

// search is the state of a search between its steps.
type search struct {
	reader Reader
	query  seek.Query

	// chainSize and stored are as of the start, since the cursors read ahead.
	chainSize uint64
	stored    summaries
	// postings has the posting lists to follow, or is nil if none helps. hashes has a cursor for each hashed value.
	postings *postingLists
	hashes   []*cursor

	// unexamined has the entries that the search hasn't looked up in the index yet.
	unexamined span
	// waiting has the candidates that haven't been counted or read yet.
	waiting []candidate
	// runLimit is how many runs the next step may read. It grows, so that a search doesn't read far more than its caller takes.
	runLimit int
	// read is the number of candidates that have been read.
	read int

	// gap is the latest run of missing sections, and gapInPeriod has those of its entries that may match the filter's times.
	gap, gapInPeriod span
	// timeBuffers is memory that all sections reuse.
	timeBuffers [2][]int64
}

// candidate is an entry that may be wanted.
type candidate struct {
	seq uint64
	// time is set for a counter.
	time int64
	// matches is set if the entry is known to match the filter, and admitted if it is known to be admitted.
	matches, admitted bool
	// brief is set if its header is all that the caller needs.
	brief bool
}

// certain reports whether the index knows that the caller wants the entry, whatever its payload says.
func (c candidate) certain() bool { return c.matches && c.admitted }

func (s *search) done() bool { return len(s.waiting) == 0 && s.unexamined.empty() }

// position returns Interrupted.Next.
func (s *search) position() uint64 {
	switch {
	case len(s.waiting) > 0 && s.query.Reverse:
		return s.waiting[0].seq + 1
	case len(s.waiting) > 0:
		return s.waiting[0].seq
	case s.query.Reverse:
		return s.unexamined.to
	}
	return s.unexamined.from
}

// step returns the next entries, also with an error. There may be none although more follow.
func (s *search) step() ([]chain.Record, error) {
	if err := s.findCandidates(s.runLimit, stepSections); err != nil {
		return nil, err
	}
	s.countWaiting()
	if len(s.waiting) == 0 {
		return nil, nil
	}
	if s.stopsBefore(s.waiting[0]) {
		return nil, &Interrupted{Next: s.position(), Err: seek.ErrEnough}
	}
	if s.reader.isArchived(s.waiting[0].seq) {
		if err := s.downloadAhead(); err != nil {
			return nil, err
		}
	}
	return s.readWaiting()
}

// findCandidates examines up to a number of sections, until enough candidates wait.
func (s *search) findCandidates(enough, sections int) error {
	if s.query.Counter != nil { // it must not count beyond an entry that waits
		enough = 1
	}
	examined := 0
	for len(s.waiting) < enough && !s.unexamined.empty() && examined < sections {
		part := s.nextPart()
		// For a missing section, the search may read headers. That must not delay or fail the entries before it.
		if len(s.waiting) > 0 && s.stored.of(part.from/sectionSize) == nil {
			return nil
		}
		found, tookTime, err := s.examine(part)
		if err != nil {
			return err
		}
		s.pass(part)
		if len(s.waiting) == 0 {
			s.waiting = found
		} else {
			s.waiting = append(s.waiting, found...)
		}
		if tookTime {
			examined++
		}
	}
	return nil
}

// nextPart returns the unexamined entries of the next section.
func (s *search) nextPart() span {
	rest := s.unexamined
	if s.query.Reverse {
		sectionStart := (rest.to - 1) &^ placeMask
		return span{max(rest.from, sectionStart), rest.to}
	}
	sectionEnd := rest.from&^placeMask + sectionSize
	return span{rest.from, min(rest.to, sectionEnd)}
}

// pass moves beyond a part. If the posting lists end there, it moves to the end.
func (s *search) pass(part span) {
	if s.postings != nil && !s.postings.hasMore() {
		part = s.unexamined
	}
	if s.query.Reverse {
		s.unexamined.to = part.from
	} else {
		s.unexamined.from = part.to
	}
}

// stopsBefore reports whether the caller would rather learn that a candidate follows than wait for the archive.
func (s *search) stopsBefore(c candidate) bool {
	if s.query.Enough == nil || !s.query.Enough() {
		return false
	}
	return c.certain() && s.reader.isArchived(c.seq)
}

func recordSize(r *chain.Record) int { return len(r.Header) + len(r.Envelope) + len(r.Beside) }
