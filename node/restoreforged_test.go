package node_test

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/export"
	"github.com/exonode/exonode/node"
)

// keptRecords is a chain in memory.
type keptRecords []chain.Record

func (r keptRecords) Size() uint64 { return uint64(len(r)) }

func (r keptRecords) Records(_ context.Context, from, to uint64) iter.Seq2[chain.Record, error] {
	return func(yield func(chain.Record, error) bool) {
		for _, rec := range r[from:to] {
			if !yield(rec, nil) {
				return
			}
		}
	}
}

// TestRestoreVerifies checks that Restore doesn't rely on its caller to verify the chain.
func TestRestoreVerifies(t *testing.T) {
	t.Parallel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	file, err := os.ReadFile("../cmd/exonode/testdata/released/51b0d3d/chain.bin")
	must(err)
	r, err := export.NewReader(bytes.NewReader(file))
	must(err)
	const last = 60
	var source keptRecords
	for rec, err := range r.Records(t.Context(), 0, last+1) {
		must(err)
		source = append(source, chain.Record{Sequence: rec.Sequence, Header: bytes.Clone(rec.Header), Envelope: bytes.Clone(rec.Envelope)})
	}
	h, err := chain.DecodeHeader(source[last].Header)
	must(err)
	h.ID = "a1" // of an earlier entry
	source[last].Header, err = h.MarshalBinary()
	must(err)

	dir := filepath.Join(t.TempDir(), "data")
	_, err = node.Restore(t.Context(), node.RestoreConfig{
		DataDir: dir, Source: source, Head: chain.Head{Size: last + 1, Hash: chain.HeaderHash(source[last].Header), Time: h.Time},
		Join: true, Now: time.Now, Progress: func(uint64) {},
	})
	if bad, ok := errors.AsType[*chain.BadEntryError](err); !ok || bad.Sequence != last {
		t.Errorf("got %v, want entry %d to be bad", err, last)
	}
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the directory was created: %v", err)
	}
}
