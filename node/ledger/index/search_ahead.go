package index

import (
	"iter"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/node/ledger/segments"
)

// Each request to the archive takes long, but many can be under way at once. So a search starts the downloads for its next
// candidates before it reads them. They only fill the cache: search_read.go reads and checks each entry as it would without them.

const (
	// minAhead and maxAhead limit how many candidates a search downloads in advance, unless its caller wants fewer.
	minAhead = 8
	maxAhead = 1024
	// aheadSections is the number of sections that a step examines for those. That takes about as long as a request.
	aheadSections = 2048
	// longRun is a number of adjacent candidates which suggests that the index has ruled out nothing there.
	longRun = 16
)

// lookahead returns how many of the next candidates the caller will probably need.
func (s *Search) lookahead() int {
	if left := s.query.Want - s.read; left > 0 {
		return min(left, maxAhead)
	}
	// The more a caller has taken, the more it will take.
	beyondWant := s.read - s.query.Want
	return min(minAhead*(1+beyondWant), maxAhead)
}

// downloadAhead finds the next candidates, and starts their downloads. It doesn't wait for them.
func (s *Search) downloadAhead() error {
	if err := s.findCandidates(s.lookahead(), aheadSections); err != nil {
		return err
	}
	for _, last := range [...]segments.Part{segments.Header, segments.Beside} {
		s.reader.source.Plan(s.runsNeeding(last), s.query.Reverse, last)
	}
	return nil
}

// runsNeeding yields those runs within the lookahead whose reads will probably end with a part.
func (s *Search) runsNeeding(last segments.Part) iter.Seq[segments.Range] {
	return func(yield func(segments.Range) bool) {
		rest := s.waiting[:min(len(s.waiting), s.lookahead())]
		for len(rest) > 0 {
			adjacent := rest[:s.runLength(rest)]
			rest = rest[len(adjacent):]
			if s.isCounted(adjacent[0]) || s.likelyPart(adjacent) != last {
				continue
			}
			if !yield(spanOf(adjacent).asRange()) {
				return
			}
		}
	}
}

// likelyPart returns the last part that the read of a run will probably need.
func (s *Search) likelyPart(adjacent []candidate) segments.Part {
	first := adjacent[0]
	fewMatch := !first.matches && len(adjacent) >= longRun && !s.testsEnvelope(first.seq)
	if first.brief || fewMatch {
		return segments.Header
	}
	return segments.Beside
}

// briefPlaces returns the entries of a section whose payloads the search needn't download: see seek.Query.Brief.
func (in *sectionSearch) briefPlaces() (places, error) {
	indexed := in.section.summary != nil
	if !in.query.Brief || !indexed || !in.reader.isArchived(in.part.from) || in.testsEnvelope(in.part.from) {
		return places{}, nil
	}
	workspaces, err := in.section.names(columnWorkspace)
	if err != nil {
		return places{}, err
	}
	isOrdinary := func(workspace []byte) bool { return string(workspace) != catalog.SystemWorkspace }
	return workspaces.having(isOrdinary, in.section.entries()), nil
}
