package nodeapi

import (
	"bytes"
	"context"
	"fmt"
	"iter"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
)

// EpochEnd returns the first sequence below size whose entry is of a later epoch, or size if there is none.
func EpochEnd(header func(seq uint64) (chain.Header, error), epoch, size uint64) (uint64, error) {
	low := uint64(0)
	high := size
	for low < high {
		middle := low + (high-low)/2
		switch h, err := header(middle); {
		case err != nil:
			return 0, fmt.Errorf("read entry %d: %w", middle, err)
		case h.Epoch > epoch:
			high = middle
		default:
			low = middle + 1
		}
	}
	return low, nil
}

// Scanner is Reader.Scan.
type Scanner func(ctx context.Context, f chain.Filter, from, to uint64, reverse bool) iter.Seq2[chain.Record, error]

// ContinuedAt returns the time of an epoch's first recorded checkpoint among the entries [start, end), or 0. Earlier entries
// may have times from before the break: a recovery has no time of its own, and carries the last events into its epoch.
func ContinuedAt(ctx context.Context, scan Scanner, epoch, start, end uint64) (int64, error) {
	checkpoints := chain.Filter{Workspace: catalog.SystemWorkspace, Kind: catalog.KindChainCheckpoint}
	originEnd := fmt.Appendf(nil, `/%d\n`, epoch) // as JSON has it
	for r, err := range scan(ctx, checkpoints, start, end, false) {
		if err != nil {
			return 0, err
		}
		if bytes.Contains(r.Envelope, originEnd) {
			h, err := chain.DecodeHeader(r.Header)
			return h.Time, err
		}
	}
	return 0, nil
}
