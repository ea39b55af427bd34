package ledger

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/ledgertest"
	"github.com/exonode/exonode/node/ledger/segments"
)

// BenchmarkCompressed reads the same entries from plain and from compressed segments, in turns. There are many
// more than the store's cache takes. As on a node, plain segments have left the operating system's cache,
// so only the first scan of a run reads them from the disk.
func BenchmarkCompressed(b *testing.B) {
	const size = 6 * segments.Length
	var stores [2]*Store
	for i := range stores {
		s, err := Create(b.TempDir()+"/ledger", Options{})
		if err != nil {
			b.Fatal(err)
		}
		defer s.Close()
		builder, rng := ledgertest.NewBuilder(1), rand.New(rand.NewPCG(1, 1))
		for events := make([]chain.Event, 1024); builder.Head.Size < size && err == nil; err = s.Commit(builder.Next(events...)) {
			for j := range events {
				events[j] = ledgertest.Event(builder.Head.Size+uint64(j), 170)
				events[j].ID = fmt.Sprintf("%016x%016x", rng.Uint64(), rng.Uint64())
				events[j].Payload = fmt.Appendf(events[j].Payload, `"user":"user%d","status":%d,"request":"%016x%016x"`, rng.IntN(400), rng.IntN(600), rng.Uint64(), rng.Uint64())
			}
		}
		stores[i] = s
		if err == nil && i == 1 {
			err = newCompressor(s, Compression{}).pass(b.Context())
		}
		if err != nil {
			b.Fatal(err)
		}
	}
	compare := func(name, unit string, per time.Duration, read func(*Store) error) {
		b.Run(name, func(b *testing.B) {
			var took [2]time.Duration
			for b.Loop() {
				for i, s := range stores {
					began := time.Now()
					if err := read(s); err != nil {
						b.Fatal(err)
					}
					took[i] += time.Since(began)
				}
			}
			b.ReportMetric(float64(took[0])/float64(per)/float64(b.N), "plain-"+unit)
			b.ReportMetric(float64(took[1])/float64(per)/float64(b.N), "compressed-"+unit)
		})
	}
	rng := rand.New(rand.NewPCG(2, 2))
	compare("random", "µs", time.Microsecond, func(s *Store) error {
		_, err := s.Record(rng.Uint64N(size))
		return err
	})
	scan := func(name string, f chain.Filter, use func(*chain.Record) error) {
		compare(name, "ns/entry", size, func(s *Store) error {
			for r, err := range s.Scan(f, 0, size, false) {
				if err == nil {
					err = use(&r)
				}
				if err != nil {
					return err
				}
			}
			return nil
		})
	}
	ignore := func(*chain.Record) error { return nil }
	scan("scan", chain.Filter{}, ignore)
	scan("scan-and-check", chain.Filter{}, func(r *chain.Record) error {
		_, err := r.Check()
		return err
	})
	scan("scan-by-kind", chain.Filter{Kind: "agent.*"}, ignore)
}
