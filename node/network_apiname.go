package node

import (
	"cmp"
	"context"
	"crypto/x509"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
)

// apiName is a name that a node announces to clients in place of its address, which its certificate lacks.
type apiName struct{ address, name string }

const (
	// maxLookups limits the names of a certificate that a node resolves.
	maxLookups = 32
	// maxAPIName leaves room for the rest of what a node announces by gossip.
	maxAPIName = 128
)

// nameAPI chooses what clients must dial to accept this node's certificate, given the host that peers use. It looks
// for a name only if resolve is set.
func (n *network) nameAPI(ctx context.Context, peerHost string, resolve bool) {
	address := n.apiHostAt(peerHost)
	if issuer := n.cfg.API.Issuer; issuer != nil {
		issuer.Add(address)
		issuer.Add(n.own.reachedAt().String()) // behind NAT, no connection shows that address
	}
	c := certificate(n.cfg.API.TLS)
	chosen := n.own.apiName.Load()
	switch {
	case c == nil, c.Leaf == nil, c.Leaf.VerifyHostname(address) == nil:
		n.own.apiName.Store(nil)
	case chosen != nil && chosen.address == address && c.Leaf.VerifyHostname(chosen.name) == nil:
	case resolve:
		ctx, cancel := context.WithTimeout(ctx, askFor)
		defer cancel()
		hostname, _ := os.Hostname() // or else only the resolver decides
		lookup := func(name string) []netip.Addr {
			found, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", name) // the name may be known only to clients
			return found
		}
		n.own.apiName.Store(&apiName{address, ownName(c.Leaf, address, hostname, lookup)})
	}
}

// ownName returns the name in a certificate that stands for this node alone, or "". Nodes may share a certificate.
// lookup must be safe for concurrent use.
func ownName(c *x509.Certificate, address, hostname string, lookup func(string) []netip.Addr) string {
	if net.ParseIP(address).IsLoopback() && c.VerifyHostname("localhost") == nil {
		return "localhost"
	}
	hostname, _, _ = strings.Cut(strings.ToLower(hostname), ".")
	var names []string
	for _, name := range c.DNSNames[:min(len(c.DNSNames), maxLookups)] {
		name = strings.Replace(name, "*", hostname, 1)
		if name != "localhost" && len(name) <= maxAPIName {
			names = append(names, name)
		}
	}
	// A long name works in more places than its short forms.
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(len(b), len(a)) })

	var own []netip.Addr
	found := make([][]netip.Addr, len(names))
	var lookups sync.WaitGroup
	lookups.Go(func() { own = lookup(address) })
	for i, name := range names {
		lookups.Go(func() { found[i] = lookup(name) })
	}
	lookups.Wait()
	if i := slices.IndexFunc(found, func(addrs []netip.Addr) bool { return standsFor(addrs, own) }); i >= 0 {
		return names[i]
	}
	// A host may resolve its own name to loopback, or not know the address that clients use.
	for _, name := range names {
		if first, _, _ := strings.Cut(name, "."); strings.EqualFold(first, hostname) && slices.Contains(c.DNSNames, name) {
			return name
		}
	}
	return ""
}

// standsFor reports whether a name's addresses have one of a node's own, and no other of the same family.
func standsFor(named, own []netip.Addr) bool {
	for _, mine := range own {
		mine = mine.Unmap()
		same := func(a netip.Addr) bool { return a.Unmap() == mine }
		other := func(a netip.Addr) bool { return a.Unmap().Is4() == mine.Is4() && !same(a) }
		if slices.ContainsFunc(named, same) && !slices.ContainsFunc(named, other) {
			return true
		}
	}
	return false
}
