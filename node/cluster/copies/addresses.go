package copies

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/cluster/runs"
)

// Some answers come before any meeting, or without one: that this node was removed, that its build is too old, or who
// the members are. A clone of the cluster gives such answers too. So while any member still answers where this node
// counts it, the node believes no other address.

// AnyMemberAnswers reports whether a member accepts this node at the address at which this node counts it.
func (d *Detector) AnyMemberAnswers(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	var found atomic.Bool
	var wg sync.WaitGroup
	for _, id := range d.cfg.Members.Others() {
		server, _ := d.cfg.Members.Member(id)
		wg.Go(func() {
			if d.SeatOf(ctx, server) != "" {
				found.Store(true)
				cancel()
			}
		})
	}
	wg.Wait()
	return found.Load()
}

// TrustedAddresses returns the address at which to ask each other member, by node ID, if this node will act on the answer.
func (d *Detector) TrustedAddresses(ctx context.Context) map[string]string {
	onlyCounted := d.AnyMemberAnswers(ctx)
	addrs := make(map[string]string)
	for _, id := range d.cfg.Members.Others() {
		server, _ := d.cfg.Members.Member(id)
		counted := d.book.Mark(server).Addr
		if onlyCounted && counted != "" {
			addrs[id] = counted
			continue
		}
		if addr, ok := d.cfg.Members.Resolve(id); ok && !d.isClone(id, addr) {
			addrs[id] = addr
		}
	}
	return addrs
}

// isClone reports whether this node has recently refused a clone of a member at an address.
func (d *Detector) isClone(nodeID, addr string) bool {
	return slices.Contains(d.Refusals(), api.Refusal{NodeID: nodeID, Address: addr, Cloned: true})
}

// KnowsAddress reports whether this node has counted a member at an address, or has that address in its chain.
func (d *Detector) KnowsAddress(nodeID, addr string) bool {
	server, _ := d.cfg.Members.Member(nodeID)
	recorded, _ := d.view().Node(nodeID)
	if addr == "" {
		return false
	}
	return addr == d.book.Mark(server).Addr || addr == recorded.PeerAddr
}

// RunOtherAddresses looks at the members' other addresses. A clone adds its own by a greeting or by gossip, which need no
// meeting. Catch-up would then fetch from there.
func (d *Detector) RunOtherAddresses(ctx context.Context) error {
	for wait.For(ctx, addressesEvery) {
		var wg sync.WaitGroup
		for _, id := range d.cfg.Members.Others() {
			server, _ := d.cfg.Members.Member(id)
			mark := d.book.Mark(server)
			for _, addr := range d.cfg.Members.Addresses(id) {
				if mark.Addr != "" && addr != mark.Addr {
					wg.Go(func() { d.checkOtherAddress(ctx, id, addr, mark) })
				}
			}
		}
		wg.Wait()
	}
	return nil
}

// checkOtherAddress reports a second process of a member, and prefers the address of the counted one.
func (d *Detector) checkOtherAddress(ctx context.Context, nodeID, addr string, mark runs.Mark) {
	ctx, cancel := context.WithTimeout(ctx, 2*askFor)
	defer cancel()
	other, err := challengeAt(ctx, d.trans, nodeID, addr, challenge{})
	if err != nil || other.Self.ID == mark.ID {
		return
	}
	// The counted run must answer afterwards. Otherwise the member may just have restarted.
	counted, err := challengeAt(ctx, d.trans, nodeID, mark.Addr, challenge{})
	if err != nil || counted.Self.ID != mark.ID {
		return
	}
	d.cfg.Members.Reached(nodeID, mark.Addr)
	if other.Started { // a barred node reports itself
		d.Report(runs.Report{NodeID: nodeID, Addr: addr, Seat: mark.Addr, Cloned: true})
	}
}
