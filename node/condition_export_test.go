package node

import (
	"context"
	"encoding/binary"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/internal/files/damage"
	"github.com/exonode/exonode/internal/host/diskspace"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/transport"
)

// PostCondition changes the state on the node's board.
func (n *Node) PostCondition(change func(*damage.State)) { n.board.Update(change) }

// AskAsJoiner makes the calls with which a node fetches entries from another and joins through it.
func (n *Node) AskAsJoiner(ctx context.Context, other *Node) (fetch, begin, commit error) {
	first := binary.BigEndian.AppendUint64(make([]byte, 8), 1)
	_, _, fetch = n.net.trans.Call(ctx, transport.ClassFetch, transport.PeerRef{NodeID: other.id}, methodRange, first)
	_, _, begin = callAt(ctx, n.net.trans, other.PeerAddr(), membership.MethodJoinBegin, nil)
	_, _, commit = callAt(ctx, n.net.trans, other.PeerAddr(), membership.MethodJoinCommit, nil)
	return fetch, begin, commit
}

// HaltRaft stops raft, as a fork does.
func (n *Node) HaltRaft() error { return n.host.Stop() }

// SaveGrowth replaces the history of a stopped node's ledger, and its checksum.
func (cfg Config) SaveGrowth(h *diskspace.History) error {
	genesis, err := datadir.Genesis(cfg.DataDir)
	if err != nil {
		return err
	}
	dir, err := datadir.Peek(cfg.DataDir, genesis) // Lock wouldn't load the checksums
	if err != nil {
		return err
	}
	return writeGrowth(dir, h)
}

// RecordAsRun records an event as another run of this node would.
func (n *Node) RecordAsRun(ctx context.Context, boot, cause string, payload any) error {
	j := *n.journal
	j.Boot = boot
	return j.Commit(ctx, n.pipeline, n.store.view().Gates(), nodeapi.Act{ID: j.ID(cause), Payload: payload})
}

// AddBehind sets Behind as AskMembers does.
func (n *Node) AddBehind(ctx context.Context, members []nodeapi.Member, now time.Time) {
	n.store.addBehind(ctx, members, now)
}

// AwaitOutbox waits until the node's start is in the chain.
func (n *Node) AwaitOutbox(ctx context.Context) {
	for found := false; !found && wait.For(ctx, 10*time.Millisecond); {
		_ = newest(ctx, n.store, n.store.head().Size, func(seq uint64, _ catalog.BootReady) bool {
			h, _ := n.store.header(ctx, seq)
			found = h.ID == n.journal.ID("ready")
			return false
		})
	}
}

// AdvanceChainClock moves the chain's time until the next entry.
func (n *Node) AdvanceChainClock(d time.Duration) {
	n.store.clock.mu.Lock()
	defer n.store.clock.mu.Unlock()
	n.store.clock.entry = n.store.clock.entry.Add(d)
}
