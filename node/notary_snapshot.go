package node

import (
	"context"
	"fmt"

	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/node/checkpoints/signing"
)

// An install only ever extends the ledger's chain, so the snapshot of another history can't destroy an entry. But the
// leader would offer it for ever. This file recognises such a snapshot.

// checkSnapshot implements rafthost.Host.CheckSnapshot.
func (n *notary) checkSnapshot(ctx context.Context, leader string, m *fsm.Manifest) error {
	why := n.contradiction(ctx, leader, m)
	if why != nil {
		n.store.dir.ForkedFromLeader(why)
	}
	return why
}

// contradiction says how a leader's snapshot provably contradicts this node's chain, or returns nil.
func (n *notary) contradiction(ctx context.Context, leader string, m *fsm.Manifest) error {
	view := n.store.view()
	own := view.Meta()
	sameEpoch := m.Epoch == view.Epoch() && m.RaftEpoch == own.RaftEpoch
	if !sameEpoch || own.Head.Size == 0 || m.Head.Size == 0 {
		return nil
	}
	if m.Head.Size < own.Head.Size && m.Applied >= own.Applied {
		return fmt.Errorf("a leader lacks entries that this node has committed: its snapshot has %d entries at Raft index %d, and this node had %d at index %d",
			m.Head.Size, m.Applied, own.Head.Size, own.Applied)
	}
	common := min(m.Head.Size, own.Head.Size)
	if !n.differs(ctx, leader, m, view) {
		return nil
	}
	return fmt.Errorf("a leader lacks entries that this node has committed: its snapshot differs within the first %d entries", common)
}

// differs reports whether it is proven that neither a snapshot's chain nor a view's continues the other.
func (n *notary) differs(ctx context.Context, leader string, m *fsm.Manifest, view *fsm.View) bool {
	own := view.Meta()
	if m.Head.Size <= own.Head.Size {
		return n.store.ledger.Contradicts(m.Head.Size, m.Root, nil)
	}
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	theirs, err := n.checkpoints.ProvenRoot(ctx, leader, own.Head.Size, signing.Head{Size: m.Head.Size, Root: m.Root})
	if err != nil {
		n.log.Debug("failed to get a proof for the leader's snapshot", "error", err)
		return false
	}
	return theirs != own.Root
}
