package node

import (
	"slices"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/fsm"
)

// history implements server.Config.History.
func (n *Node) history() api.History {
	view := n.store.view()
	if view.Genesis() == nil {
		return api.History{}
	}
	return historyOf(n.id, view.Configuration(), api.History{Chain: view.Genesis().ChainID, Epoch: view.Epoch()})
}

// historyOf returns the history that a node has applied, if that is its cluster's. A node that joins can pass events to
// the leader while its own entries are still those of an earlier epoch. It was added in the cluster's current epoch,
// so it has reached that epoch once its configuration lists it.
func historyOf(nodeID string, members fsm.Configuration, applied api.History) api.History {
	listed := slices.ContainsFunc(members.Servers, func(s fsm.Server) bool { return fsm.NodeID(s.ID) == nodeID })
	if !listed {
		return api.History{}
	}
	return applied
}
