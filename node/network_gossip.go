package node

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/discovery"
	"github.com/exonode/exonode/internal/logging"
	"github.com/exonode/exonode/internal/network/conns"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/transport"
)

// regossip is the interval at which a node looks for members that gossip has lost. After a
// partition, both sides may have given each other up.
const regossip = 5 * time.Second

// openGossip starts listening for gossip, and determines the host that this node advertises. It
// returns the node as a member.
func (n *network) openGossip() (self membership.Member, err error) {
	bind, err := resolveBind(n.cfg.Listen.Gossip)
	if err != nil {
		return self, fmt.Errorf("%w: --gossip-listen: %w", ErrConfig, err)
	}
	n.reroute = make(chan struct{}, 1)
	config := membership.GossipConfig{
		NodeID:      n.id,
		Genesis:     n.cfg.Cluster.Hash,
		Key:         n.secret.inForce.GossipKey(),
		Bind:        bind,
		Allowed:     n.members.Allowed,
		OnEvent:     n.gossiped,
		Log:         n.log,
		Connections: conns.Share(conns.FileLimit()).Gossip,
	}
	n.faultyGossip(&config)
	if n.cfg.Timing == Loopback() {
		config.Profile = membership.Loopback
	}
	n.own.gossip = boundGossip(bind.Addr(), n.cfg.Listen.Advertise)
	host, ip, err := n.advertisedHost(context.Background(), true)
	if err != nil {
		return self, err
	}
	config.Advertise = netip.AddrPortFrom(ip, bind.Port())
	n.nameAPI(context.Background(), host, true)
	config.Meta = n.metaAt(host)
	n.own.announcedAPI = config.Meta.APIAddr
	if n.lineage.own, err = n.store.recoveredBy(); err != nil {
		return self, err
	}
	if n.cfg.Platform.Gossip != nil {
		n.cfg.Platform.Gossip(&config)
	}
	if n.gossip, err = membership.NewGossip(config); err != nil {
		return self, fmt.Errorf("%w: %w", ErrPort, err)
	}
	return membership.Member{
		NodeID: n.id, ServerID: string(n.host.ID),
		PeerAddr: config.Meta.PeerAddr, GossipAddr: n.gossip.Addr().String(),
	}, nil
}

// boundGossip returns the one address on which gossip listens, or else the zero value. It also returns that if
// --advertise is another machine's IP address, since a NAT there passes gossip on.
func boundGossip(bind netip.Addr, advertise string) netip.Addr {
	own, _ := net.InterfaceAddrs() // without them, --advertise prevails
	ip := net.ParseIP(advertise)
	local := slices.ContainsFunc(own, func(a net.Addr) bool {
		prefix, ok := a.(*net.IPNet)
		return ok && prefix.IP.Equal(ip)
	})
	behindNAT := ip != nil && !local
	if !bind.IsGlobalUnicast() || behindNAT {
		return netip.Addr{}
	}
	return bind
}

// resolveBind parses host:port. The host may be empty or a name.
func resolveBind(addr string) (netip.AddrPort, error) {
	a, err := net.ResolveTCPAddr("tcp", addr)
	if err != nil {
		return netip.AddrPort{}, err
	}
	ip, ok := netip.AddrFromSlice(a.IP)
	if !ok {
		ip = netip.IPv4Unspecified()
	}
	return netip.AddrPortFrom(ip.Unmap(), uint16(a.Port)), nil
}

// runMembership looks for members that gossip doesn't hear, until it hears all of them. It
// tries their last addresses, and any others where nodes may be. Without it, a cluster that was
// down and came back at new addresses would stay split: nodes with raft state start raft
// without looking for other nodes, and raft knows those by their IDs alone.
func (n *network) runMembership(ctx context.Context) error {
	var told []string // addresses learned from other nodes
	for {
		n.checkTakeoverClaim(ctx)
		pace := regossip
		// A recovered node also looks for other clusters that continue the chain.
		if missing := n.unheard(); len(missing) > 0 || n.lineage.own != "" {
			told = n.look(ctx, missing, told)
			if n.members.Leader() == "" {
				pace = lookAgain
			}
		}
		if !wait.For(ctx, pace) {
			return nil
		}
	}
}

// unheard returns the members that gossip doesn't hear.
func (n *network) unheard() []string {
	alive := make(map[string]bool)
	for _, g := range n.gossip.Members() {
		alive[g.NodeID] = g.State == membership.GossipAlive
	}
	return slices.DeleteFunc(n.members.Others(), func(id string) bool { return alive[id] })
}

// runUnheard warns about members that respond to calls, but that gossip hasn't heard for two rounds. The
// cluster works meanwhile, so nothing else would name the cause.
func (n *network) runUnheard(ctx context.Context) error {
	var log logging.Dedup
	var before []string
	for wait.For(ctx, 2*regossip) {
		now := slices.DeleteFunc(n.unheard(), func(id string) bool {
			ctx, cancel := context.WithTimeout(ctx, askFor)
			defer cancel()
			_, err := n.stats(ctx, id, struct{}{})
			return err != nil
		})
		for _, id := range now {
			if slices.Contains(before, id) {
				log.Log(n.log, id, slog.LevelWarn, "a member runs, but gossip does not reach it", slog.String("member", n.nameOf(id)),
					slog.String("hint", "open the port of --gossip-listen for TCP and UDP, and give both nodes the current cluster file; "+
						"behind NAT, publish each port under its own number, and set --advertise"))
			}
		}
		before = now
	}
	return nil
}

const (
	// lookAgain is the time between searches for missing members while there is no leader.
	// greetAtOnce is the number of addresses tried in parallel.
	lookAgain   = time.Second
	greetAtOnce = 8
	// maxTold is the number of addresses kept that were learned from other nodes.
	maxTold = 64
)

// look greets the nodes at the last addresses of the missing members, and at any other address
// where nodes may be. A node that answers proves its identity and that it knows the secret, so
// its address is then known. look makes gossip contact the missing members. It returns the
// addresses learned from other nodes.
func (n *network) look(ctx context.Context, missing, told []string) []string {
	n.settleAddress(ctx, "")
	addrs := append(n.candidates(), told...)
	for _, id := range missing {
		addrs = append(addrs, n.members.Addresses(id)...)
	}
	slices.Sort(addrs)
	addrs = slices.Compact(addrs)
	hellos := make([]membership.Hello, len(addrs))
	var group errgroup.Group
	group.SetLimit(greetAtOnce)
	for i, addr := range addrs {
		group.Go(func() error {
			hellos[i] = n.greet(ctx, addr)
			return nil // other addresses may still answer
		})
	}
	_ = group.Wait()
	var gossip []string
	answered := make(map[string]bool)
	self := n.handler.Self().PeerAddr
	for _, h := range hellos {
		if h.Self.NodeID == "" || h.Self.NodeID == n.id {
			continue
		}
		answered[h.Self.NodeID] = true
		n.checkLineage(&h)
		if slices.Contains(missing, h.Self.NodeID) {
			gossip = append(gossip, h.Self.GossipAddr)
		}
		for _, m := range h.Members {
			n.members.Suggest(m.NodeID, m.PeerAddr)
		}
		for _, addr := range h.Peers {
			if addr != self {
				told = membership.AddAddr(told, addr, maxTold)
			}
		}
	}
	for _, id := range missing {
		if rec, ok := n.store.view().Node(id); ok && !answered[id] {
			gossip = append(gossip, rec.GossipAddr)
		}
	}
	gossip = slices.DeleteFunc(gossip, func(a string) bool { return a == "" })
	if len(gossip) > 0 {
		if _, err := n.gossip.Join(ctx, gossip); err != nil && ctx.Err() == nil {
			n.log.Debug("failed to reach members by gossip; will retry", "addresses", gossip, "error", err)
		}
	}
	return told
}

// heard returns what gossip knows about a node, or the zero value. It may describe a clone: see listing.
func (n *network) heard(id string) membership.GossipMember {
	for _, g := range n.gossip.Members() {
		if g.NodeID == id {
			return g
		}
	}
	return membership.GossipMember{}
}

// refusedPeer is called when the transport refuses a connection. The peer may belong to a
// configuration that this node hasn't seen yet. So the node asks the members it knows who
// belongs to the cluster now.
func (n *network) refusedPeer(nodeID string, class transport.Class, reason error) {
	n.log.Debug("peer refused", "peer", nodeID, "class", class, "error", reason)
	wait.Wake(n.refresh, struct{}{})
	n.secret.noticed(reason)
	n.mismatches.note(nodeID, n.isMember(nodeID), reason)
}

// runPins updates the pinned members after an unknown node has called. It trusts only answers
// from members.
func (n *network) runPins(ctx context.Context) error {
	for wait.On(ctx, n.refresh) {
		for id, addr := range n.copies.TrustedAddresses(ctx) {
			if !n.isMember(id) {
				continue
			}
			hello, err := n.handler.Greet(ctx, n.callJoin, addr)
			if err == nil && hello.Self.NodeID == id && hello.State == membership.InRaft && hello.Epoch == n.store.epoch() {
				n.members.PinAll(hello.Members)
			}
		}
		wait.For(ctx, time.Second)
	}
	return nil
}

// discovered records addresses that discovery found or lost, except this node's own.
func (n *network) discovered(e discovery.Event) {
	if e.Addr == n.handler.Self().PeerAddr {
		return
	}
	if n.sightings.discovered(e) {
		rec, _ := n.store.view().Node(e.NodeID)
		n.recordSighting(e, rec.Name)
	}
}

// recordSighting records that an address was found or lost. name is that of the node there, or "".
func (n *network) recordSighting(e discovery.Event, name string) {
	payload := any(catalog.DiscoveryFound{NodeID: e.NodeID, Address: e.Addr, Method: string(e.Method)})
	if e.Lost {
		payload = catalog.DiscoveryLost{NodeID: e.NodeID, Address: e.Addr, Method: string(e.Method)}
	}
	cause := fmt.Sprintf("%s/%s/%s/%d", catalog.KindOf(payload), e.Method, e.Addr, time.Now().UnixNano())
	if err := n.recordAbout(cause, e.NodeID, name, payload); err != nil {
		n.log.Error("failed to record a discovery event", "error", err)
	}
}

// gossiped handles gossip events. It updates the addresses of nodes, and records when nodes
// come and go.
func (n *network) gossiped(e membership.GossipEvent) {
	if e.NodeID == n.id {
		return
	}
	if e.State == membership.GossipAlive { // a node that is not alive may have moved
		n.members.Announced(e.NodeID, e.Meta.PeerAddr)
		wait.Wake(n.reroute, struct{}{})
	}
	for _, sighted := range n.sightings.gossiped(e.GossipMember) {
		n.recordSighting(sighted, e.Meta.Name)
	}
	if e.State == e.Before {
		return
	}
	payload := any(catalog.MeshDisconnect{NodeID: e.NodeID, Address: e.Addr, Reason: string(e.State)})
	if e.State == membership.GossipAlive {
		payload = catalog.MeshConnect{NodeID: e.NodeID, Address: e.Addr, Protocol: "gossip"}
	}
	cause := fmt.Sprintf("%s/%s/%d", catalog.KindOf(payload), e.NodeID, e.Since.UnixNano())
	if err := n.recordAbout(cause, e.NodeID, e.Meta.Name, payload); err != nil {
		n.log.Error("failed to record a gossip event", "error", err)
	}
	n.planner.wake()
}
