package node

import (
	"context"
	"errors"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/node/acts"
	"github.com/exonode/exonode/node/cluster/copies"
	"github.com/exonode/exonode/node/cluster/rejoin"
	"github.com/exonode/exonode/node/cluster/runs"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/transport"
)

// openCopies connects package copies to the node.
func (n *network) openCopies(gate *copies.CommitGate) (err error) {
	n.copies, err = copies.Open(copies.Config{
		Node:         copiesNode{n},
		Server:       n.host.ID,
		Started:      n.started,
		Dir:          n.store.dir,
		Growth:       n.store.growth,
		Board:        n.board,
		Members:      n.members,
		Raft:         n.host,
		Gate:         gate,
		Log:          n.log,
		CanSearch:    len(n.cfg.Discovery.Seeds) > 0 || n.cfg.Discovery.MDNS,
		WithoutTwins: n.cfg.Platform.Without.Runs,
	})
	return err
}

// copiesNode implements copies.Node.
type copiesNode struct{ *network }

func (n copiesNode) PeerAddr() string                         { return n.handler.Self().PeerAddr }
func (n copiesNode) NameOf(nodeID string) string              { return n.nameOf(nodeID) }
func (n copiesNode) Candidates() []string                     { return n.candidates() }
func (n copiesNode) Lookup(ctx context.Context) []string      { return n.discovery.Lookup(ctx) }
func (n copiesNode) Counted(from transport.Peer, c runs.Card) { n.keepCard(from, c) }
func (n copiesNode) Fatal(err error)                          { n.cfg.Fatal(err) }

func (n copiesNode) AskToRejoin(ctx context.Context, seen datadir.Rejoin, all runs.Accusations) (rejoin.Answer, error) {
	return n.store.askRound(ctx, seen, n.candidates(), all)
}

func (n copiesNode) Record(c catalog.ClusterCopy) error {
	return n.journal.Record("copy/"+acts.CallID(), c.NodeID, c)
}

// StrangerTransport names no rules version, and so suits every build. Otherwise, a newer
// cluster would report each temporary key as a node with an incompatible build.
func (n copiesNode) StrangerTransport() (*transport.Transport, error) {
	return callingTransport(n.secret.current(), n.cfg.Cluster.Hash, nil, n.cfg.Platform.Dial, transport.Rules{})
}

// Restart implements copies.Node. It notes a shutdown in the outbox, so that the restart doesn't
// count as a crash. The note reaches the chain only if the node keeps its ID.
func (n copiesNode) Restart(reason error) error {
	// The node may join again only if the cluster has all that its ledger has.
	if err := errors.Join(n.host.ApplyCommitted(), n.store.ledger.Flush()); err != nil {
		n.log.Warn("failed to complete the ledger before the restart", "error", err)
	}
	head := n.store.head()
	note := catalog.BootShutdown{NodeID: n.id, Reason: "stopped", HeadSeq: int64(head.Size) - 1, HeadHash: head.Hash.String()}
	if err := n.journal.Record("shutdown", "", note); err != nil {
		n.log.Warn("failed to note the restart", "error", err)
	}
	return datadir.Restart(reason)
}
