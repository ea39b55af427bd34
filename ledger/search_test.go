package ledger

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/ledger/ledgertest"
)

// searched makes a chain whose entries differ in all columns, and remembers their headers.
type searched struct {
	*ledgertest.Builder
	rng     *rand.Rand
	headers []chain.Header
}

func newSearched() *searched {
	return &searched{Builder: ledgertest.NewBuilder(1), rng: rand.New(rand.NewPCG(5, 5))}
}

func (c *searched) next(n int) *chain.Update {
	u := c.Next()
	for range n {
		seq := c.Head.Size
		e := ledgertest.Event(seq, 0)
		e.Subject = []string{"", "common", fmt.Sprint("order/", c.rng.IntN(5000))}[seq%3]
		e.ID = []string{fmt.Sprint(seq), fmt.Sprintf("%016x", c.rng.Uint64()), fmt.Sprint("order-", seq), strings.Repeat("x", 251) + fmt.Sprintf("%05d", seq)}[c.rng.IntN(4)]
		if seq%11 == 2 {
			e.Workspace, e.Kind, e.Subject = "system", "governance.permit", `default app.order "a b" `+e.Subject
		}
		if seq%100 == 1 { // the same ID from another source
			e.Source, e.ID = fmt.Sprint("source-", seq), "1"
		}
		if seq%5 == 1 {
			e.ClientTime, e.Causes = 1+c.rng.Int64N(1<<40), slices.Compact([]uint64{c.rng.Uint64N(seq), seq - 1})
		}
		if actor := []any{nil, fmt.Sprint("user/", seq%50), int64(seq % 9), seq%8 == 3}[seq%4]; actor != nil {
			e.Extensions = []chain.Extension{{Name: "a", Value: "user/1"}, {Name: chain.ActorExtension, Value: actor}, {Name: "region", Value: true}}
		}
		c.Verdict = nil
		if seq%7 > 3 {
			c.Verdict = &chain.Verdict{Gate: "g", Decision: []chain.Decision{chain.Permit, chain.Warn}[c.rng.IntN(10)/9], PolicyHash: chain.Hash{1}, Profile: "thresholds/1"}
		}
		s := c.Seal(&e)
		h, err := chain.DecodeHeader(s.Header)
		if err != nil {
			panic(err)
		}
		u.Entries, c.headers = append(u.Entries, s), append(c.headers, h)
	}
	return u
}

// filter returns a filter with some values of a random entry.
func (c *searched) filter() (f chain.Filter) {
	h := &c.headers[c.rng.IntN(len(c.headers))]
	for range 1 + c.rng.IntN(3) {
		switch c.rng.IntN(9) {
		case 0:
			f.Subject = []string{h.Subject, h.OperationSubject()}[c.rng.IntN(2)]
		case 1:
			f.IDPrefix = h.ID[:len(h.ID)-c.rng.IntN(min(len(h.ID), 15))]
		case 2:
			f.Verdict = chain.Warn
		case 3:
			f.EventTimeFrom = h.EventTime() + c.rng.Int64N(2)
		case 4:
			f.EventTimeTo = h.EventTime() + c.rng.Int64N(2)
		case 5:
			f.Cause, f.HasCause = h.Sequence-h.Sequence%5, true
		case 6:
			f.Source = h.Source
		case 7:
			f.Kind = "agent.*"
		case 8:
			f.Actor = h.Actor()
		}
	}
	return f
}

// check compares random scans with a filter over all headers.
func (c *searched) check(t *testing.T, s *Store, scans int) {
	t.Helper()
	if testing.Short() {
		scans = min(scans, 25)
	}
	size := s.Meta().Head.Size
	for range scans {
		f, from, to, reverse := c.filter(), c.rng.Uint64N(2)*c.rng.Uint64N(size), size-c.rng.Uint64N(2)*c.rng.Uint64N(size), c.rng.IntN(2) == 0
		var got, want []uint64
		for seq := from; seq < to; seq++ {
			if f.Match(&c.headers[seq]) {
				want = append(want, seq)
			}
		}
		if reverse {
			slices.Reverse(want)
		}
		for r, err := range s.Scan(f, from, to, reverse) {
			ok(t, err)
			got = append(got, r.Sequence)
		}
		if !slices.Equal(got, want) {
			t.Fatalf("Scan(%+v, %d, %d, %t) = %d, want %d", f, from, to, reverse, got, want)
		}
	}
}

// withoutIndexer makes a store write as version 0.1 does.
func (s *Store) withoutIndexer() {
	s.background.Wait()
	s.indexing = true
}

func wantSections(t *testing.T, s *Store, want uint64) {
	t.Helper()
	if s.background.Wait(); s.indexed.Load() != want {
		t.Fatalf("the search index has %d sections, want %d", s.indexed.Load(), want)
	}
}

// TestSearchIndex checks that searches are complete however entries arrived, and however far the index is.
func TestSearchIndex(t *testing.T) {
	disk, c := vfs.NewCrashableMem(), newSearched()
	s, err := Create("ledger", Options{FS: disk})
	ok(t, err)
	defer func() { ok(t, s.Close()) }()
	ok(t, s.Commit(c.next(sectionSize-1)))
	wantSections(t, s, 0)
	ok(t, s.Commit(c.next(500)))
	wantSections(t, s, 1)

	// Staged entries that are dropped must leave nothing behind.
	fork := *c.Builder
	ok(t, s.Stage(fork.NextN(sectionSize, 0)))
	wantSections(t, s, 1)
	ok(t, s.DropStaging(), s.Stage(c.next(sectionSize)), s.Promote(nil, c.Index, 1, 0))
	c.check(t, s, 10) // while they are moved
	wantSections(t, s, 2)

	s.withoutIndexer()
	ok(t, s.Commit(c.next(sectionSize)), s.Flush())
	c.check(t, s, 30)
	crashed := disk.CrashClone(vfs.CrashCloneCfg{})
	ok(t, s.Close())
	s, err = Open("ledger", Options{FS: crashed})
	ok(t, err)
	wantSections(t, s, 3)
	c.check(t, s, 120)
	ok(t, s.Close(), verify(t, crashed))
}

// TestActorsOfOldSections checks that a search finds and indexes the actors of sections that an earlier release indexed.
func TestActorsOfOldSections(t *testing.T) {
	disk, c := vfs.NewMem(), newSearched()
	s, err := Create("ledger", Options{FS: disk})
	ok(t, err)
	ok(t, s.Commit(c.next(2*sectionSize+100)))
	wantSections(t, s, 2)
	ok(t, s.db.Delete(searchKey(0, columnActor), pebble.NoSync), s.Close(), verify(t, disk))
	var want []uint64
	for seq := range c.headers {
		if seq%4 == 2 && seq%9 == 7 {
			want = append(want, uint64(seq))
		}
	}
	for i, open := range []func(string, Options) (*Store, error){OpenReadOnly, Open, OpenReadOnly} {
		s, err := open("ledger", Options{FS: disk})
		ok(t, err)
		for range s.Scan(chain.Filter{Actor: "7", Subject: "absent"}, 0, math.MaxUint64, false) {
			t.Error("an entry has the absent subject")
		}
		if _, err := s.searchRow(0, columnActor); i < 2 && err == nil {
			t.Error("a search read the headers of a section that its other filters exclude")
		}
		var got []uint64
		for r, err := range s.Scan(chain.Filter{Actor: "7"}, 0, math.MaxUint64, false) {
			ok(t, err)
			got = append(got, r.Sequence)
		}
		if _, err := s.searchRow(0, columnActor); !slices.Equal(got, want) || (err == nil) != (i > 0) {
			t.Errorf("search %d finds %d entries, want %d; the row: %v", i, len(got), len(want), err)
		}
		ok(t, s.Close(), verify(t, disk))
	}
}

// TestSearchIndexIsChecked checks that scans use the index, and that verification finds a row that hides entries.
func TestSearchIndexIsChecked(t *testing.T) {
	disk := vfs.NewMem()
	s, err := Create("ledger", Options{FS: disk})
	ok(t, err)
	ok(t, s.Commit(ledgertest.NewBuilder(1).NextN(sectionSize, 0)))
	wantSections(t, s, 1)
	ok(t, s.db.Set(searchKey(0, columnSubject), nil, pebble.NoSync))
	for r, err := range s.Scan(chain.Filter{Subject: "subject/1"}, 0, sectionSize, false) {
		t.Fatalf("the scan ignores the index, and yields entry %d, %v", r.Sequence, err)
	}
	ok(t, s.Close())
	s, err = OpenReadOnly("ledger", Options{FS: disk})
	ok(t, err)
	if err := s.Source().CheckIndexes(t.Context()); err == nil || !strings.Contains(err.Error(), "search index does not match") {
		t.Errorf("verification returns %v", err)
	}
	ok(t, s.Close())
}

// TestIndexerSurvivesDamage checks that a damaged old header stops the indexer, but not the store.
func TestIndexerSurvivesDamage(t *testing.T) {
	disk := vfs.NewMem()
	s, err := Create("ledger", Options{FS: disk})
	ok(t, err)
	b := ledgertest.NewBuilder(1)
	ok(t, s.Commit(b.NextN(600, 0)), s.Close()) // after a restart, the indexer has to read these
	flipByte(t, disk, "ledger/entries/0000000000000000.data", 9)
	s, err = Open("ledger", Options{FS: disk})
	ok(t, err)
	ok(t, s.Commit(b.NextN(sectionSize, 0)))
	wantSections(t, s, 0)
	ok(t, s.Commit(b.NextN(1, 0)), s.Close())
}

// TestSearchRows pins the stored format.
func TestSearchRows(t *testing.T) {
	builder, verdict := ledgertest.NewBuilder(1), &chain.Verdict{Gate: "g", Decision: chain.Warn, PolicyHash: chain.Hash{1}, Profile: "thresholds/1"}
	var b sectionBuilder
	for seq, id := range []string{"order-2-long", "order-10", "x"} {
		e := ledgertest.Event(0, 0)
		e.ID, e.ClientTime = id, int64(3-seq)<<24
		if seq == 2 {
			e.Causes, builder.Verdict = []uint64{0, 1}, verdict
		}
		ok(t, b.add(uint64(seq), builder.Seal(&e).Header, &chain.Layout{}))
	}
	for c, want := range [columns]string{
		columnSubject:   "\x80\xc0\xb5\x8d\x06\x01\x01",
		columnVerdict:   "\x82\x40",
		columnEventTime: "\x82\x20\xff\x1f\xff\x1f",
		columnCause:     "\x02\x80\x20",
		columnID:        "\x00\x08order-10\x00\x01" + "\x06\x022-\x00\x00" + "\x00\x01x\x00\x02",
	} {
		if got := b.row(column(c)); !bytes.Equal(got, []byte(want)) {
			t.Errorf("row %d is %q, want %q", c, got, want)
		}
	}
}

// FuzzSearchRow checks that no row makes a probe panic, or name an entry outside its section.
func FuzzSearchRow(f *testing.F) {
	f.Add([]byte("\x00\x08order-10\x00\x01\x06\x022-\xff\xff"), "order-2")
	f.Add([]byte("\x82\x20\xff\x1f\xff"), "")
	f.Fuzz(func(t *testing.T, row []byte, prefix string) {
		for _, p := range probesOf(&chain.Filter{IDPrefix: prefix, EventTimeFrom: 1}) {
			if places, _ := p.places(row); len(places) > 0 && slices.Max(places) >= sectionSize {
				t.Fatalf("places are %d", places)
			}
		}
	})
}

// million returns a store of a million entries with random IDs. Each subject has four entries, far apart.
func million(b *testing.B) (*Store, chain.Header) {
	s, err := Create(b.TempDir()+"/ledger", Options{})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = s.Close() })
	builder, rng, events := ledgertest.NewBuilder(1), rand.New(rand.NewPCG(1, 1)), make([]chain.Event, 125)
	for builder.Head.Size < 1_000_000 {
		for i := range events {
			seq := builder.Head.Size + uint64(i)
			e := ledgertest.Event(seq, 256)
			e.ID, e.Subject, e.ClientTime = fmt.Sprintf("%016x%016x", rng.Uint64(), rng.Uint64()), fmt.Sprint("order/", seq%250_000), int64(1+seq)*1e7
			if seq%10 == 1 {
				e.Causes = []uint64{seq - 1}
			}
			events[i] = e
		}
		if err := s.Commit(builder.Next(events...)); err != nil {
			b.Fatal(err)
		}
	}
	s.background.Wait()
	h, err := s.unbounded().headerAt(504_711)
	if err != nil || s.db.Flush() != nil {
		b.Fatal(err, s.Err())
	}
	return s, h
}

// BenchmarkSearch searches a million entries, and measures what the search index costs. Aim: a search takes
// milliseconds, and the index adds little to BenchmarkCommit's time per entry.
func BenchmarkSearch(b *testing.B) {
	s, h := million(b)
	for _, bench := range []struct {
		name   string
		filter chain.Filter
		want   int
	}{
		{"subject", chain.Filter{Subject: h.Subject}, 4},
		{"subject and workspace", chain.Filter{Subject: h.Subject, Workspace: h.Workspace}, 1},
		{"ID prefix", chain.Filter{IDPrefix: h.ID[:12]}, 1},
		{"cause", chain.Filter{Cause: h.Causes[0], HasCause: true}, 1},
		{"event time", chain.Filter{EventTimeFrom: h.ClientTime, EventTimeTo: h.ClientTime + 1e9}, 100},
	} {
		b.Run(bench.name, func(b *testing.B) {
			for b.Loop() {
				n := 0
				for _, err := range s.Scan(bench.filter, 0, 1_000_000, true) {
					if n++; err != nil {
						b.Fatal(err)
					}
				}
				if n != bench.want {
					b.Fatalf("found %d entries, want %d", n, bench.want)
				}
			}
		})
	}
	b.Run("indexing", func(b *testing.B) {
		index, err := s.db.EstimateDiskUsage([]byte(searchPrefix), tableEnd(mainSpace, tableTile))
		all, allErr := s.db.EstimateDiskUsage([]byte{0}, []byte{0xff})
		sections := s.indexed.Load()
		for i := uint64(0); b.Loop() && err == nil; i++ {
			err = s.indexSection(i % sections)
		}
		if err != nil || allErr != nil {
			b.Fatal(err, allErr)
		}
		s.indexed.Store(sections)
		b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*sectionSize), "ns/entry")
		b.ReportMetric(float64(index)/1e6, "index-B/entry")
		b.ReportMetric(float64(all)/1e6, "database-B/entry")
	})
}
