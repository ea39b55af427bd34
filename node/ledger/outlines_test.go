package ledger

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/seek"
)

// TestOutlinesAgreeWithEntries covers a stored section, a missing one and the newest one.
func TestOutlinesAgreeWithEntries(t *testing.T) {
	s, err := Create("ledger", Options{FS: vfs.NewMem()})
	ok(t, err)
	defer func() { ok(t, s.Close()) }()
	c := newSearched()
	ok(t, s.Commit(c.next(2*sectionSize+300)))
	s.forget(t, 1)
	r := s.Reader(t.Context(), ReachDisk)

	const from = 7
	next := uint64(2*sectionSize + 200)
	ok(t, r.Outlines(from, next, func(o *seek.Outline) {
		next--
		record, err := r.Record(next)
		ok(t, err)
		want, erasable, err := chain.ErasableOf(&record)
		ok(t, err)
		got, has := o.Erasable()
		if got != want || has != erasable || o.EventTime != c.headers[next].EventTime() {
			t.Fatalf("entry %d has the outline %+v, want %+v", next, o, want)
		}
	}))
	if next != from {
		t.Errorf("the outlines end at entry %d, want %d", next, from)
	}
}

func BenchmarkOutlines(b *testing.B) {
	s, err := Create("ledger", Options{FS: vfs.NewMem()})
	if err != nil {
		b.Fatal(err)
	}
	defer s.Close()
	const size = 8 * sectionSize
	if err := s.Commit(newSearched().next(size)); err != nil {
		b.Fatal(err)
	}
	s.awaitBackground()
	for b.Loop() {
		if err := s.Reader(b.Context(), ReachDisk).Outlines(0, size, func(*seek.Outline) {}); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.Elapsed())/float64(b.N)/size, "ns/entry")
}
