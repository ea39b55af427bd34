package ledger_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/ledgertest"
	"github.com/exonode/exonode/test/kit/level"
)

// TestScanTimes checks that scans find entries by their times, with and without recoveries that
// moved the time back.
func TestScanTimes(t *testing.T) {
	level.RaceNightly(t)
	s, m, b := create(t, vfs.NewCrashableMem()), ledgertest.NewMemory(), ledgertest.NewBuilder(1)
	add := func(u *chain.Update) {
		t.Helper()
		must(t, s.Commit(u), m.Commit(u))
	}
	recover := func() {
		t.Helper()
		u := b.Next()
		u.Entries = append(u.Entries, b.Recover())
		add(u)
	}
	add(b.NextN(100, 10))
	b.Ahead = 50_000 // as long as 50 entries take
	add(b.NextN(30, 10))
	recover()
	add(b.NextN(100, 10))
	recover()
	b.Ahead = 1_000_000
	add(b.NextN(30, 10))
	recover()
	add(b.NextN(100, 10))

	headers := make([]chain.Header, s.Meta().Head.Size)
	for seq := range headers {
		r, err := m.Record(uint64(seq))
		must(t, err)
		headers[seq], err = chain.DecodeHeader(r.Header)
		must(t, err)
	}
	scans := 2000
	if testing.Short() {
		scans = 300
	}
	const began = 1_700_000_000_000_000_000
	rng := rand.New(rand.NewPCG(1, 2))
	for range scans {
		f := chain.Filter{TimeFrom: began + rng.Int64N(1_400_000), TimeTo: began + rng.Int64N(1_400_000)}
		switch rng.IntN(4) {
		case 0:
			f.TimeFrom = 0
		case 1:
			f.TimeTo = 0
		case 2:
			f.Kind = "agent.*"
		}
		from, reverse := uint64(rng.IntN(300)), rng.IntN(2) == 0
		to := from + uint64(rng.IntN(300))
		var want, got []uint64
		for seq := from; seq < min(to, s.Meta().Head.Size); seq++ {
			if f.Match(&headers[seq]) {
				want = append(want, seq)
			}
		}
		for r, err := range s.Scan(f, from, to, reverse) {
			must(t, err)
			got = append(got, r.Sequence)
		}
		if reverse {
			slices.Reverse(got)
		}
		if !slices.Equal(got, want) {
			t.Fatalf("%+v in [%d, %d): %v, want %v", f, from, to, got, want)
		}
	}
}
