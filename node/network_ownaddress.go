package node

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/discovery"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node/acts"
	"github.com/exonode/exonode/node/cluster/authority"
)

const (
	// addressEvery is the interval at which a node checks its host's address. It resolves the name in
	// --advertise at every resolveEvery-th check.
	addressEvery = 2 * time.Second
	resolveEvery = 5
	// keepReached is how long the address at which peers reach a node prevails over other reports.
	keepReached = 3 * regossip
)

// ownAddress chooses the IP address that a node announces. The zero value is usable, and safe for concurrent use.
type ownAddress struct {
	mu sync.Mutex
	// local is the host's address on the route to its peers. reached is where they reach it, such as a NAT's address.
	local, reached netip.Addr
	confirmed      time.Time

	caller atomic.Pointer[netip.Addr] // the last node that said hello, or nil
	gossip netip.Addr                 // from boundGossip; never changes

	moving       sync.Mutex // serialises announce, and guards announcedAPI
	announcedAPI string

	apiName atomic.Pointer[apiName] // from nameAPI, or nil
	// authority is the one that the data directory has, from rememberAuthority.
	authority *authority.Authority
}

// report notes that peers reach the node at ip. They may disagree, so an address stays while one of them confirms it.
func (a *ownAddress) report(ip netip.Addr, now time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !ip.IsGlobalUnicast() {
		return
	}
	replaceable := a.reached == a.local || now.Sub(a.confirmed) > keepReached
	if ip == a.reached || replaceable {
		a.reached = ip
		a.confirmed = now
	}
}

// reachedAt returns the address at which peers reach the node, or the zero value.
func (a *ownAddress) reachedAt() netip.Addr {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.reached
}

// choose returns both addresses. hostAddr returns the local one, given the previous one. If that
// changes, earlier reports no longer count.
func (a *ownAddress) choose(hostAddr func(netip.Addr) (netip.Addr, error)) (local, reached netip.Addr, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	local, err = hostAddr(a.local)
	lostNetwork := local.IsLoopback() && a.local.IsValid() // such a host keeps its address
	if err == nil && local != a.local && !lostNetwork {
		a.local = local
		a.reached = local
	}
	return a.local, a.reached, err
}

// advertisedHost returns the host by which other nodes reach this one, and the IP address under which gossip lists it.
// Only nodes without a route to this one send gossip there, so a peer's report doesn't change it. A configured IP
// address never changes, so advertisedHost then ignores the interfaces.
func (n *network) advertisedHost(ctx context.Context, resolve bool) (host string, ip netip.Addr, err error) {
	host = n.cfg.Listen.Advertise
	if peer := n.peerListener.Addr().(*net.TCPAddr); host == "" && !peer.IP.IsUnspecified() {
		host = peer.IP.String()
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		return host, cmp.Or(n.own.gossip, ip), nil
	}
	hostAddr := func(before netip.Addr) (netip.Addr, error) { return membership.HostAddr(before, n.elsewhere()) }
	local, ip, err := n.own.choose(hostAddr)
	if host == "" {
		return ip.String(), cmp.Or(n.own.gossip, local), err
	}
	if resolve {
		ctx, cancel := context.WithTimeout(ctx, askFor)
		defer cancel()
		named, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host) // the name may be known only to other hosts
		n.own.report(preferredAddr(named, ip), time.Now())
		return n.advertisedHost(ctx, false)
	}
	return host, cmp.Or(n.own.gossip, ip), err
}

// preferredAddr picks one of a name's global unicast addresses: the current one if the name has it, or else the lowest.
// Without any, it returns the zero value. It also does if current is the zero value.
func preferredAddr(named []netip.Addr, current netip.Addr) netip.Addr {
	var best netip.Addr
	for _, a := range named {
		if best == current {
			break
		}
		a = a.Unmap()
		better := a == current || !best.IsValid() || a.Less(best)
		if a.IsGlobalUnicast() && better {
			best = a
		}
	}
	return best
}

// elsewhere returns addresses where other nodes may be, configured ones first. Without any, it returns the
// members' addresses in the chain, or else the last caller's.
func (n *network) elsewhere() (addrs []netip.Addr) {
	for _, text := range n.cfg.Discovery.Seeds {
		if s, err := discovery.ParseSeed(text, DefaultPeerPort); err == nil && s.Addr.IsValid() {
			addrs = append(addrs, s.Addr)
		}
	}
	if n.discovery != nil {
		for _, c := range n.discovery.Candidates() {
			if a, err := netip.ParseAddrPort(c.Addr); err == nil {
				addrs = append(addrs, a.Addr())
			}
		}
	}
	if len(addrs) > 0 {
		return addrs
	}
	for _, rec := range n.store.view().Nodes() {
		if a, err := netip.ParseAddrPort(rec.GossipAddr); err == nil && rec.ID != n.id && !n.members.RemovalRecorded(rec.ID) {
			addrs = append(addrs, a.Addr())
		}
	}
	if caller := n.own.caller.Load(); caller != nil && len(addrs) == 0 {
		addrs = append(addrs, *caller)
	}
	return addrs
}

// metaAt returns what this node announces by gossip if others reach it at host.
func (n *network) metaAt(host string) membership.Meta {
	port := n.peerListener.Addr().(*net.TCPAddr).Port
	return membership.Meta{
		ServerID: string(n.host.ID),
		Name:     n.cfg.Name,
		Version:  n.cfg.Version,
		PeerAddr: net.JoinHostPort(host, strconv.Itoa(port)),
		APIAddr:  n.apiAddrAt(host),
	}
}

// runAddress follows changes of the host's address: a lease may expire, or an interface may
// come up after the node. Other nodes learn the new address when runMembership contacts them.
func (n *network) runAddress(ctx context.Context) error {
	var seen netip.Addr
	for check := 1; wait.For(ctx, addressEvery); check++ {
		resolve := check%resolveEvery == 0
		host, ip, err := n.advertisedHost(ctx, resolve)
		// A single check may fall between two addresses, so wait until two checks agree.
		if err == nil && ip == seen {
			n.nameAPI(ctx, host, resolve || check == 2)
			if err := n.announce(host, ip); err != nil {
				return err
			}
		}
		seen = ip
		if err := n.rememberAuthority(); err != nil {
			n.log.Warn("failed to store the new authority's certificate; will retry", "error", err)
		}
	}
	return nil
}

// settleAddress checks the address at once, unless the node has begun to gossip. Until then, a change disturbs no peer.
// caller is the address of a node that says hello, or "".
func (n *network) settleAddress(ctx context.Context, caller string) {
	if len(n.gossip.Members()) > 1 {
		return
	}
	if from, _ := netip.ParseAddrPort(caller); from.Addr().IsGlobalUnicast() {
		n.own.caller.Store(new(from.Addr()))
	}
	host, ip, err := n.advertisedHost(ctx, false)
	if err != nil {
		return // runAddress checks again
	}
	if err := n.announce(host, ip); err != nil {
		n.log.Error("failed to record the node's address", "error", err)
	}
}

// announce makes the result of advertisedHost known, if it has changed.
func (n *network) announce(host string, ip netip.Addr) error {
	n.own.moving.Lock()
	defer n.own.moving.Unlock()
	before := n.handler.Self()
	meta := n.metaAt(host)
	if meta.PeerAddr == before.PeerAddr && meta.APIAddr == n.own.announcedAPI && ip == n.gossip.Addr().Addr() {
		return nil
	}
	if err := n.gossip.Move(ip, meta); err != nil {
		n.log.Warn("failed to move gossip to the host's new address; will retry", "address", ip, "error", err)
		return nil
	}
	n.own.announcedAPI = meta.APIAddr
	n.handler.Move(meta.PeerAddr, n.gossip.Addr().String())
	n.log.Info("host address changed", "before", before.PeerAddr, "now", meta.PeerAddr, "api", meta.APIAddr)
	return n.recordNetwork()
}

// apiHostAt returns the host at which the API listens for others, given the host that peers use.
func (n *network) apiHostAt(peerHost string) string {
	a := n.apiListener.Addr().(*net.TCPAddr)
	if a.IP.IsUnspecified() {
		return peerHost
	}
	return (&net.IPAddr{IP: a.IP, Zone: a.Zone}).String()
}

// apiAddrAt returns the address where clients reach the API, given the host that peers use.
func (n *network) apiAddrAt(peerHost string) string {
	host := n.apiHostAt(peerHost)
	if named := n.own.apiName.Load(); named != nil && named.address == host {
		host = cmp.Or(named.name, host)
	}
	return net.JoinHostPort(host, strconv.Itoa(n.apiListener.Addr().(*net.TCPAddr).Port))
}

// APIAddr returns the address where clients reach this node, as host:port.
func (n *network) APIAddr() string {
	host, _, err := net.SplitHostPort(n.handler.Self().PeerAddr)
	if err != nil {
		host = "127.0.0.1"
	}
	return n.apiAddrAt(host)
}

func (n *network) recordNetwork() error {
	var ways []string
	if len(n.cfg.Discovery.Seeds) > 0 {
		ways = append(ways, "seeds")
	}
	if n.cfg.Discovery.MDNS {
		ways = append(ways, "mdns")
	}
	self := n.handler.Self()
	return n.journal.Record("network/"+self.GossipAddr+"/"+acts.CallID(), "", catalog.BootNetwork{
		NodeID:     n.id,
		PeerAddr:   self.PeerAddr,
		APIAddr:    n.APIAddr(),
		GossipAddr: n.gossip.Addr().String(),
		Discovery:  strings.Join(ways, ","),
	})
}
