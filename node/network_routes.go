package node

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node/cluster/members"
	"github.com/exonode/exonode/transport"
)

// methodReached tells a node the IP address, as text, to which this very connection was made. It uses connections of
// the join class.
const methodReached = "reached"

// runRoutes keeps track of where the members answer. That is the one source of their addresses: raft and gossip use it,
// and each member announces it. runMembership looks for the members that gossip doesn't hear.
func (n *network) runRoutes(ctx context.Context) error {
	tick := time.NewTicker(regossip)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		case <-n.reroute:
		}
		var wg sync.WaitGroup
		for _, id := range n.members.Others() {
			if n.heard(id).State == membership.GossipAlive {
				wg.Go(func() { n.greetMember(ctx, id) })
			}
		}
		wg.Wait()
	}
}

// greetMember greets a member's addresses, best first, until the member answers at one.
func (n *network) greetMember(ctx context.Context, nodeID string) {
	for _, addr := range n.members.Addresses(nodeID) {
		hello := n.greet(ctx, addr)
		if hello.Self.NodeID == nodeID {
			return
		}
	}
}

// greet says hello at an address, and returns the answer or the zero value. Self.GossipAddr is where this node reaches
// the other's gossip. greet prefers the address that the other node announces, since addr may be a load balancer's.
func (n *network) greet(ctx context.Context, addr string) membership.Hello {
	h, ip := n.route(ctx, addr)
	if announced := h.Self.PeerAddr; announced != "" && announced != addr {
		direct, directIP := n.route(ctx, announced)
		if direct.Self.NodeID == h.Self.NodeID {
			h = direct
			ip = directIP
			addr = announced
		}
	}
	if ip.IsValid() {
		ctx, cancel := context.WithTimeout(ctx, askFor)
		defer cancel()
		_, _, _ = callAt(ctx, n.trans, addr, methodReached, []byte(ip.String())) // the next round repeats it
	}
	return h
}

// route says hello at an address, and directs gossip to the IP address that answered, which it returns. It doesn't if
// the node listens on another port, as behind a proxy: the port of its gossip there is unknown.
func (n *network) route(ctx context.Context, addr string) (membership.Hello, netip.Addr) {
	var remote netip.AddrPort
	call := func(ctx context.Context, addr, method string, payload []byte) ([]byte, string, error) {
		reply, peer, err := n.callPeer(ctx, addr, method, payload)
		remote, _ = netip.ParseAddrPort(peer.Addr)
		return reply, peer.NodeID, err
	}
	h, err := n.handler.Greet(ctx, call, addr)
	if err != nil {
		return h, netip.Addr{}
	}
	samePort := members.OnHost(remote.Addr(), h.Self.PeerAddr) == remote.String()
	if !samePort {
		return h, netip.Addr{}
	}
	reached := members.OnHost(remote.Addr(), h.Self.GossipAddr)
	h.Self.GossipAddr = n.gossip.Route(ctx, h.Self.NodeID, h.Self.GossipAddr, reached)
	return h, remote.Addr()
}

// reachedAt handles methodReached. A name in --advertise takes precedence.
func (n *network) reachedAt(_ context.Context, from transport.Peer, text []byte) ([]byte, error) {
	ip, err := netip.ParseAddr(string(text))
	if err != nil {
		return nil, err
	}
	if n.isMember(from.NodeID) && n.cfg.Listen.Advertise == "" {
		n.own.report(ip, time.Now())
	}
	return nil, nil
}
