package discovery

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/exonode/exonode/internal/timing/backoff"
)

// linksEvery is the interval at which a node checks its interfaces.
const linksEvery = 2 * time.Second

var errNoInterface = errors.New("no network interface supports multicast")

// link is an interface with its addresses.
type link struct {
	net.Interface
	addrs []netip.Addr
}

func (l link) has(v4 bool) bool {
	return slices.ContainsFunc(l.addrs, func(a netip.Addr) bool { return a.Is4() == v4 })
}

// sentFrom reports whether this host uses a source address on the link. On loopback, the kernel borrows the
// address of any interface, even of one that is down.
func (l link) sentFrom(source netip.Addr) bool {
	if l.Flags&net.FlagLoopback != 0 {
		return true
	}
	return (source.Zone() == "" || source.Zone() == l.Name) && slices.Contains(l.addrs, source.WithZone(""))
}

func (l link) equal(other link) bool {
	return l.Index == other.Index && l.Name == other.Name && l.Flags == other.Flags && slices.Equal(l.addrs, other.addrs)
}

// interfaces returns the interfaces that can multicast. Loopback is among them only if there is no
// other, as on a laptop without a network.
func interfaces() ([]link, error) {
	all, err := net.Interfaces()
	if err != nil {
		return nil, fmt.Errorf("list network interfaces: %w", err)
	}
	var links, loopback []link
	deaf := false // there is a network, but without multicast
	for _, i := range all {
		addrs, err := i.Addrs()
		if err != nil || i.Flags&net.FlagUp == 0 {
			continue
		}
		l := link{Interface: i}
		for _, a := range addrs {
			if n, ok := a.(*net.IPNet); ok {
				if ip, ok := netip.AddrFromSlice(n.IP); ok {
					l.addrs = append(l.addrs, ip.Unmap())
				}
			}
		}
		switch {
		case len(l.addrs) == 0:
		case i.Flags&net.FlagLoopback != 0:
			loopback = append(loopback, l)
		case i.Flags&net.FlagMulticast != 0:
			links = append(links, l)
		default:
			deaf = true
		}
	}
	if len(links) == 0 && !deaf {
		links = loopback
	}
	if len(links) == 0 {
		return nil, errNoInterface
	}
	return links, nil
}

// awaitChange returns when the interfaces differ from links, or ctx ends. If retry is set, it returns
// after serveAgain at the latest.
func awaitChange(ctx context.Context, links []link, retry bool) {
	for began := time.Now(); backoff.Sleep(ctx, linksEvery) == nil; {
		now, _ := interfaces() // an error leaves no links, and the caller reports it
		if !slices.EqualFunc(now, links, link.equal) || retry && time.Since(began) >= serveAgain {
			return
		}
	}
}
