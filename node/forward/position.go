package forward

import (
	"cmp"
	"context"
	"maps"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/nodeapi"
)

// Positions says how far each destination is, by name. The members share it outside the chain, so forwarding
// adds no entries. It may lag behind a destination, but is never ahead of it.
type Positions map[string]Position

// Position is the first entry that a destination may lack, in the chain as it was during an epoch.
type Position struct {
	Epoch uint64 `json:"epoch"`
	Next  uint64 `json:"next"`
	// Undecided is lost if a build without it moves the position.
	Undecided Undecided `json:"undecided,omitzero"`
}

func (p Position) compare(q Position) int {
	return cmp.Or(cmp.Compare(p.Epoch, q.Epoch), cmp.Compare(p.Next, q.Next), p.Undecided.compare(q.Undecided))
}

// merge keeps the furthest position of each destination.
func merge(a, b Positions) Positions {
	m := make(Positions)
	maps.Copy(m, a)
	for name, p := range b {
		if p.compare(m[name]) >= 0 {
			m[name] = p
		}
	}
	return m
}

// resume returns the sequence at which to continue. A recovery can reuse sequences that were already
// forwarded. In that case, the result is the first entry of a later epoch.
func (p Position) resume(ctx context.Context, c Chain) (uint64, error) {
	epoch, size := c.Extent()
	if epoch == p.Epoch {
		return p.Next, nil
	}
	// Unlike Header, Scan waits for a slow archive.
	header := func(seq uint64) (chain.Header, error) {
		for r, err := range c.Scan(ctx, chain.Filter{}, seq, seq+1, false) {
			if err != nil {
				return chain.Header{}, err
			}
			return chain.DecodeHeader(r.Header)
		}
		return chain.Header{}, chain.ErrNotFound
	}
	return nodeapi.EpochEnd(header, p.Epoch, min(p.Next, size))
}
