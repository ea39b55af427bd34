package index

import (
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/seek"
)

// A search takes steps. Each step finds some candidates in the index, and then counts or reads them:
//
//	search_plan.go      chooses the posting lists and hashes to follow, once
//	search_section.go   narrows each section of the chain down to its candidates, without reading an entry
//	search_missing.go   does that less exactly, for a section that the index lacks
//	search_names.go     adds the entries whose subject or actor is in their envelope
//	search_count.go     counts the candidates of which the index knows enough
//	search_ahead.go     starts to download the others, if they are archived
//	search_read.go      reads them, and tests what the index left open

const (
	// A step reads about this many entries, or this many bytes. Between steps, a search holds no resources of the database.
	stepEntries = 128
	stepBytes   = 1 << 20
	// stepSections is the number of sections that a search examines between checks of its context.
	stepSections = 128
)

// Search is the state of a search between its steps. One goroutine uses it, and may abandon it at any step.
type Search struct {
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
	// breakdown is that of the last section with entries to count. A count has candidates of only one section at a time.
	breakdown breakdown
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

// Done reports whether the search has returned or counted all its entries.
func (s *Search) Done() bool { return len(s.waiting) == 0 && s.unexamined.empty() }

// Position says where another search can resume. This one has returned all its entries below that or, if reverse, from there on.
func (s *Search) Position() uint64 {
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

// Step returns the next entries, also with an error. There may be none although more follow. They may have
// expired payloads: see Source.Visible. An error ends the search, and is seek.ErrEnough if the query's Enough has ended it.
func (s *Search) Step() ([]chain.Record, error) {
	if err := s.findCandidates(s.runLimit, stepSections); err != nil {
		return nil, err
	}
	s.countWaiting()
	if len(s.waiting) == 0 {
		return nil, nil
	}
	if s.stopsBefore(s.waiting[0]) {
		return nil, seek.ErrEnough
	}
	if s.reader.isArchived(s.waiting[0].seq) {
		if err := s.downloadAhead(); err != nil {
			return nil, err
		}
	}
	return s.readWaiting()
}

// findCandidates examines up to a number of sections, until enough candidates wait.
func (s *Search) findCandidates(enough, sections int) error {
	if s.query.Counter != nil { // it must not count beyond an entry that waits
		enough = 1
	}
	examined := 0
	for len(s.waiting) < enough && !s.unexamined.empty() && examined < sections {
		part := s.nextPart()
		// For a missing section, the search may read headers. That must not delay or fail the entries before it.
		if len(s.waiting) > 0 && s.stored.of(part.from/SectionSize) == nil {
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
func (s *Search) nextPart() span {
	rest := s.unexamined
	if s.query.Reverse {
		sectionStart := (rest.to - 1) &^ placeMask
		return span{max(rest.from, sectionStart), rest.to}
	}
	sectionEnd := rest.from&^placeMask + SectionSize
	return span{rest.from, min(rest.to, sectionEnd)}
}

// pass moves beyond a part. If the posting lists end there, it moves to the end.
func (s *Search) pass(part span) {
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
func (s *Search) stopsBefore(c candidate) bool {
	if s.query.Enough == nil || !s.query.Enough() {
		return false
	}
	return c.certain() && s.reader.isArchived(c.seq)
}

func recordSize(r *chain.Record) int { return len(r.Header) + len(r.Envelope) + len(r.Beside) }
