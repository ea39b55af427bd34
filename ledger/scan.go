package ledger

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"math"
	"strings"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/ledger/segments"
)

const (
	// A scan reads about this many entries, or this many bytes, at a time. Between reads it holds
	// no resources of the database.
	scanEntries = 128
	scanBytes   = 1 << 20
	// headerScanBytes is smaller, so that a read of headers skips large payloads.
	headerScanBytes = 32 << 10
	// scanLooks is the number of entries that a scan examines between checks of its context.
	scanLooks = 1024
	// maxIndexed is the maximum number of index values that a scan follows at once.
	maxIndexed = 1024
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
	return func(yield func(chain.Record, error) bool) {
		sc, err := r.newScan(f, from, to, reverse)
		for more := true; err == nil; {
			var batch []chain.Record
			if batch, more, err = sc.next(); err != nil {
				break
			}
			for _, rec := range batch {
				if !yield(r.visible(rec), nil) {
					return
				}
			}
			if !more {
				return
			}
			if ended := cmp.Or(limit.Err(), r.ctx.Err()); ended != nil {
				err = &Interrupted{Next: sc.pos, Err: ended}
			}
		}
		yield(chain.Record{}, err)
	}
}

// scan is the state of a Scan between its steps.
type scan struct {
	reader  Reader
	reverse bool
	// pos and end delimit the remaining entries: from pos up to end or, if reverse, from pos-1 down
	// to end.
	pos, end uint64
	// indexed is set if the scan uses an index. cursors has one for each index value with entries
	// left.
	indexed bool
	cursors []*cursor
	// sieve skips entries by the search index, if it has probes.
	sieve sieve
	// match checks the conditions that the index doesn't cover. Nil matches all entries.
	match func(*chain.Header) bool
}

func (r Reader) newScan(f chain.Filter, from, to uint64, reverse bool) (sc *scan, err error) {
	err = r.store.reading(func() (err error) {
		sc, err = r.planScan(f, from, to, reverse)
		return err
	})
	return sc, err
}

func (r Reader) planScan(f chain.Filter, from, to uint64, reverse bool) (*scan, error) {
	f.Text, f.Where = "", ""
	to = min(to, r.store.Meta().Head.Size)
	from, to, sorted, err := r.within(&f, from, to)
	if err != nil {
		return nil, err
	}
	sc := &scan{reader: r, reverse: reverse, pos: from, end: to}
	if from >= to {
		sc.end = sc.pos
		return sc, nil
	}
	if reverse {
		sc.pos, sc.end = to, from
	}
	rest, err := sc.chooseIndex(f)
	if err != nil {
		return nil, err
	}
	if sorted {
		rest.TimeFrom, rest.TimeTo = 0, 0
	}
	sc.match, sc.sieve.probes = matcher(rest), probesOf(&f)
	return sc, nil
}

// chooseIndex selects the index that leaves the fewest entries to read, as estimated from its next
// postings. It returns the conditions of the filter that the index doesn't cover.
func (sc *scan) chooseIndex(f chain.Filter) (rest chain.Filter, err error) {
	if f.Kind == "*" {
		f.Kind = ""
	}
	rest = f
	prefix, isPrefix := strings.CutSuffix(f.Kind, "*")
	kinds := []string{f.Kind}
	if isPrefix {
		kinds = nil
		// Following many kinds costs more than it saves if there is another index to use.
		if f.Source == "" && f.Principal == "" {
			err = sc.reader.consistent(func(v viewReader) (err error) {
				kinds, err = v.store.values(tableKind, prefix, v.view)
				return err
			})
			if err != nil {
				return rest, err
			}
		}
	}
	without := func(change func(*chain.Filter)) chain.Filter {
		r := f
		change(&r)
		return r
	}
	least := math.Inf(1)
	for _, index := range [...]struct {
		table  table
		values []string
		rest   chain.Filter
		usable bool
	}{
		{tableSource, []string{f.Source}, without(func(r *chain.Filter) { r.Source = "" }), f.Source != ""},
		{tableKind, kinds, without(func(r *chain.Filter) { r.Kind = "" }), f.Kind != "" && kinds != nil && len(kinds) <= maxIndexed},
		{tablePrincipal, []string{f.Principal}, without(func(r *chain.Filter) { r.Principal = "" }), f.Principal != ""},
		{tableWorkspace, []string{f.Workspace}, without(func(r *chain.Filter) { r.Workspace = "" }), f.Workspace != ""},
	} {
		if !index.usable {
			continue
		}
		cursors, density, err := sc.open(index.table, index.values)
		if err != nil {
			return rest, err
		}
		if density < least {
			least, rest = density, index.rest
			sc.cursors, sc.indexed = cursors, true
		}
	}
	return rest, nil
}

// open returns cursors for some values of an index, and roughly the fraction of entries that they
// cover.
func (sc *scan) open(t table, values []string) (cursors []*cursor, density float64, err error) {
	for _, value := range values {
		c := &cursor{table: t, value: value, reverse: sc.reverse, pos: sc.pos, end: sc.end}
		if err := sc.fill(c); err != nil {
			return nil, 0, err
		}
		if len(c.seqs) == 0 {
			continue
		}
		cursors = append(cursors, c)
		passed := max(c.pos, sc.pos) - min(c.pos, sc.pos)
		density += float64(len(c.seqs)) / float64(passed)
	}
	return cursors, density, nil
}

// fill reads the next sequences of an empty cursor.
func (sc *scan) fill(c *cursor) error {
	var filled cursor
	err := sc.reader.consistent(func(v viewReader) error {
		filled = *c
		_, err := v.store.fill(&filled, v.view)
		return err
	})
	if err == nil {
		*c = filled
	}
	return err
}

// matcher returns a function that checks the remaining conditions of a filter, or nil if there are
// none.
func matcher(f chain.Filter) func(*chain.Header) bool {
	if f == (chain.Filter{}) {
		return nil
	}
	return f.Match
}

// next returns the next matching entries, and whether there may be more. It may return no entries
// although more follow.
func (sc *scan) next() (batch []chain.Record, more bool, err error) {
	err = sc.reader.store.reading(func() (err error) {
		if sc.indexed || sc.match != nil {
			batch, more, err = sc.look()
		} else {
			batch, more, err = sc.readOn()
		}
		return err
	})
	return batch, more, err
}

// readOn reads one batch of a scan in which every entry matches.
func (sc *scan) readOn() (batch []chain.Record, more bool, err error) {
	err = sc.reader.consistent(func(v viewReader) error {
		batch, err = sc.readRange(v)
		return err
	})
	if n := len(batch); n > 0 {
		sc.passed(batch[n-1].Sequence)
	}
	return batch, sc.pos != sc.end, err
}

// passed moves pos past an entry.
func (sc *scan) passed(seq uint64) {
	sc.pos = seq
	if !sc.reverse {
		sc.pos++
	}
}

// look examines entries one by one, and returns those that match.
func (sc *scan) look() (batch []chain.Record, more bool, err error) {
	size := 0
	for range scanLooks {
		seq, ok, err := sc.take()
		if err != nil || !ok {
			return batch, false, err
		}
		if sc.sieve.probes != nil {
			// A step ends with its section, since the next one may take milliseconds to load.
			if ok, err = sc.sift(seq); err != nil || sc.sieve.spent(sc.pos, sc.reverse) && !ok {
				return batch, err == nil, err
			}
			if !ok {
				continue
			}
		}
		rec, ok, err := sc.read(seq)
		if err != nil {
			return nil, false, err
		}
		sc.passed(seq)
		if ok {
			batch = append(batch, rec)
			size += recordSize(&rec)
		}
		if len(batch) == scanEntries || size >= scanBytes {
			break
		}
	}
	return batch, true, nil
}

// take returns the next sequence to examine, until pos has passed it. With an index, that is the
// smallest sequence of all cursors or, if reverse, the largest.
func (sc *scan) take() (seq uint64, ok bool, err error) {
	if !sc.indexed {
		if sc.pos == sc.end {
			return 0, false, nil
		}
		if sc.reverse {
			return sc.pos - 1, true, nil
		}
		return sc.pos, true, nil
	}
	var best *cursor
	live := sc.cursors[:0]
	for _, c := range sc.cursors {
		if c.skipTo(sc.pos); len(c.seqs) == 0 {
			if err := sc.fill(c); err != nil {
				return 0, false, err
			}
			if len(c.seqs) == 0 {
				continue
			}
		}
		live = append(live, c)
		if best == nil || sc.reverse == (c.seqs[0] > best.seqs[0]) {
			best = c
		}
	}
	sc.cursors = live
	if best == nil {
		return 0, false, nil
	}
	return best.seqs[0], true, nil
}

// read returns an entry if it matches the remaining conditions of the filter.
func (sc *scan) read(seq uint64) (rec chain.Record, ok bool, err error) {
	if sc.match != nil {
		b, err := sc.reader.header(seq)
		if err != nil {
			return chain.Record{}, false, err
		}
		h, err := decodeHeader(seq, b)
		if err != nil || !sc.match(&h) {
			return chain.Record{}, false, err
		}
	}
	rec, err = sc.reader.record(seq)
	return rec, err == nil, err
}

// readRange reads the next entries of a scan without an index.
func (sc *scan) readRange(v viewReader) ([]chain.Record, error) {
	entries := span{sc.pos, sc.end}
	if sc.reverse {
		entries = span{sc.end, sc.pos}
	}
	if entries.from >= entries.to {
		return nil, nil
	}
	return v.records(entries, sc.reverse, segments.Beside)
}

func recordSize(r *chain.Record) int { return len(r.Header) + len(r.Envelope) + len(r.Beside) }
