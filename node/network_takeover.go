package node

import (
	"context"
	"fmt"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/standby"
	"github.com/exonode/exonode/membership"
)

// This file lets voters learn from a standby's calls that the ledger continues without them. They may not know where
// that standby is, or be unable to call it.

// greeted implements membership.HandlerConfig.Greeted.
func (n *network) greeted(h membership.Hello) {
	switch {
	case n.members.Standby(h.Self.NodeID) && n.outlived(&h):
		n.takeoverClaim.Store(&h)
	case n.hasEarlierLedger(&h):
		n.reportSplit(health.CodeTwoClusters, fmt.Sprintf("the standby at %s has an earlier ledger, of epoch %d, but these nodes have begun another one "+
			"in epoch %d, as when all voters lose their disks; keep the standby's data directory; to continue its ledger, stop these nodes, "+
			`let the standby take over, and save their events: see "When the site is lost" in docs/run/lose-a-site.md`,
			h.Self.PeerAddr, h.Epoch, n.store.epoch()))
	}
}

// hasEarlierLedger reports whether a hello comes from the standby of a cluster that this one has replaced.
func (n *network) hasEarlierLedger(h *membership.Hello) bool {
	_, member := n.members.Server(h.Self.NodeID)
	ofAnotherCluster := len(h.Members) > 0 && !member && !h.Includes(string(n.host.ID))
	isEarlier := h.Epoch/fsm.EpochsPerLedger < n.store.epoch()/fsm.EpochsPerLedger
	return standby.Marked(h.Self.ServerID) && ofAnotherCluster && isEarlier
}

// checkTakeoverClaim reports a claimed takeover, unless the standby still answers as a member. The claim then comes from
// a recovered copy of its disk.
func (n *network) checkTakeoverClaim(ctx context.Context) {
	h := n.takeoverClaim.Swap(nil)
	if h == nil {
		return
	}
	asking, cancel := context.WithTimeout(ctx, standbyPatience)
	defer cancel()
	_, err := n.stats(asking, h.Self.NodeID, struct{}{})
	if err != nil && ctx.Err() == nil {
		n.reportSplit(health.CodeTwoClusters, twoHistories(n.handler.Self().PeerAddr, n.store.epoch(), h.Self.PeerAddr, h.Epoch))
	}
}
