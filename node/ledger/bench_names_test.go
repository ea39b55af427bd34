package ledger

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/ledgertest"
)

const (
	benchDays     = 30
	benchActors   = 1000
	benchSubjects = 100_000
)

func benchActor(n int) string   { return fmt.Sprintf("user-%d@example.com", n) }
func benchSubject(n int) string { return fmt.Sprintf("chart/%08x", uint32(n)*2654435761) }

// month is a store with a compressed segment for each of 30 days.
type month struct {
	*Store
	b *testing.B
	// dayEnds has the time of each day's last entry.
	dayEnds []int64
}

func (m *month) must(err error) {
	if err != nil {
		m.b.Fatal(err)
	}
}

func newMonth(b *testing.B, size uint64, erasableNames bool) *month {
	s, err := Create(b.TempDir()+"/ledger", Options{})
	m := &month{Store: s, b: b}
	m.must(err)
	b.Cleanup(func() { _ = s.Close() })
	builder := ledgertest.NewBuilder(1)
	builder.ErasableNames = erasableNames
	source := rand.NewChaCha8([32]byte{})
	rng := rand.New(source)
	for day := range uint64(benchDays) {
		for builder.Head.Size < size*(day+1)/benchDays {
			u := builder.Next()
			for range 128 {
				e := ledgertest.Event(builder.Head.Size, 0)
				e.Subject = benchSubject(rng.IntN(benchSubjects))
				e.Extensions = []chain.Extension{{Name: chain.ActorExtension, Value: benchActor(rng.IntN(benchActors))}}
				e.Payload = fmt.Appendf(nil, `{"page":%d,"reason":"treatment"}`, rng.IntN(13))
				e.Salt = new([chain.SaltSize]byte) // the builder's own salts would compress
				_, _ = source.Read(e.Salt[:])
				u.Entries = append(u.Entries, builder.Seal(&e))
			}
			m.must(s.Commit(u))
		}
		m.must(s.write("close", s.files.CloseSegment))
		m.dayEnds = append(m.dayEnds, builder.Head.Time)
	}
	s.awaitBackground()
	s.index.Close()
	m.must(s.flush())
	m.must(s.db.Compact(b.Context(), []byte{0}, []byte{0xff}, false))
	return m
}

// settle does all the work that is due.
func (m *month) settle() {
	m.must(newCompressor(m.Store, Compression{}).pass(m.b.Context()))
	m.must(m.indexHooks().Purge(m.b.Context()))
}

// written returns the kilobytes in the files that match a pattern, and were written after a time.
func (m *month) written(pattern string, after time.Time) (kB float64) {
	paths, err := filepath.Glob(m.path(pattern))
	m.must(err)
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil && info.ModTime().After(after) {
			kB += float64(info.Size()) / 1000
		}
	}
	return kB
}

// size returns the ledger's kilobytes, without the database's logs and obsolete tables.
func (m *month) size() float64 {
	kB := m.written("entries/*", time.Time{}) + m.written("db/names-*", time.Time{})
	tables, err := m.liveTables()
	m.must(err)
	for _, table := range tables {
		kB += float64(table.Size) / 1000
	}
	return kB
}

// sweep lets the first days expire, and returns the kilobytes that the store writes for that.
func (m *month) sweep(days int) float64 {
	before := time.Unix(1, 0)
	paths, err := filepath.Glob(m.path("*/*"))
	m.must(err)
	for _, path := range paths {
		_ = os.Chtimes(path, before, before) // Pebble may have removed it
	}
	rule := chain.Cutoff{What: "*", Before: m.dayEnds[days-1] + 1}
	m.SetExpiry(m.erasures.Expiry().With(&chain.Sweep{Size: m.Meta().Head.Size, Rules: []chain.Cutoff{rule}}))
	m.settle()
	return m.written("entries/*", before) + m.written("db/names-*", before) + m.written("db/*.sst", before)
}

// BenchmarkErasableNames compares two ledgers with the same small events, without and with erasable names. With EXONODE_LONG=1,
// each has a million entries. Package test/e2e has the rest of this benchmark. Run both with -benchtime 1x.
func BenchmarkErasableNames(b *testing.B) {
	size := uint64(20_000)
	if os.Getenv("EXONODE_LONG") == "1" {
		size = 1_000_000
	}
	off := newMonth(b, size, false)
	on := newMonth(b, size, true)
	report := func(what string, off, on float64) {
		b.Logf("%-24s off %9.0f   on %9.0f   on/off %.2f", what, off, on, on/off)
	}
	report("plain ledger, kB", off.size(), on.size())
	off.settle()
	on.settle()
	report("compressed ledger, kB", off.size(), on.size())

	search := func(what string, find func(r Reader, turn int) error) {
		const turns = 101
		var took [2][]float64
		for turn := range turns {
			for i, m := range []*month{off, on} {
				began := time.Now()
				m.must(find(m.Reader(b.Context(), ReachDisk), turn))
				took[i] = append(took[i], time.Since(began).Seconds()*1e6)
			}
		}
		slices.Sort(took[0])
		slices.Sort(took[1])
		report(what+", µs", took[0][turns/2], took[1][turns/2])
	}
	scan := func(r Reader, f chain.Filter) error { return firstError(r.Scan(f, 0, size, true)) }
	search("scan by actor", func(r Reader, n int) error { return scan(r, chain.Filter{Actor: benchActor(n)}) })
	search("scan by subject", func(r Reader, n int) error { return scan(r, chain.Filter{Subject: benchSubject(n)}) })
	search("scan without a match", func(r Reader, n int) error { return scan(r, chain.Filter{Subject: benchActor(n)}) })
	search("count by actor", func(r Reader, n int) error {
		_, _, err := r.CountEvents(chain.Filter{Actor: benchActor(n)}, size)
		return err
	})
	report("first day's sweep, kB", off.sweep(1), on.sweep(1))
	report("second day's sweep, kB", off.sweep(2), on.sweep(2))
}
