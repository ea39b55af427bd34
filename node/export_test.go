package node

import (
	"context"
	"net/http"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/transport"
)

// RotateSecret is server.Maintenance's.
func (n *Node) RotateSecret(ctx context.Context, caller nodeapi.Caller, current, next nodeapi.Secret) ([]string, error) {
	return (&maintenance{operator: n.operator}).RotateSecret(ctx, caller, current, next)
}

// Fetched is how many entries the node fetched from others to catch up.
func (n *Node) Fetched() uint64 { return n.net.catchup.Fetched() }

// Snapshot takes a snapshot now, of what is applied here.
func (n *Node) Snapshot() error {
	return n.host.Snapshot()
}

// Leads reports whether raft leads here.
func (n *Node) Leads() bool { return n.host.Current().Leads() }

// Outlived returns the error with which the node would end if it had been without a leader for long.
func (n *Node) Outlived(ctx context.Context) error { return n.net.expelled(ctx, outlivedAfter) }

// TransferLeadership has another node lead, where this one does.
func (n *Node) TransferLeadership() error { return n.host.Current().LeadershipTransfer().Error() }

// Identify returns whose a token is, as the node's API does.
func (n *Node) Identify(token nodeapi.Secret) (nodeapi.Caller, error) {
	return n.access.Identify(token)
}

// FirstLog is where raft's log begins.
func (n *Node) FirstLog() (uint64, error) { return n.store.stores.Log.FirstIndex() }

// Incarnation tells raft's instances apart: it changes when raft is restarted.
func (n *Node) Incarnation() any { return n.host.Current() }

// RecoverOn runs a recovery on platform g, and calls reached after each step.
func (c RecoverConfig) RecoverOn(g Platform, reached func(step string) error) RecoverConfig {
	c.platform = g
	c.Reached = reached
	return c
}

// Source is the node's chain.
func (n *Node) Source() chain.Source { return n.store.ledger.Source() }

// RaftStats are the transport's counters of raft's RPCs.
func (n *Node) RaftStats() transport.ClassStats { return n.net.trans.Stats().Classes[0] }

// PeerAddr is where peers reach the node.
func (n *Node) PeerAddr() string { return n.net.handler.Self().PeerAddr }

// Reaching returns the configuration with a function that is called after each step.
func (cfg RestoreConfig) Reaching(reached func(step string) error) RestoreConfig {
	cfg.reached = reached
	return cfg
}

// StoredHeader returns an entry's header.
func (n *Node) StoredHeader(ctx context.Context, seq uint64) (chain.Header, error) {
	return n.store.header(ctx, seq)
}

// APIHandler returns the handler of the API.
func (n *Node) APIHandler() http.Handler { return n.server.Handler() }

// AllowsLargeCommands asks some members for their statistics, as a leader does, and returns what it concludes.
func (n *Node) AllowsLargeCommands(ctx context.Context, answering ...*Node) bool {
	var ids []raft.ServerID
	for _, other := range answering {
		ids = append(ids, other.host.ID)
	}
	n.planner.serverStats(ctx, ids)
	return n.planner.largeCommands.Load()
}

// RecordNewSecret commits the short boot.config of a node with many destinations.
func (n *Node) RecordNewSecret(ctx context.Context) error {
	short := catalog.BootConfig{Sources: []string{"reloaded a secret"}}
	return n.journal.Commit(ctx, n.pipeline, n.store.view().Gates(), nodeapi.Act{ID: n.journal.ID("secret"), Payload: short})
}
