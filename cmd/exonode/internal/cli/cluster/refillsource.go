package cluster

import (
	"context"
	"iter"
	"math"
	"os"
	"path/filepath"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/ledger/segments"
)

// copies is what refill-archive reads. It needn't be trusted, since the node checks each entry.
type copies struct {
	// Range is the most that it can have.
	segments.Range
	records func(ctx context.Context, from, to uint64) iter.Seq2[chain.Record, error]
}

// openCopies opens a backup, or a node's data directory.
func openCopies(ctx context.Context, a *cli.App, args []string, followed followedFlags) (_ *copies, done func(), err error) {
	dir := filepath.Join(args[0], "ledger")
	if _, err := os.Stat(dir); err != nil || len(args) > 1 {
		in := backupInput{followedFlags: followed}
		series, err := in.open(ctx, a, args)
		if err != nil {
			in.close()
			return nil, nil, err
		}
		return &copies{segments.Range{From: series.From, To: series.Size()}, series.Records}, in.close, nil
	}
	records := func(ctx context.Context, from, to uint64) iter.Seq2[chain.Record, error] {
		return ledger.Salvage(ctx, dir, from, to)
	}
	return &copies{segments.Range{To: math.MaxUint64}, records}, func() {}, nil
}
