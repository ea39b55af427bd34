package membership

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
)

// HostAddr returns the address of this host to advertise. peers are addresses where other nodes
// may be: the route to them shows by which address they can reach this host. current is the
// address advertised so far, if any.
func HostAddr(current netip.Addr, peers []netip.Addr) (netip.Addr, error) {
	all, err := net.Interfaces()
	if err != nil {
		return netip.Addr{}, fmt.Errorf("membership: list network interfaces: %w", err)
	}
	// Skip interfaces that are down, since they may still have an address. Put running
	// interfaces first, but keep the others: one that was just set up may not be running yet.
	all = slices.DeleteFunc(all, func(i net.Interface) bool { return i.Flags&net.FlagUp == 0 })
	slices.SortStableFunc(all, func(a, b net.Interface) int {
		return cmp.Compare(b.Flags&net.FlagRunning, a.Flags&net.FlagRunning)
	})
	var local []netip.Addr
	for _, i := range all {
		addrs, err := i.Addrs()
		if err != nil {
			continue // the interface is gone
		}
		for _, a := range addrs {
			if n, ok := a.(*net.IPNet); ok {
				if ip, ok := netip.AddrFromSlice(n.IP); ok {
					local = append(local, ip.Unmap())
				}
			}
		}
	}
	if addr, ok := chooseAddr(current, local, peers, sourceFor); ok {
		return addr, nil
	}
	return netip.Addr{}, errors.New("membership: this host has no address to advertise: set --advertise")
}

// sourceFor returns the address from which this host would send to a peer. It sends nothing.
func sourceFor(peer netip.Addr) netip.Addr {
	c, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(peer, 9)))
	if err != nil {
		return netip.Addr{} // no route
	}
	defer c.Close() // nothing was written
	return c.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap()
}

// chooseAddr prefers the addresses from which this host would send to peers. The first address
// may not be reachable: in virtual networks, all hosts often have the same one, for their access
// to the outside. If several addresses are suitable, chooseAddr keeps the current one, or else
// takes the first IPv4 address. It returns a loopback address only if the host has no network.
func chooseAddr(current netip.Addr, local, peers []netip.Addr, source func(netip.Addr) netip.Addr) (netip.Addr, bool) {
	local = slices.DeleteFunc(slices.Clone(local), func(a netip.Addr) bool { return a.IsLinkLocalUnicast() || a.IsMulticast() })
	if outside := slices.DeleteFunc(slices.Clone(local), netip.Addr.IsLoopback); len(outside) > 0 {
		local = outside
	}
	var used []netip.Addr
	for _, p := range peers {
		if a := source(p); slices.Contains(local, a) {
			used = append(used, a)
		}
	}
	if slices.Contains(used, current) {
		return current, true
	}
	if len(used) > 0 {
		local = used
	}
	if i := slices.IndexFunc(local, netip.Addr.Is4); i >= 0 {
		return local[i], true
	}
	if len(local) > 0 {
		return local[0], true
	}
	return netip.Addr{}, false
}
