package node

import (
	"context"
	"time"

	"github.com/exonode/exonode/api/health/lastcopy"
	"github.com/exonode/exonode/internal/timing/wait"
)

// mayHaveLastCopy asks all members, and reports whether a node is lastcopy.AtRisk, and whether it has answered.
func (n *network) mayHaveLastCopy(ctx context.Context, nodeID string) (atRisk, answers bool) {
	members := n.storageOfMembers(ctx)
	for _, m := range members {
		if m.ID == nodeID && m.Storage != nil {
			answers = true
		}
	}
	return lastcopy.AtRisk(members, nodeID), answers
}

// asideEvery is the interval at which a node checks whether it may delete the state that it has set aside.
const asideEvery = 10 * time.Second

// needsAside reports whether this node has set aside a previous state that may have the last copy of an entry.
func (n *network) needsAside(ctx context.Context) bool {
	if !n.board.State().Rejoining {
		return false
	}
	atRisk, _ := n.mayHaveLastCopy(ctx, "")
	return atRisk
}

// dropAsideLater deletes the state that was set aside, once the cluster can spare it.
func (n *network) dropAsideLater(ctx context.Context) error {
	n.log.Warn("keeping the state that was set aside for now", "reason", lastcopy.Reason)
	for wait.For(ctx, asideEvery) {
		if !n.needsAside(ctx) && ctx.Err() == nil {
			return n.store.dir.DropAside(ctx)
		}
	}
	return nil
}
