package node

import (
	"context"
	"encoding/binary"
	"errors"

	"github.com/exonode/exonode/internal/damage"
	"github.com/exonode/exonode/internal/datadir"
	"github.com/exonode/exonode/internal/diskspace"
	"github.com/exonode/exonode/membership"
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
func (n *Node) HaltRaft() error { return n.host.stop() }

// SaveGrowth replaces the history of a stopped node's ledger.
func (cfg Config) SaveGrowth(h *diskspace.History) error {
	dir, err := datadir.Lock(stoppedDir(cfg))
	if err != nil {
		return err
	}
	return errors.Join(writeGrowth(dir, h), dir.Close())
}
