package cluster

import (
	"context"
	"iter"
	"math"
	"os"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/ledger/segments"
)

// copies is what refill-archive reads. It needn't be trusted, since the node checks each entry.
type copies struct {
	// Range is the most that it can have.
	segments.Range
	records func(ctx context.Context, from, to uint64) iter.Seq2[chain.Record, error]
}

// openCopies opens a backup, or a node's data directory.
func openCopies(ctx context.Context, a *cli.App, args []string) (_ *copies, done func(), err error) {
	dir := filepath.Join(args[0], "ledger", "entries")
	if _, err := os.Stat(dir); err != nil || len(args) > 1 {
		series, done, err := openBackup(ctx, a, args)
		if err != nil {
			return nil, nil, err
		}
		return &copies{segments.Range{From: series.From, To: series.Size()}, series.Records}, done, nil
	}
	files := segments.Open(vfs.Default, dir)
	return &copies{segments.Range{To: math.MaxUint64}, onDisk(files)}, func() { _ = files.Close() }, nil
}

// onDisk reads only the files of entries, since the node may be too damaged to open. It leaves out the entries that are
// evicted or unreadable.
func onDisk(files *segments.Files) func(context.Context, uint64, uint64) iter.Seq2[chain.Record, error] {
	return func(ctx context.Context, from, to uint64) iter.Seq2[chain.Record, error] {
		return func(yield func(chain.Record, error) bool) {
			for more := true; more && from < to && ctx.Err() == nil; {
				segment, err := files.At(from)
				if err != nil {
					yield(chain.Record{}, err)
					return
				}
				if files.Read(from, to, false, segments.Beside, 1<<20, func(seq uint64, e *segments.Entry) {
					from, more = seq+1, more && yield(chain.Record{Sequence: seq, Header: e[segments.Header], Envelope: e[segments.Envelope], Beside: e[segments.Beside]}, nil)
				}) == nil {
					continue
				}
				if from++; segment.Tier == segments.Archived {
					from = segment.To
				}
			}
		}
	}
}
