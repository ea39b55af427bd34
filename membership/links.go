package membership

import (
	"context"
	"net"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"
)

// Links injects faults into the gossip that this node sends. Its methods must be safe
// for concurrent use.
type Links interface {
	// Packet calls send once a packet has crossed the link to an address, unless it is lost. It must not block.
	Packet(addr string, size int, send func())
	// Accepted returns a connection from another node with the faults of their link.
	Accepted(net.Conn) net.Conn
	// Dial returns dial with the faults of the links to the addresses that it connects to.
	Dial(dial func(ctx context.Context, addr string) (net.Conn, error)) func(ctx context.Context, addr string) (net.Conn, error)
}

// faultyTransport is gossip's transport with injected faults.
type faultyTransport struct {
	*sockets
	links Links
	dial  func(ctx context.Context, addr string) (net.Conn, error)
}

func newFaultyTransport(s *sockets, links Links) *faultyTransport {
	return &faultyTransport{sockets: s, links: links, dial: links.Dial(func(ctx context.Context, addr string) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, "tcp", addr)
	})}
}

// WriteTo implements memberlist.Transport.
func (t *faultyTransport) WriteTo(b []byte, addr string) (time.Time, error) {
	packet := slices.Clone(b)
	t.links.Packet(addr, len(b), func() { _, _ = t.sockets.WriteTo(packet, addr) }) // ignore errors: packets may be lost
	return time.Now(), nil
}

// WriteToAddress implements memberlist.NodeAwareTransport.
func (t *faultyTransport) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	return t.WriteTo(b, a.Addr)
}

// DialTimeout implements memberlist.Transport.
func (t *faultyTransport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return t.dial(ctx, addr)
}

// DialAddressTimeout implements memberlist.NodeAwareTransport.
func (t *faultyTransport) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	return t.DialTimeout(a.Addr, timeout)
}

var _ memberlist.NodeAwareTransport = (*faultyTransport)(nil)
