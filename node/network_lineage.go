package node

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/standby"
	"github.com/exonode/exonode/membership"
)

// lineage is what a node knows about the recoveries of its chain.
type lineage struct {
	// own is this node's membership.Hello.Lineage as of startup.
	own string
	// split is the newest conflicting lineage that the node has heard of; nil means none.
	split atomic.Pointer[split]
}

// checkLineage detects that another cluster continues the chain: two survivors were recovered
// independently, or a backup was restored twice, or while its cluster still runs. No node can know which
// chain the operators want to keep, so both continue, and recovered nodes report the split.
func (n *network) checkLineage(h *membership.Hello) {
	// The chains are the same if either node is a member of the other's cluster: one is about
	// to follow the other, or was recovered and has readmitted it.
	_, member := n.members.Server(h.Self.NodeID)
	if n.lineage.own == "" || h.Lineage == n.lineage.own || member || h.Includes(string(n.host.ID)) {
		return
	}
	mine, _, _ := strings.Cut(n.lineage.own, "/")
	theirs, _, recovered := strings.Cut(h.Lineage, "/")
	var text string
	var code health.Code
	switch {
	case n.tookOverFrom(h):
		code = health.CodeTwoClusters
		text = twoHistories(h.Self.PeerAddr, h.Epoch, n.handler.Self().PeerAddr, n.store.epoch())
	case recovered:
		code = health.CodeRecoveredTwice
		what := "two chains of epoch " + mine
		if mine != theirs {
			what = fmt.Sprintf("two chains of epochs %s and %s", mine, theirs)
		}
		text = fmt.Sprintf("the cluster was recovered or restored twice, which created %s: node %s at %s continues the other one; stop one of the two nodes, move its data directory away, and let it join the other as a new node",
			what, h.Self.NodeID, h.Self.PeerAddr)
	case len(h.Members) > 0 && h.Epoch/fsm.EpochsPerLedger != n.store.epoch()/fsm.EpochsPerLedger:
		code = health.CodeTwoClusters
		// Unlike nodes that a recovery gave up, it knows no member of this cluster, so it won't stop by itself.
		text = fmt.Sprintf("a second cluster runs with this cluster file: node %s at %s is in epoch %d, and this node in epoch %s; stop one of the clusters, and keep its data directories, which may have entries that the other lacks",
			h.Self.NodeID, h.Self.PeerAddr, h.Epoch, mine)
	default:
		return
	}
	n.reportSplit(code, text)
}

// tookOverFrom reports whether a hello comes from the cluster whose standby this node was before its recovery.
func (n *network) tookOverFrom(h *membership.Hello) bool {
	wasThisNode := func(m membership.Member) bool { return m.NodeID == n.id && standby.Marked(m.ServerID) }
	return h.Epoch < n.store.epoch() && slices.ContainsFunc(h.Members, wasThisNode)
}

// checkTakeover detects that a silent standby has been recovered. This cluster goes on, since it may be the real one.
func (n *network) checkTakeover(ctx context.Context, standbyID string) {
	ctx, cancel := context.WithTimeout(ctx, standbyPatience)
	defer cancel()
	addr := n.listing(standbyID).peer
	h, err := n.handler.Greet(ctx, n.callJoin, addr)
	if err == nil && h.Self.NodeID == standbyID && n.outlived(&h) {
		n.reportSplit(health.CodeTwoClusters, twoHistories(n.handler.Self().PeerAddr, n.store.epoch(), addr, h.Epoch))
	}
}

// twoHistories describes a site that runs although its standby has taken over.
func twoHistories(oldAddr string, oldEpoch uint64, newAddr string, newEpoch uint64) string {
	return fmt.Sprintf("the chain has two histories: the standby at %s has taken over in epoch %d, but the old site still runs at %s, in epoch %d; "+
		`stop the old site, keep its data directories, and save the events that only it has: see "If the old site comes back" in docs/run/lose-a-site.md`,
		newAddr, newEpoch, oldAddr, oldEpoch)
}

// reportSplit shows a split in the status and the log.
func (n *network) reportSplit(code health.Code, text string) {
	if n.currentSplit() == nil { // not once more for each node of the other cluster
		n.log.Error(text)
	}
	n.lineage.split.Store(&split{code, text, time.Now()})
}

// split describes another recovered chain, and when it was last observed.
type split struct {
	code health.Code
	text string
	at   time.Time
}

// currentSplit returns the split that an operator must end, or nil. A split that has not been
// observed for several gossip rounds counts as ended.
func (n *network) currentSplit() *split {
	s := n.lineage.split.Load()
	if s == nil || time.Since(s.at) > 4*regossip {
		return nil
	}
	return s
}
