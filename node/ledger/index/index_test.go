//level:full

package index

import (
	"bytes"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/seek"
	"github.com/exonode/exonode/node/ledger/segments"
)

// total is a counter with one interval.
type total int

func (*total) Together(_, _ int64) bool { return true }
func (t *total) Add(_ int64, n uint64)  { *t += total(n) }

func (m *memoryStore) find(q seek.Query) (seqs []uint64, _ error) {
	s, err := m.reader().Search(q)
	for err == nil && !s.Done() {
		var found []chain.Record
		found, err = s.Step()
		for _, rec := range found {
			seqs = append(seqs, rec.Sequence)
		}
	}
	return seqs, err
}

// compare checks a search and its count against Filter.Match.
func (m *memoryStore) compare(q seek.Query) {
	m.t.Helper()
	var want []uint64
	for seq := q.From; seq < q.To; seq++ {
		if q.Filter.Match(&m.headers[seq]) {
			want = append(want, seq)
		}
	}
	if q.Reverse {
		slices.Reverse(want)
	}
	got, err := m.find(q)
	if err != nil || !slices.Equal(got, want) {
		m.t.Fatalf("%+v finds %d, %v; want %d", q, got, err, want)
	}
	var counted total
	q.Counter = &counted
	uncounted, err := m.find(q)
	if n := int(counted) + len(uncounted); err != nil || n != len(want) {
		m.t.Fatalf("%+v counts %d, %v; want %d", q, n, err, len(want))
	}
}

// compareFilters compares each sort of filter, with the values of a random entry, in random ranges around that entry.
func (m *memoryStore) compareFilters() {
	m.t.Helper()
	h := &m.headers[m.rng.Uint64N(m.Size())]
	for _, f := range []chain.Filter{
		{},
		{Subject: h.Subject},
		{Actor: h.Actor()},
		{Subject: h.Subject, Actor: h.Actor()},
		{Workspace: h.Workspace, Kind: "agent.*"},
		{Source: h.Source, Principal: h.Principal, Kind: h.Kind},
		{IDPrefix: h.ID[:len(h.ID)-2]},
		{Cause: h.Sequence - h.Sequence%5, HasCause: true},
		{TimeFrom: h.Time, TimeTo: h.Time + 1e6},
		{EventTimeFrom: 1 << 39, EventTimeTo: h.Time},
	} {
		from := m.rng.Uint64N(h.Sequence + 1)
		to := m.Size() - m.rng.Uint64N(m.Size()-h.Sequence)
		m.compare(seek.Query{Filter: f, From: from, To: m.Size()})
		m.compare(seek.Query{Filter: f, To: to, Reverse: true})
	}
}

func (m *memoryStore) wantUnindexed(want uint64) {
	m.t.Helper()
	synctest.Wait()
	if got := m.index.Unindexed(); got != want {
		m.t.Fatalf("the index lacks %d entries, want %d", got, want)
	}
}

// TestSearchesAgreeWithFilter covers sections that are stored, open, missing and backfilled.
func TestSearchesAgreeWithFilter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemoryStore(t)
		m.commit(SectionSize + 300)
		m.compareFilters()

		m.catchUp(SectionSize)
		m.wantUnindexed(SectionSize)
		m.compareFilters()

		m.startWork()
		m.wantUnindexed(0)
		m.compareFilters()

		m.index.Close()
		m.open()
		m.compareFilters()
	})
}

func TestOnlyMatchesAreRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemoryStore(t)
		m.commit(SectionSize)
		m.index.Close()
		m.open()
		m.compare(seek.Query{Filter: chain.Filter{Subject: "order/9"}, To: m.Size()})
		if n := m.reads.Load(); n != 2 {
			t.Errorf("a commit, a restart, a search and a count read %d entries, want the 2 matches", n)
		}
	})
}

func TestBackfillRetries(t *testing.T) {
	for name, retry := range map[string]func(*Index){
		"by itself":  func(*Index) { <-time.After(time.Minute) },
		"on request": (*Index).RetryBackfill,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newMemoryStore(t)
				m.catchUp(SectionSize)
				m.unreadable.Store(true)
				m.startWork()
				m.wantUnindexed(SectionSize)
				if _, err := m.find(seek.Query{Filter: chain.Filter{Subject: "order/9"}, To: m.Size()}); !errors.Is(err, errUnreadable) {
					t.Fatalf("a search of unreadable entries returns %v", err)
				}
				m.unreadable.Store(false)
				retry(m.index)
				m.wantUnindexed(0)
			})
		})
	}
}

func TestStopPreventsBackfill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemoryStore(t)
		m.catchUp(SectionSize)
		m.index.Stop()
		m.startWork()
		m.wantUnindexed(SectionSize)
	})
}

func TestRedactedNameIsPurged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const seq = 2000 // no other entry has its subject
		m := newMemoryStore(t)
		m.commit(SectionSize)
		subject := m.headers[seq].Subject
		fileHasHash := func() bool {
			first, rest := hashBytes(textHash([]byte(subject)))
			rows, _, err := m.index.readBlock(0, nameBucket(columnSubject, first))
			ok(t, err)
			return bytes.Contains(rows[0], rest[:])
		}
		<-time.After(2 * saveEvery)
		if !fileHasHash() {
			t.Fatal("the name isn't saved")
		}
		m.redact(seq)
		m.compare(seek.Query{Filter: chain.Filter{Subject: subject}, To: m.Size()})
		<-time.After(time.Second)
		if pending, _ := m.config.Erasures.Pending(); pending || fileHasHash() {
			t.Errorf("the erasure is pending: %t; the file has the hash: %t", pending, fileHasHash())
		}
	})
}

// TestDamageHasTheStoresError checks that each use of a wrong row returns the error of Store.Corrupt unchanged.
func TestDamageHasTheStoresError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemoryStore(t)
		m.commit(SectionSize)
		r := m.reader()
		seen := NewSeen()
		seen.End()
		pass := ScrubPass{Size: m.Size(), Damaged: func(segments.Range) bool { return false }, Advance: func(uint64, int) error { return nil }}
		useAll := func() map[string]error {
			errs := make(map[string]error)
			errs["Verify"] = r.Verify(seen, func(uint64) {})
			errs["Scrub"] = r.Scrub(pass)
			errs["Outlines"] = r.Outlines(0, 9, func(*seek.Outline) {})
			_, errs["Topic"] = r.Topic(9)
			_, errs["Search"] = m.find(seek.Query{Filter: chain.Filter{Workspace: "team-1"}, To: m.Size()})
			_, _, errs["CountWorkspaces"] = r.CountWorkspaces(0, 9)
			return errs
		}
		for _, err := range useAll() {
			ok(t, err)
		}
		m.set(rowKey(0, columnWorkspace), []byte("wrong"))
		for op, err := range useAll() {
			d, isDamage := errors.AsType[*damageError](err)
			if !isDamage || d.Part != "index" || err.Error() != d.Found {
				t.Errorf("%s: got %v", op, err)
			}
		}
	})
}
