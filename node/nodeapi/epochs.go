package nodeapi

import (
	"fmt"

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
