package node

import (
	"context"
	"iter"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/transport"
)

// copyPatience is how long a read waits for one answer of a peer. It leaves time to ask another.
const copyPatience = 2 * time.Second

// healer returns a healer that fetches damaged entries from the other members.
func (n *network) healer() ledger.Healer {
	return ledger.Healer{Peers: n.copySources, Rewrite: !n.cfg.Storage.Repair.Off, Repaired: n.store.dir.Repaired}
}

// copySources implements ledger.Healer.Peers.
func (n *network) copySources() []ledger.Peer {
	refs := n.members.FetchPeers()
	if len(refs) == 0 { // raft may not run yet
		view := n.store.view()
		for _, node := range view.Nodes() {
			if node.ID != n.id && node.Added && !view.Removed(node.ID) {
				refs = append(refs, transport.PeerRef{NodeID: node.ID})
			}
		}
	}
	peers := make([]ledger.Peer, len(refs))
	for i, ref := range refs {
		peers[i] = func(ctx context.Context, from, to uint64) iter.Seq2[chain.Record, error] {
			f := fetcher{trans: n.trans}
			if _, waits := ctx.Deadline(); waits {
				f.patience = copyPatience
			}
			return func(yield func(chain.Record, error) bool) { f.stream(ctx, ref, from, to, yield) }
		}
	}
	return peers
}
