package reads

import (
	"context"

	"github.com/exonode/exonode/node/ledger/seek"
)

// Outlines implements forecast.Index.
func (r *Reader) Outlines(ctx context.Context, from, to uint64, visit func(*seek.Outline)) error {
	return Error(r.read(ctx).Outlines(from, to, visit))
}
