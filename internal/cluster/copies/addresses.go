package node

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/cluster/runs"
	"github.com/exonode/exonode/internal/helpers/wait"
)

// Some answers come before any meeting, or without one: that this node was removed, that its build is too old, or who
// the members are. A clone of the cluster gives such answers too. So while any member still answers where this node
// counts it, the node believes no other address.

// anyMemberAnswers reports whether a member accepts this node at the address at which this node counts it.
func (n *network) anyMemberAnswers(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	var found atomic.Bool
	var wg sync.WaitGroup
	for _, id := range n.members.others() {
		server, _ := n.members.Member(id)
		wg.Go(func() {
			if n.seatOf(ctx, server) != "" {
				found.Store(true)
				cancel()
			}
		})
	}
	wg.Wait()
	return found.Load()
}

// believedAddresses returns the address at which to ask each other member, by node ID, if this node will act on the answer.
func (n *network) believedAddresses(ctx context.Context) map[string]string {
	onlyCounted := n.anyMemberAnswers(ctx)
	addrs := make(map[string]string)
	for _, id := range n.members.others() {
		server, _ := n.members.Member(id)
		counted := n.runs.Mark(server).Addr
		if onlyCounted && counted != "" {
			addrs[id] = counted
			continue
		}
		if addr, ok := n.members.resolve(id); ok && !n.isClone(id, addr) {
			addrs[id] = addr
		}
	}
	return addrs
}

// isClone reports whether this node has recently refused a clone of a member at an address.
func (n *network) isClone(nodeID, addr string) bool {
	return slices.Contains(n.currentRefusals(), api.Refusal{NodeID: nodeID, Address: addr, Cloned: true})
}

// knowsAddress reports whether this node has counted a member at an address, or has that address in its chain.
func (n *network) knowsAddress(nodeID, addr string) bool {
	server, _ := n.members.Member(nodeID)
	recorded, _ := n.store.view().Node(nodeID)
	if addr == "" {
		return false
	}
	return addr == n.runs.Mark(server).Addr || addr == recorded.PeerAddr
}

// outdated implements transport.Config.Outdated. The node can't apply the log, so it stops. It doesn't if its own
// cluster still accepts it: the peer may belong to a clone that rehearses an upgrade.
func (n *network) outdated(inForce uint64) {
	if !n.host.get().leads() && !n.anyMemberAnswers(context.Background()) {
		n.cfg.Fatal(gates.Supported(inForce))
	}
}

// runOtherAddresses looks at the members' other addresses. A clone adds its own by a greeting or by gossip, which need no
// meeting. Catch-up would then fetch from there.
func (n *network) runOtherAddresses(ctx context.Context) error {
	for wait.For(ctx, regossip) {
		var wg sync.WaitGroup
		for _, id := range n.members.others() {
			server, _ := n.members.Member(id)
			mark := n.runs.Mark(server)
			for _, addr := range n.members.addresses(id) {
				if mark.Addr != "" && addr != mark.Addr {
					wg.Go(func() { n.checkOtherAddress(ctx, id, addr, mark) })
				}
			}
		}
		wg.Wait()
	}
	return nil
}

// checkOtherAddress reports a second process of a member, and prefers the address of the counted one.
func (n *network) checkOtherAddress(ctx context.Context, nodeID, addr string, mark runs.Mark) {
	ctx, cancel := context.WithTimeout(ctx, 2*askFor)
	defer cancel()
	other, err := challengeAt(ctx, n.trans, nodeID, addr, challenge{})
	if err != nil || other.Self.ID == mark.ID {
		return
	}
	// The counted run must answer afterwards. Otherwise the member may just have restarted.
	counted, err := challengeAt(ctx, n.trans, nodeID, mark.Addr, challenge{})
	if err != nil || counted.Self.ID != mark.ID {
		return
	}
	n.members.reached(nodeID, mark.Addr)
	if other.Started { // a barred node reports itself
		n.report(runs.Report{NodeID: nodeID, Addr: addr, Seat: mark.Addr, Cloned: true})
	}
}
