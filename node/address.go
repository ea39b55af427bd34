package node

import (
	"context"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/discovery"
	"github.com/exonode/exonode/internal/wait"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node/acts"
)

// addressEvery is the interval at which a node checks its host's address.
const addressEvery = 2 * time.Second

// advertisedHost returns the host by which other nodes reach this one, and its IP address for gossip,
// which doesn't resolve names. A configured IP address never changes, so advertisedHost then ignores
// the interfaces.
func (n *network) advertisedHost(current netip.Addr) (host string, ip netip.Addr, err error) {
	host = n.cfg.Listen.Advertise
	if peer := n.peerListener.Addr().(*net.TCPAddr); host == "" && !peer.IP.IsUnspecified() {
		host = peer.IP.String()
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		return host, ip, nil
	}
	if ip, err = membership.HostAddr(current, n.elsewhere()); err == nil && host == "" {
		host = ip.String()
	}
	return host, ip, err
}

// elsewhere returns addresses where other nodes may be, configured ones first.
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
	return addrs
}

// metaAt returns what this node announces by gossip if others reach it at host.
func (n *network) metaAt(host string) membership.Meta {
	port := n.peerListener.Addr().(*net.TCPAddr).Port
	return membership.Meta{
		ServerID: string(n.host.id), Name: n.cfg.Name, Version: n.cfg.Version,
		PeerAddr: net.JoinHostPort(host, strconv.Itoa(port)), APIAddr: n.apiAddrAt(host),
	}
}

// runAddress follows changes of the host's address: a lease may expire, or an interface may
// come up after the node. Other nodes learn the new address when runMembership contacts them.
func (n *network) runAddress(ctx context.Context) error {
	var seen netip.Addr
	for wait.For(ctx, addressEvery) {
		current := n.gossip.Addr().Addr()
		host, ip, err := n.advertisedHost(current)
		// A single check may fall between two addresses, so wait until two checks agree. A host
		// that has lost its network keeps its previous address.
		stable := ip == seen
		seen = ip
		if err != nil || ip == current || ip.IsLoopback() || !stable {
			continue
		}
		meta := n.metaAt(host)
		if err := n.gossip.Move(ip, meta); err != nil {
			n.log.Warn("failed to move gossip to the host's new address; will retry", "address", ip, "error", err)
			continue
		}
		n.handler.Move(meta.PeerAddr, n.gossip.Addr().String())
		n.log.Info("host address changed", "before", current, "now", ip)
		if err := n.recordNetwork(); err != nil {
			return err
		}
	}
	return nil
}

// apiAddrAt returns the address where clients reach the API, given the host that peers use.
func (n *network) apiAddrAt(host string) string {
	a := n.apiListener.Addr().(*net.TCPAddr)
	if a.IP.IsUnspecified() {
		return net.JoinHostPort(host, strconv.Itoa(a.Port))
	}
	return a.String()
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
	return n.journal.record("network/"+self.GossipAddr+"/"+acts.CallID(), "", catalog.BootNetwork{
		NodeID: n.id, PeerAddr: self.PeerAddr, APIAddr: n.APIAddr(),
		GossipAddr: n.gossip.Addr().String(), Discovery: strings.Join(ways, ","),
	})
}
