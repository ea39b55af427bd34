package auditreport_test

import (
	"bytes"
	"crypto/sha256"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/export"
	"github.com/exonode/exonode/cmd/exonode/audit/auditreport"
)

var entries = flag.Uint64("entries", 20_000, "entries of the chain in BenchmarkReport")

// BenchmarkReport reports on a long chain in a file. The process's largest size tells whether memory grows
// with the chain.
func BenchmarkReport(b *testing.B) {
	path := filepath.Join(b.TempDir(), "chain.bin")
	grow(b, path, *entries)
	in := of(nil)
	in.Open = func() (*export.Reader, io.Closer, error) {
		f, err := os.Open(path)
		if err != nil {
			return nil, nil, err
		}
		r, err := export.NewReader(f)
		return r, f, err
	}
	for b.Loop() {
		if _, err := auditreport.Write(b.Context(), in, nowhere{}); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/float64(*entries), "ns/entry")
	status, _ := os.ReadFile("/proc/self/status")
	if _, peak, ok := strings.Cut(string(status), "VmHWM:"); ok {
		var kB float64
		_, _ = fmt.Sscan(peak, &kB)
		b.ReportMetric(kB/1024, "MB-peak")
	}
}

// nowhere is an output that keeps nothing.
type nowhere struct{}

func (nowhere) Create(string) (io.WriteCloser, error) { return nowhere{}, nil }
func (nowhere) Write(b []byte) (int, error)           { return len(b), nil }
func (nowhere) Close() error                          { return nil }

// grow writes the chain in testdata/city, and repeats its last event until it has enough entries.
func grow(b *testing.B, path string, size uint64) {
	b.Helper()
	check := func(err error) {
		if err != nil {
			b.Fatal(err)
		}
	}
	old, err := os.ReadFile("testdata/city/chain.bin")
	check(err)
	r, err := export.NewReader(bytes.NewReader(old))
	check(err)
	f, err := os.Create(path)
	check(err)
	info := r.Info()
	info.To = max(size, info.To)
	w, err := export.NewWriter(f, export.Binary, info)
	check(err)
	var last chain.Record
	for rec, err := range r.Records(b.Context(), 0, r.Size()) {
		check(err)
		check(w.Write(&rec))
		last = chain.Record{Sequence: rec.Sequence, Header: bytes.Clone(rec.Header), Envelope: bytes.Clone(rec.Envelope)}
	}
	h, err := chain.DecodeHeader(last.Header)
	check(err)
	envelope, err := chain.DecodeEnvelope(last.Envelope)
	check(err)
	for last.Sequence+1 < info.To {
		last.Sequence++
		h.Previous, h.Sequence, h.Time = chain.HeaderHash(last.Header), last.Sequence, h.Time+int64(time.Millisecond)
		h.ID = fmt.Sprint("event-", last.Sequence)
		envelope.Salt = sha256.Sum256([]byte(h.ID))
		last.Envelope, err = envelope.MarshalBinary()
		check(err)
		h.Envelope.Hash = chain.EnvelopeHash(last.Envelope)
		last.Header, err = h.MarshalBinary()
		check(err)
		check(w.Write(&last))
	}
	check(w.Close())
	check(f.Close())
}
