package index

import (
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/seek"
	"github.com/exonode/exonode/node/ledger/segments"
)

// A search reads its candidates in runs of adjacent entries. Most runs have one entry, in a block of its own.
// So it decodes several blocks at once.

const (
	// maxRuns is the most runs in a step, and maxPayloadRuns the most if a query tests payloads, and so yields few.
	maxRuns        = 32
	maxPayloadRuns = 512
	// maxArchivedRuns is the most in the archive. Each step starts further downloads, so short steps keep many under way.
	maxArchivedRuns = 16
	// maxReaders is the most runs that a search reads at once.
	maxReaders = 8
)

// run has adjacent candidates of which the same is known, and the result of reading them.
type run struct {
	candidates []candidate
	// done is the number of those that have been read.
	done  int
	found []chain.Record
	err   error
}

func (r *run) finished() bool { return r.done == len(r.candidates) }

// spanOf returns the entries of some adjacent candidates.
func spanOf(adjacent []candidate) span {
	first := adjacent[0].seq
	last := adjacent[len(adjacent)-1].seq
	return span{min(first, last), max(first, last) + 1}
}

func (s *Search) tier(seq uint64) segments.Tier { return s.reader.index.store.Segment(seq).Tier }

// readWaiting reads the next candidates, until it has read about stepBytes, and returns those that are wanted.
func (s *Search) readWaiting() (found []chain.Record, err error) {
	tier := s.tier(s.waiting[0].seq)
	runs := s.nextRuns(tier)
	s.raiseRunLimit(tier)
	extra := min(s.readersFor(tier), len(runs)) - 1
	if tier == segments.Archived {
		extra = s.reader.index.archiveReaders.take(extra)
		defer s.reader.index.archiveReaders.release(extra)
	}
	s.readRuns(runs, extra)
	for _, r := range runs {
		if found == nil {
			found = r.found
		} else {
			found = append(found, r.found...)
		}
		s.waiting = s.waiting[r.done:]
		s.read += r.done
		if !r.finished() { // the next step reads the later runs again
			return found, r.err
		}
	}
	return found, nil
}

// nextRuns divides the next candidates into runs. tier is that of the first one. Either all or none are archived, so that no
// local entry waits for the archive.
func (s *Search) nextRuns(tier segments.Tier) (runs []run) {
	most := stepEntries
	if s.query.Payload != nil {
		most = SectionSize
	}
	runLimit := s.runLimit
	if tier == segments.Archived {
		runLimit = min(runLimit, maxArchivedRuns, s.lookahead())
	}
	rest := s.waiting[:min(len(s.waiting), most)]
	for len(rest) > 0 && len(runs) < runLimit && !s.isCounted(rest[0]) {
		archived := s.tier(rest[0].seq) == segments.Archived
		if archived != (tier == segments.Archived) {
			break
		}
		n := s.runLength(rest)
		runs = append(runs, run{candidates: rest[:n]})
		rest = rest[n:]
	}
	return runs
}

// runLength returns how many of the first candidates make a run.
func (s *Search) runLength(candidates []candidate) int {
	first := candidates[0]
	n := 1
	for n < min(len(candidates), stepEntries) {
		c := candidates[n]
		adjacent := distance(first.seq, c.seq) == uint64(n)
		alike := c.matches == first.matches && c.admitted == first.admitted && c.brief == first.brief
		if !adjacent || !alike {
			break
		}
		n++
	}
	// The entries of a segment may follow archived ones.
	for n > 1 && s.tier(candidates[n-1].seq) != s.tier(first.seq) {
		n--
	}
	return n
}

func (s *Search) raiseRunLimit(tier segments.Tier) {
	most := maxRuns
	if s.query.Payload != nil {
		most = maxPayloadRuns
	}
	growth := 2
	if tier != segments.Archived { // reading too much costs little, and each step wakes the other cores
		growth = 4
	}
	s.runLimit = min(growth*s.runLimit, most)
}

// readersFor returns how many goroutines should read the runs of a tier.
func (s *Search) readersFor(tier segments.Tier) int {
	if tier == segments.Plain && s.query.Payload == nil { // there is nothing to decompress or test
		return 1
	}
	return mostReaders()
}

func mostReaders() int { return min(runtime.GOMAXPROCS(0), maxReaders) }

// extraReaders counts the goroutines that read archived runs for all of a store's searches, besides each search's own. It limits
// their memory: a reader holds a decoded block, which may have a payload of several megabytes.
type extraReaders struct{ busy atomic.Int64 }

// take reserves up to n readers without waiting, and returns their number.
func (e *extraReaders) take(n int) (taken int) {
	for taken < n {
		if e.busy.Add(1) > int64(mostReaders()) {
			e.release(1)
			break
		}
		taken++
	}
	return taken
}

func (e *extraReaders) release(n int) { e.busy.Add(int64(-n)) }

// readRuns reads runs in order, on this goroutine and some extra ones, until one fails or about stepBytes have been read.
func (s *Search) readRuns(runs []run, extra int) {
	var taken, bytes atomic.Int64
	work := func() {
		for {
			i := int(taken.Add(1)) - 1
			if i >= len(runs) {
				return
			}
			s.readRun(&runs[i], i == 0, &bytes)
		}
	}
	var others sync.WaitGroup
	for range extra {
		others.Go(work)
	}
	work()
	others.Wait()
}

// readRun reads a run while the step has read less than stepBytes. The first run makes progress in any case.
func (s *Search) readRun(r *run, isFirst bool, bytes *atomic.Int64) {
	for !r.finished() {
		mustProgress := isFirst && r.done == 0
		if bytes.Load() >= stepBytes && !mustProgress {
			return
		}
		size, err := s.readMore(r)
		bytes.Add(int64(size))
		if err != nil {
			r.err = err
			bytes.Add(stepBytes) // stops the other runs
			return
		}
	}
}

// readMore reads the next entries of a run, and returns their size.
func (s *Search) readMore(r *run) (bytes int, _ error) {
	rest := r.candidates[r.done:]
	first := rest[0]
	testsPayloads := s.query.Payload != nil && first.admitted
	single := testsPayloads && first.matches && len(rest) == 1
	// Decoding its header would take longer than the test. In the archive, the check of a payload needs the header anyway.
	if single && !s.reader.isArchived(first.seq) {
		rec, err := s.readPayloads(first.seq)
		if err != nil {
			return 0, err
		}
		if !s.query.Payload(&rec) {
			r.done++
			return recordSize(&rec), nil
		}
		testsPayloads = false
	}

	lastPart := segments.Beside
	if !first.matches || first.brief {
		lastPart = segments.Header
	}
	records, err := s.reader.records(spanOf(rest), s.query.Reverse, lastPart)
	if err != nil {
		return 0, err
	}
	if r.found == nil {
		r.found = records[:0]
	}
	for _, rec := range records {
		wanted, err := s.confirm(&rec, first)
		if err != nil {
			return bytes, err
		}
		if wanted && testsPayloads {
			wanted = s.query.Payload(&rec)
		}
		if wanted {
			r.found = append(r.found, rec)
		}
		r.done++
		bytes += recordSize(&rec)
		if !first.matches && bytes >= stepBytes {
			break
		}
	}
	return bytes, nil
}

// readPayloads returns an entry without its header.
func (s *Search) readPayloads(seq uint64) (rec chain.Record, err error) {
	rec.Sequence = seq
	if rec.Envelope, err = s.reader.source.Part(seq, segments.Envelope); err != nil {
		return rec, err
	}
	rec.Beside, err = s.reader.source.Part(seq, segments.Beside)
	return rec, err
}

// confirm reports whether an entry matches the filter. Unless the index has said so, the record has only its header, and
// confirm reads the rest of a match if the caller needs it. like is a candidate of the entry's run.
func (s *Search) confirm(rec *chain.Record, like candidate) (bool, error) {
	if like.matches && s.hashes == nil { // two values can have the same hash
		return true, nil
	}
	h, err := s.reader.index.decodeHeader(rec.Sequence, rec.Header)
	if err != nil {
		return false, s.reader.fail(err)
	}
	if s.testsEnvelope(rec.Sequence) && seek.NeedsEnvelope(s.query.Filter, &h) {
		return s.confirmNames(rec, &h, like)
	}
	if !s.query.Filter.Match(&h) {
		return false, nil
	}
	if !like.matches && !like.brief {
		*rec, err = s.reader.record(rec.Sequence)
	}
	return err == nil, err
}
