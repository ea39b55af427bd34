package node

import (
	"fmt"
	"strings"
	"time"

	"github.com/exonode/exonode/membership"
)

// checkLineage detects a split recovery: after a quorum loss, two survivors were recovered
// independently. Neither can know which one the operators want to keep, so both continue and
// report the split.
func (n *network) checkLineage(h *membership.Hello) {
	mine, _, recovered := strings.Cut(n.lineage, "/")
	theirs, _, there := strings.Cut(h.Lineage, "/")
	if !recovered || !there || h.Lineage == n.lineage {
		return
	}
	// The chains are the same if either node is a member of the other's cluster: one is about
	// to follow the other, or was recovered and has readmitted it.
	_, member := n.members.server(h.Self.NodeID)
	if member || h.Includes(string(n.host.id)) {
		return
	}
	what := "two chains of epoch " + mine
	if mine != theirs {
		what = fmt.Sprintf("two chains of epochs %s and %s", mine, theirs)
	}
	text := fmt.Sprintf("the cluster was recovered twice, which created %s: node %s at %s continues the other one; stop one of the two nodes, move its data directory away, and let it join the other as a new node",
		what, h.Self.NodeID, h.Self.PeerAddr)
	if old := n.split.Swap(&split{text, time.Now()}); old == nil || old.text != text {
		n.log.Error(text)
	}
}

// split describes another recovered chain, and when it was last observed.
type split struct {
	text string
	at   time.Time
}

// warning returns a problem that an operator must fix, or "". A split that has not been
// observed for several gossip rounds counts as fixed.
func (n *network) warning() string {
	s := n.split.Load()
	if s == nil || time.Since(s.at) > 4*regossip {
		return ""
	}
	return s.text
}
