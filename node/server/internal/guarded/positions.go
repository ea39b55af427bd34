package guarded

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/unguarded"
)

// A recovery or restore can give a sequence to another entry. So each position that a node hands out names
// its epoch, and this file checks positions that come back. It reads the node without a guard, since every
// caller may know the chain's epochs.

// HistoryWait limits how long a node asks the leader about a position that lies ahead of its own chain.
const HistoryWait = 2 * time.Second

// Position says that a caller has dealt with the first size entries, as they were in an epoch.
type Position struct {
	Size, Epoch uint64
	// Bare is set if the position names no epoch, as those from before gates.PositionRules don't.
	Bare bool
}

// CheckPosition returns an error, about a field of the request, unless this chain continues a position.
func (g *Reader) CheckPosition(ctx context.Context, field string, p Position) error {
	head, err := g.node.Head(ctx)
	if err != nil || p.Size == 0 {
		return err
	}
	if p.Bare && p.Size > head.Size || p.Epoch > head.Epoch { // either this node lags, or the entries are gone
		soon, cancel := context.WithTimeout(ctx, HistoryWait)
		_, err := g.node.Await(soon, nodeapi.Consistency{Level: nodeapi.Linearizable})
		cancel()
		if err != nil && p.Bare {
			return nil // reading needs no leader
		} else if err != nil {
			return &api.Error{
				Code: api.BehindSession, Message: fmt.Sprintf("this node has not reached epoch %d yet", p.Epoch),
				Hint: "retry, or use another node", RetryAfterMillis: 200,
			}
		}
		if head, err = g.node.Head(ctx); err != nil {
			return err
		}
	}
	changed := &api.Error{
		Code: api.Precondition, Field: field, Message: "the chain's history has changed since this position, through a restore, a recovery or a new ledger",
		Hint: "start again from an earlier sequence; `exonode list --kind chain.recover` shows where a restore or recovery continued",
	}
	var same uint64 // the number of entries that both histories are known to share
	switch {
	case p.Bare:
		limit, err := g.BareLimit(ctx)
		if err != nil || p.Size <= min(limit, head.Size) {
			return err
		}
		return changed
	case p.Epoch == head.Epoch:
		return nil // this node may lag, and a watch may start beyond the head
	case p.Epoch < head.Epoch:
		header := func(seq uint64) (chain.Header, error) { return unguarded.HeaderAt(ctx, g.node, seq) }
		if same, err = nodeapi.EpochEnd(header, p.Epoch, head.Size); err != nil || same == 0 {
			break
		}
		var last chain.Header
		last, err = header(same - 1)
		if last.Epoch != p.Epoch {
			same = 0 // this chain never had that epoch
			changed.Reason = api.EpochLost
		}
	}
	if err != nil || p.Size <= same {
		return err
	}
	if same > 0 {
		changed.Message = fmt.Sprintf("the chain's history has changed since this position: a restore or recovery replaced the entries from %d on", same)
		changed.Hint = fmt.Sprintf("continue at sequence %d; entries that you got from there on may be gone, or come again", same)
		changed.Sequence = same
		changed.HasSequence = true
	}
	return changed
}

// BareLimit returns the size up to which positions need no epoch. Before the first recovery, a sequence has only
// one meaning. And a position from before gates.PositionRules never had an epoch. Readers may bring one before the leader
// has raised such a chain.
func (g *Reader) BareLimit(ctx context.Context) (uint64, error) {
	head, err := g.node.Head(ctx)
	if err != nil || g.node.View().Rules() < gates.PositionRules {
		return math.MaxUint64, err
	}
	first := func(kind string, otherwise uint64) uint64 {
		for r, failure := range g.node.Scan(ctx, chain.Filter{Workspace: catalog.SystemWorkspace, Kind: kind}, 0, head.Size, false) {
			if failure != nil {
				err = failure
			}
			return r.Sequence
		}
		return otherwise
	}
	limit := first(catalog.KindChainRecover, math.MaxUint64)
	if limit != math.MaxUint64 && err == nil { // most chains read no entry here, so they don't need their archive
		limit = max(limit, first(catalog.KindClusterRules, 0))
	}
	return limit, err
}
