package node

import (
	"context"

	"github.com/exonode/exonode/internal/search/seek"
)

// Outlines implements forecast.Index.
func (r *reader) Outlines(ctx context.Context, from, to uint64, visit func(*seek.Outline)) error {
	return readError(r.read(ctx).Outlines(from, to, visit))
}
