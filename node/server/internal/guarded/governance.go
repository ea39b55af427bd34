package guarded

import (
	"context"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/unguarded"
)

// GatesAfter returns the governance state after an entry. Like View, it is not filtered.
func (g *Reader) GatesAfter(ctx context.Context, seq uint64) (gates.State, error) {
	return fsm.GatesAt(g.node.Scan(ctx, chain.Filter{}, 0, seq+1, false))
}

// PolicyTime returns when a policy took effect, in Unix nanoseconds. Every caller may know that.
func (g *Reader) PolicyTime(ctx context.Context, p nodeapi.Policy) (int64, error) {
	h, err := unguarded.HeaderAt(ctx, g.node, p.Sequence)
	return h.Time, err
}

// ShowsReview is like Shows, for the review of an emergency.
func (g *Reader) ShowsReview(ctx context.Context, r *gates.Review) (bool, error) {
	record, err := g.node.Record(ctx, r.Sequence) // only the entry names the workspace
	if err != nil {
		return false, err
	}
	it, err := g.ItemOf(ctx, &record)
	if err != nil {
		return false, err
	}
	it.Owner = r.Principal
	return g.Shows(ctx, it, r.Sequence)
}
