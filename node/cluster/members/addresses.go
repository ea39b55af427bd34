package members

import (
	"net"
	"net/netip"
	"slices"

	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/transport"
)

// This file keeps the addresses at which each node may be.

// maxAddrs is the number of addresses kept per node.
const maxAddrs = 4

// Announced records the address that a node announces. A new address comes first. A known one
// keeps its place, since several nodes may announce the same address, such as their router's.
func (m *Set) Announced(nodeID, addr string) {
	m.mu.RLock()
	known := slices.Contains(m.addrs[nodeID], addr)
	m.mu.RUnlock()
	if !known {
		m.Reached(nodeID, addr)
	}
}

// Reached records the address where a node answered.
func (m *Set) Reached(nodeID, addr string) {
	if nodeID == "" || addr == "" || nodeID == m.self {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	others := slices.DeleteFunc(slices.Clone(m.addrs[nodeID]), func(a string) bool { return a == addr })
	m.addrs[nodeID] = append([]string{addr}, others[:min(len(others), maxAddrs-1)]...)
}

// Missed records that a node wasn't at an address. If that was the node's first address, the
// next one is tried.
func (m *Set) Missed(nodeID, addr string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if all := m.addrs[nodeID]; len(all) > 1 && all[0] == addr {
		m.addrs[nodeID] = append(slices.Clone(all[1:]), addr)
	}
}

// Moved records the address that a member announces. If a member comes back at another address,
// this is the first that other nodes hear of it: gossip keeps the old address until it gives
// the member up.
func (m *Set) Moved(nodeID, addr string) {
	if _, ok := m.Member(nodeID); ok {
		m.Announced(nodeID, addr)
	}
}

// Suggest records the address that one member gives for another, unless an address is already
// known.
func (m *Set) Suggest(nodeID, addr string) {
	if _, known := m.Resolve(nodeID); !known {
		m.Moved(nodeID, addr)
	}
}

// Resolve implements transport.Config.Resolve.
func (m *Set) Resolve(nodeID string) (string, bool) {
	m.mu.RLock()
	addrs := m.addrs[nodeID]
	m.mu.RUnlock()
	if len(addrs) > 0 {
		return addrs[0], true
	}
	if n, ok := m.view().Node(nodeID); ok && n.PeerAddr != "" {
		return n.PeerAddr, true
	}
	return "", false
}

// Addresses returns the addresses where a node may be, best first.
func (m *Set) Addresses(nodeID string) []string {
	best, _ := m.Resolve(nodeID)
	m.mu.RLock()
	defer m.mu.RUnlock()
	first := membership.AddAddr(nil, best, 1) // empty if there is no best address
	return slices.Compact(slices.Concat(first, m.addrs[nodeID]))
}

// CalledFrom adds the host from which a node has called to its addresses, as the last. A node behind NAT may be
// reachable nowhere else.
func (m *Set) CalledFrom(p transport.Peer) {
	source, err := netip.ParseAddrPort(p.Addr)
	if err != nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	known := m.addrs[p.NodeID]
	if len(known) == 0 {
		return // its port is unknown
	}
	addr := OnHost(source.Addr(), known[0])
	if slices.Contains(known, addr) {
		return
	}
	kept := slices.Clone(known[:min(len(known), maxAddrs-1)])
	m.addrs[p.NodeID] = append(kept, addr)
}

// OnHost replaces the host in host:port.
func OnHost(ip netip.Addr, addr string) string {
	_, port, _ := net.SplitHostPort(addr)
	return net.JoinHostPort(ip.String(), port)
}
