package ledger

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/ledger/index"
	"github.com/exonode/exonode/node/ledger/ledgertest"
	"github.com/exonode/exonode/node/ledger/seek"
	"github.com/exonode/exonode/test/kit/level"
)

// These describe the stored form of the search index.
const (
	sectionSize        = index.SectionSize
	namedSectionPrefix = "t\xfb"
	summaryPrefix      = "t\xfc"
	hashPrefix         = "t\xfd"
	oldPrefix          = "t\xff"
	columnActor        = 10
	columns            = 14
)

func sectionKey(prefix string, section uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte(prefix), section)
}

func (s *Store) indexHooks() index.TestHooks { return index.TestHooks{Index: s.index} }

// awaitBackground waits for the goroutines of the store and its index, except for the purge of names.
func (s *Store) awaitBackground() {
	s.background.Wait()
	s.index.Wait()
}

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
			e.Payload = fmt.Appendf(nil, `{"workspace":"tenant-%d","kind":"app.order"}`, seq%3)
		} else if seq%11 == 3 { // it only looks like a permit
			e.Subject = `default app.order "a b" ` + e.Subject
		} else if seq%2 == 0 {
			e.Workspace = fmt.Sprint("tenant-", c.rng.IntN(300))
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
		if seq%110 == 4 {
			e.Kind, e.Subject = "governance.call", gates.CallSubject("agent.tool", fmt.Sprint("tool-", seq/sectionSize))
			e.Extensions = []chain.Extension{{Name: "session", Value: fmt.Sprint("session-", seq/sectionSize)}}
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
		switch c.rng.IntN(13) {
		case 0:
			f.Subject = []string{h.Subject, h.OperationSubject(), "common"}[c.rng.IntN(3)]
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
		case 9:
			f.Workspace = h.Workspace
		case 10:
			f.TimeFrom = h.Time + c.rng.Int64N(2)
		case 11:
			f.TimeTo = h.Time + c.rng.Int64N(2)
		case 12:
			f.Principal = h.Principal
		}
	}
	return f
}

// intervals is a counter with intervals of one length.
type intervals struct {
	length int64
	counts map[int64]uint64
}

func (v intervals) Together(first, last int64) bool { return first/v.length == last/v.length }
func (v intervals) Add(time int64, n uint64)        { v.counts[time/v.length] += n }

// byName counts kinds and workspaces.
type byName map[string]uint64

func (byName) Wanted() bool                         { return true }
func (b byName) AddKind(name []byte, n uint64)      { b["kind "+string(name)] += n }
func (b byName) AddWorkspace(name []byte, n uint64) { b["workspace "+string(name)] += n }

func (b byName) add(h *chain.Header) {
	b.AddKind([]byte(h.Kind), 1)
	b.AddWorkspace([]byte(h.Workspace), 1)
}

// admits shows a third of the tenants, and the permits for them. It is unsure about some entries.
func admits(t *seek.Topic) seek.Answer {
	switch workspace := cmp.Or(t.Operation, t.Entry).Workspace; {
	case !strings.HasSuffix(workspace, "1"):
		return seek.No
	case t.Operation.Workspace != "" && t.Sequence%7 == 0:
		return seek.Unsure
	}
	return seek.Yes
}

// check compares random searches and counts with a filter over all headers.
func (c *searched) check(t *testing.T, s *Store, scans int) {
	t.Helper()
	if testing.Short() {
		scans = max(scans/8, 3)
	}
	size, r := s.Meta().Head.Size, s.Reader(t.Context(), ReachPeers)
	for i := range scans {
		q := seek.Query{From: c.rng.Uint64N(2) * c.rng.Uint64N(size), To: size - c.rng.Uint64N(2)*c.rng.Uint64N(size), Reverse: c.rng.IntN(2) == 0}
		if i%8 > 0 {
			q.Filter = c.filter()
		}
		admitted := func(uint64) bool { return true }
		if c.rng.IntN(3) == 0 {
			q.Admits, admitted = admits, func(seq uint64) bool {
				h := &c.headers[seq]
				return strings.HasSuffix(h.Workspace, "1") || h.Workspace == "system" && seq%3 == 1
			}
		}
		var got, want []uint64
		for seq := q.From; seq < q.To; seq++ {
			if q.Filter.Match(&c.headers[seq]) && admitted(seq) {
				want = append(want, seq)
			}
		}
		if q.Reverse {
			slices.Reverse(want)
		}
		for rec, err := range r.Search(t.Context(), q) {
			ok(t, err)
			if admitted(rec.Sequence) {
				got = append(got, rec.Sequence)
			} else if rec.Sequence/sectionSize < size/sectionSize && s.Unindexed() == 0 && i > 0 {
				t.Fatalf("%+v yields entry %d, which isn't admitted", q, rec.Sequence)
			}
		}
		if !slices.Equal(got, want) {
			t.Fatalf("%+v finds %d, want %d", q, got, want)
		}

		length := []int64{1e5, 1e7, 1 << 39, 1 << 50}[c.rng.IntN(4)]
		counted, expected := intervals{length, map[int64]uint64{}}, intervals{length, map[int64]uint64{}}
		q.Counter, q.EventClock = counted, c.rng.IntN(2) == 0
		names, wantNames := byName{}, byName{}
		q.Names = names
		timeOf := func(seq uint64) int64 {
			if q.EventClock {
				return c.headers[seq].EventTime()
			}
			return c.headers[seq].Time
		}
		for _, seq := range want {
			expected.Add(timeOf(seq), 1)
			wantNames.add(&c.headers[seq])
		}
		// Each search ends at its first entry, so the counter must not run ahead.
		for rest, more := q, true; more; {
			more = false
			for rec, err := range r.Search(t.Context(), rest) {
				ok(t, err)
				if admitted(rec.Sequence) {
					counted.Add(timeOf(rec.Sequence), 1)
					names.add(&c.headers[rec.Sequence])
				}
				if more = rec.Sequence%50 == 0; more && q.Reverse {
					rest.To = rec.Sequence
					break
				} else if more {
					rest.From = rec.Sequence + 1
					break
				}
			}
		}
		if !maps.Equal(names, wantNames) {
			t.Fatalf("%+v counts %v, want %v", q, names, wantNames)
		}
		if !maps.Equal(counted.counts, expected.counts) {
			t.Fatalf("%+v counts %d, want %d", q, counted.counts, expected.counts)
		}
	}
}

// withoutIndexer makes a store write as earlier releases do, until it is closed.
func (s *Store) withoutIndexer() {
	s.awaitBackground()
	s.indexHooks().SkipSections()
}

// forget removes sections from the search index.
func (s *Store) forget(t *testing.T, sections ...uint64) {
	s.awaitBackground()
	for _, section := range sections {
		ok(t, s.db.Delete(sectionKey(summaryPrefix, section), pebble.NoSync))
	}
	ok(t, s.index.LoadSummaries())
}

func wantSections(t *testing.T, s *Store, want uint64) {
	t.Helper()
	s.awaitBackground()
	unindexed := s.indexHooks().Unindexed() // a timer may start the backfill again, which must follow the wait
	if s.Meta().Head.Size/sectionSize-unindexed/sectionSize != want {
		t.Fatalf("the search index lacks %d of %d entries, want %d sections", unindexed, s.Meta().Head.Size, want)
	}
}

// TestSearchIndex checks that searches are complete however entries arrived, and however far the index is.
func TestSearchIndex(t *testing.T) {
	level.RaceNightly(t)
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
	ok(t, s.Commit(c.next(700))) // a search has read the open section, which commits continue
	c.check(t, s, 25)
	ok(t, s.Close(), verify(t, crashed))

	s, err = Open("ledger", Options{FS: crashed})
	ok(t, err)
	s.forget(t, 1)
	c.check(t, s, 60)
}

// evicted returns a member with three sections in the archive, which counts its requests, and more entries on the disk.
func evicted(t *testing.T) (m *member, c *searched, requests *atomic.Int32) {
	disk, b := vfs.NewCrashableMem(), &memoryBucket{objects: map[string][]string{}, locked: map[string]bool{}}
	s, err := Create("ledger", b.options(disk))
	ok(t, err)
	c, requests = newSearched(), new(atomic.Int32)
	m = (&victim{Store: s, t: t, disk: disk}).join(b)
	t.Cleanup(func() { _ = m.Close() })
	ok(t, s.Commit(c.next(3*sectionSize+100)))
	m.closeSegment()
	ok(t, s.Commit(c.next(sectionSize+100)))
	s.awaitBackground() // or the indexer might read from the archive
	if problems := m.sync(); problems != "" || m.Usage().Archive == nil {
		t.Fatal(problems)
	}
	ok(t, m.files.Reopen())
	b.hook = func(string) error { requests.Add(1); return nil }
	if _, err := s.Reader(t.Context(), ReachDisk).Header(3 * sectionSize); !IsArchiveFailure(err) {
		t.Fatalf("an entry isn't evicted: %v", err)
	}
	return m, c, requests
}

// TestQuestionsSpareTheArchive checks that counts and searches for local entries never ask the archive, and that the
// backfill reads evicted sections once the archive is back.
func TestQuestionsSpareTheArchive(t *testing.T) {
	level.RaceNightly(t)
	synctest.Test(t, func(t *testing.T) {
		m, c, requests := evicted(t)
		size, local := m.Meta().Head.Size, uint64(3*sectionSize+100)
		spares := func(q seek.Query) {
			t.Helper()
			for _, err := range m.Reader(t.Context(), ReachPeers).Search(t.Context(), q) {
				ok(t, err)
			}
			synctest.Wait() // for planned downloads
			if requests.Load() > 0 {
				t.Fatalf("%+v asks the archive", q)
			}
		}
		for range fullOr(60, 15) {
			f := c.filter()
			if len(f.IDPrefix) <= 5 || strings.HasPrefix(f.IDPrefix, "order-") { // the index has only a part of long IDs
				spares(seek.Query{Filter: f, To: size, Counter: new(total), EventClock: true, Admits: func(*seek.Topic) seek.Answer { return seek.Yes }})
			}
			if !slices.ContainsFunc(c.headers[:local], func(h chain.Header) bool { return f.Match(&h) }) {
				spares(seek.Query{Filter: f, To: size})
			}
			f.TimeFrom = c.headers[local].Time
			spares(seek.Query{Filter: f, To: size})
		}
		for _, call := range []seek.Call{{Subject: "tool-4"}, {Session: "session-4"}} {
			var found []uint64
			for rec, err := range m.Reader(t.Context(), ReachDisk).Search(t.Context(), seek.Query{To: size, Call: call}) {
				ok(t, err)
				found = append(found, rec.Sequence)
			}
			if !slices.Equal(found, []uint64{16394, 16504}) {
				t.Errorf("the calls with %+v are %d", call, found)
			}
		}
		// A full page needn't read the next entry to know of it.
		err := firstError(m.Reader(t.Context(), ReachPeers).Search(t.Context(), seek.Query{To: size, Reverse: true, Enough: func() bool { return true }}))
		synctest.Wait()
		if i, ok := errors.AsType[*Interrupted](err); !ok || i.Next != local || requests.Load() > 0 {
			t.Fatalf("after %d requests, the search ends with %v", requests.Load(), err)
		}

		// Without its sections in the index, a search still rules entries out by their times.
		m.forget(t, 0, 1, 2)
		c.check(t, m.Store, 25)
		synctest.Wait()
		ok(t, m.files.Reopen())
		requests.Store(0)
		spares(seek.Query{Filter: chain.Filter{TimeFrom: c.headers[local].Time}, To: size})
		var up atomic.Bool
		m.bucket.hook = func(string) error {
			if up.Load() {
				return nil
			}
			return errors.New("the archive is down")
		}
		ok(t, m.Close())
		var failed error
		m.Store, failed = Open("ledger", m.bucket.options(m.disk))
		ok(t, failed)
		wantSections(t, m.Store, 1)
		up.Store(true)
		<-time.After(time.Minute)
		wantSections(t, m.Store, 4)
		if !testing.Short() { // TestSearchIndex also searches after a backfill
			c.check(t, m.Store, 10)
		}
	})
}

// TestSearchIndexIsChecked changes or deletes a row of each sort. A row of the old index does no harm, and goes.
func TestSearchIndexIsChecked(t *testing.T) {
	level.RaceNightly(t)
	disk, c := vfs.NewMem(), newSearched()
	s, err := Create("ledger", Options{FS: disk})
	ok(t, err)
	ok(t, s.Commit(c.next(sectionSize)))
	wantSections(t, s, 1)
	rows, sorts := map[string][]byte{string(sectionKey(hashPrefix+string([]byte{columnActor, 7}), 1)): nil}, make(map[string]bool)
	ok(t, s.each(mainSpace, tableTile, func(key, row []byte) error {
		if sort := string(key[:3]); !strings.HasPrefix(sort, hashPrefix) || !sorts[sort] {
			rows[string(key)], sorts[sort] = bytes.Clone(row), true
		}
		return nil
	}))
	if len(rows) != 2+columns {
		t.Fatalf("there are %d sorts of rows", len(rows))
	}
	s.readOnly = true
	seen := index.NewSeen()
	seen.End()
	check := func() error { return s.Reader(t.Context(), ReachPeers).index().Verify(seen, func(uint64) {}) }
	for i, key := range slices.Sorted(maps.Keys(rows)) {
		if !inSample(i, 4) {
			continue
		}
		row := rows[key]
		changed := append(bytes.Clone(row[:max(len(row), 1)-1]), 0x55)
		ok(t, s.db.Set([]byte(key), changed, pebble.NoSync))
		if !isCorrupt(check()) {
			t.Errorf("a change of row %q passes", key)
		}
		ok(t, s.db.Delete([]byte(key), pebble.NoSync))
		if row == nil {
			continue
		}
		if !isCorrupt(check()) {
			t.Errorf("the loss of row %q passes", key)
		}
		ok(t, s.db.Set([]byte(key), row, pebble.NoSync))
	}
	ok(t, s.db.Set(append(sectionKey(oldPrefix, 0), 0), []byte("a row"), pebble.NoSync))
	ok(t, check())
	s.readOnly = false
	ok(t, s.Close())

	s, err = Open("ledger", Options{FS: disk})
	ok(t, err)
	wantSections(t, s, 1)
	if key, err := s.lastKey([]byte(oldPrefix), tableEnd(mainSpace, tableTile)); key != nil || err != nil {
		t.Errorf("the old index still has row %q: %v", key, err)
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
	s.awaitBackground()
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
					n++
					if err != nil {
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
		indexed, err := s.db.EstimateDiskUsage([]byte(summaryPrefix), tableEnd(mainSpace, tableTile))
		all, allErr := s.db.EstimateDiskUsage([]byte{0}, []byte{0xff})
		sections := s.Meta().Head.Size / sectionSize
		for i := uint64(0); b.Loop() && err == nil; i++ {
			err = s.indexHooks().StoreSection(b.Context(), i%sections)
		}
		if err != nil || allErr != nil {
			b.Fatal(err, allErr)
		}
		b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*sectionSize), "ns/entry")
		b.ReportMetric(float64(indexed)/1e6, "index-B/entry")
		b.ReportMetric(float64(all)/1e6, "database-B/entry")
	})
}

// TestSeenHeadersAreChecked checks that the index is compared with the headers that a verifier passes, in any order.
func TestSeenHeadersAreChecked(t *testing.T) {
	s, err := Create("ledger", Options{FS: vfs.NewMem()})
	ok(t, err)
	u := newSearched().next(sectionSize)
	ok(t, s.Commit(u))
	wantSections(t, s, 1)
	s.readOnly = true
	for _, swapped := range []bool{false, true} {
		see, wait := s.Source().StartIndexCheck(t.Context(), false, nil)
		for seq := range slices.Backward(u.Entries) {
			r := u.Entries[seq].Record
			if swapped && seq == 100 {
				r.Header = u.Entries[101].Header
			}
			see([]chain.Entry{{Record: r}})
		}
		if err := wait(); (err != nil) != swapped {
			t.Errorf("swapped %t: got %v", swapped, err)
		}
	}
	s.readOnly = false
	ok(t, s.Close())
}
