package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/transport"
)

// expulsionEvery is the interval at which a node checks whether it still belongs to the cluster.
const expulsionEvery = time.Second

// outlivedAfter is the number of consecutive checks without a leader before a later epoch
// counts. If someone recovers a node of a healthy cluster, that node has a later epoch, but the
// majority must continue, even while it elects a leader.
const outlivedAfter = 10

// ErrOlderEpoch means that the cluster was recovered after quorum loss without this node. Its
// raft state is of no further use: move its data directory away, and let it join as a new node.
var ErrOlderEpoch = errors.New("the cluster was recovered after quorum loss without this node")

// expelled returns an error if this node no longer belongs to the cluster. Usually, its own
// chain records the removal, and raft's configuration no longer contains the node. If it missed
// that, a known member may refuse it or its key, or be in a later epoch without it.
//
// The node asks the other members only if it has no leader. leaderless is the number of
// consecutive checks without one.
func (n *network) expelled(ctx context.Context, leaderless int) error {
	self := n.id
	_, member := n.members.Server(self)
	removed := fmt.Errorf("%w: it cannot rejoin as %s; to reuse the machine, move its data directory away and join as a new node", membership.ErrRemoved, self)
	if !member && n.members.RemovalRecorded(self) {
		return removed
	}
	if leaderless == 0 {
		return nil
	}
	for id, addr := range n.copies.TrustedAddresses(ctx) {
		hello, err := n.greetByID(ctx, id, addr)
		if errors.Is(err, transport.ErrRemoved) {
			return removed
		}
		if errors.Is(err, transport.ErrRetiredKey) {
			return fmt.Errorf("%w: this data directory is an old copy; to reuse the machine, move it away and join as a new node", ErrRetiredKey)
		}
		if err == nil && leaderless >= outlivedAfter && n.outlived(&hello) {
			if !n.copies.KnowsAddress(id, addr) && !n.copies.KnowsAddress(id, hello.Self.PeerAddr) {
				n.recovered.Log(n.log, id, slog.LevelWarn, "a member was recovered at a new address, or a copy of it was",
					slog.String("member", n.nameOf(id)), slog.String("address", addr), slog.Uint64("epoch", hello.Epoch),
					slog.String("hint", "if that is the real cluster, stop this node, move its data directory away, and join as a new node"))
				continue
			}
			if hello.Epoch/fsm.EpochsPerLedger != n.store.epoch()/fsm.EpochsPerLedger {
				return fmt.Errorf("%w: the other nodes lost their disks and started an empty ledger in epoch %d, or restored a backup; this data directory may hold the only copy of the ledger of epoch %d, so keep it; to continue from it, stop the other nodes and run `exonode cluster recover` here",
					ErrOlderEpoch, hello.Epoch, n.store.epoch())
			}
			if n.members.Standby(id) {
				return fmt.Errorf("%w: the standby %s has taken over in epoch %d; this data directory may hold the only copy of some events, "+
					`so keep it, and follow "If the old site comes back" in docs/run/lose-a-site.md`, ErrOlderEpoch, n.nameOf(id), hello.Epoch)
			}
			return fmt.Errorf("%w: its chain is in epoch %d, the chain of %s in epoch %d; to reuse the machine, move its data directory away and join as a new node",
				ErrOlderEpoch, n.store.epoch(), id, hello.Epoch)
		}
	}
	return nil
}

// greetByID calls a member by its ID: a different node at that address must not decide this node's fate.
func (n *network) greetByID(ctx context.Context, id, addr string) (membership.Hello, error) {
	return n.handler.Greet(ctx, func(ctx context.Context, addr, method string, payload []byte) ([]byte, string, error) {
		reply, _, err := n.trans.Call(ctx, transport.ClassJoin, transport.PeerRef{NodeID: id, Addr: addr}, method, payload)
		return reply, id, err
	}, addr)
}

// keysRetired reports whether the cluster has certainly retired this node's keys. The word of one peer isn't enough, since
// it could then make every node delete its keys.
func (n *network) keysRetired(ctx context.Context) bool {
	if _, member := n.members.Server(n.id); !member && n.members.RemovalRecorded(n.id) {
		return true
	}
	refusals := 0
	for id, addr := range n.copies.TrustedAddresses(ctx) {
		if _, err := n.greetByID(ctx, id, addr); errors.Is(err, transport.ErrRemoved) || errors.Is(err, transport.ErrRetiredKey) {
			refusals++
		}
	}
	return refusals > len(n.members.Others())/2
}

// outlived reports whether a member is in a later epoch without this node. That isn't so if
// this node is about to follow: it then has no entries yet, or is in the member's
// configuration.
func (n *network) outlived(hello *membership.Hello) bool {
	return hello.State == membership.InRaft && hello.Epoch > n.store.epoch() && n.store.head().Size > 0 &&
		!hello.Includes(string(n.host.ID))
}
