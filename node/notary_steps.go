package node

import (
	"context"
	"errors"
	"iter"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/node/checkpoints"
	"github.com/exonode/exonode/node/ledger/seek"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/reads"
)

var _ nodeapi.KeySteps = (*Node)(nil)

// KeySteps implements nodeapi.KeySteps.
func (n *notary) KeySteps(ctx context.Context) ([]*checkpoint.Step, error) {
	// New keys sign checkpoints before their step is recorded.
	waiting, cancel := context.WithTimeout(ctx, patience(ctx))
	defer cancel()
	for view := n.store.view(); view.Genesis() != nil && checkpoints.Unconfirmed(view); view = n.store.view() {
		if err := n.store.growth.Await(waiting, view.Head().Size+1); err != nil {
			return nil, &api.Error{
				Code: api.NotFinal, RetryAfterMillis: 1000,
				Message: "the cluster's keys have changed, and the previous ones have not confirmed that yet",
				Hint:    "retry; if it stays so, `exonode status` says which nodes do not cosign",
			}
		}
	}
	steps, err := n.checkpoints.Steps(ctx)
	if err != nil {
		return nil, reads.Error(err)
	}
	return steps, nil
}

// find implements checkpoints.Ledger.Find. A forward search passes over entries whose loss is recorded.
func (n *notary) find(ctx context.Context, f chain.Filter, from, to uint64, reverse bool) iter.Seq2[chain.Record, error] {
	return func(yield func(chain.Record, error) bool) {
		ledger := n.store.read(nodeapi.WithoutScanLimit(ctx))
		q := seek.Query{Filter: f, From: from, To: to, Reverse: reverse, Want: seek.All}
		for again := true; again && q.From < q.To; {
			again = false
			for r, err := range ledger.Search(ctx, q) {
				if lost, ok := errors.AsType[*chain.LostError](err); ok && !reverse {
					q.From = max(q.From, lost.Loss.Last) + 1
					again = true
					break
				}
				if !yield(r, err) {
					return
				}
			}
		}
	}
}
