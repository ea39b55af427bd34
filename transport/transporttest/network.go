// Package transporttest is an in-memory network for tests and simulations of package transport. It
// has listeners, dialers and connections with deadlines. Each direction of a link can be cut or
// slowed, and connections can be reset. It uses no sockets and no clock of its own, so a whole
// cluster can run inside one testing/synctest bubble. Production code must not import it.
package transporttest

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"
)

// bufferSize is how many bytes a connection holds in each direction before
// writers wait, as a socket's buffers would.
const bufferSize = 256 << 10

// Network connects hosts, each of which has one address as its name. All methods are safe for concurrent use.
type Network struct {
	mu        sync.Mutex // guards all state of the network and its connections
	listeners map[string]*listener
	links     map[direction]*link
	conns     []*end // open, oldest first
}

// direction is one way between two hosts.
type direction struct{ from, to string }

// link is the state of one direction. It is created on first use, and never replaced.
type link struct {
	cut   bool
	delay time.Duration
	event event // fires on any change
}

// event wakes all its waiters, like a condition variable that works in a select. Network.mu guards it.
type event struct{ ch chan struct{} }

func (e *event) wait() <-chan struct{} {
	if e.ch == nil {
		e.ch = make(chan struct{})
	}
	return e.ch
}

func (e *event) fire() {
	if e.ch != nil {
		close(e.ch)
		e.ch = nil
	}
}

// New returns a network with no hosts and no cut links.
func New() *Network {
	return &Network{
		listeners: make(map[string]*listener),
		links:     make(map[direction]*link),
	}
}

// Cut blocks traffic in one direction without any error, like a pulled cable. Bytes are held back,
// including those in transit, and dials in either direction hang. Heal delivers the held bytes.
func (n *Network) Cut(from, to string) { n.set(from, to, func(l *link) { l.cut = true }) }

// Heal undoes Cut.
func (n *Network) Heal(from, to string) { n.set(from, to, func(l *link) { l.cut = false }) }

// Isolate cuts the links between host and each of the others, in both directions.
func (n *Network) Isolate(host string, others ...string) {
	for _, other := range others {
		n.Cut(host, other)
		n.Cut(other, host)
	}
}

// Join undoes Isolate.
func (n *Network) Join(host string, others ...string) {
	for _, other := range others {
		n.Heal(host, other)
		n.Heal(other, host)
	}
}

// Delay adds a latency of d to all later writes in one direction.
func (n *Network) Delay(from, to string, d time.Duration) {
	n.set(from, to, func(l *link) { l.delay = d })
}

// Reset breaks all connections of host at both ends, as if it had crashed.
func (n *Network) Reset(host string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, e := range slices.Clone(n.conns) {
		if e.local == host || e.remote == host {
			e.reset()
		}
	}
}

func (n *Network) set(from, to string, change func(*link)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.link(from, to)
	change(l)
	l.event.fire()
}

func (n *Network) link(from, to string) *link {
	d := direction{from, to}
	if n.links[d] == nil {
		n.links[d] = &link{}
	}
	return n.links[d]
}

// Listen makes host accept connections. It fails while another listener of the
// host is open.
func (n *Network) Listen(host string) (net.Listener, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.listeners[host] != nil {
		return nil, &net.OpError{Op: "listen", Net: "mem", Addr: addr(host), Err: syscall.EADDRINUSE}
	}
	l := &listener{n: n, host: host, backlog: make(chan *end, 128), done: make(chan struct{})}
	n.listeners[host] = l
	return l, nil
}

// Dialer returns a dial function for connections from host.
func (n *Network) Dialer(host string) func(ctx context.Context, address string) (net.Conn, error) {
	return func(ctx context.Context, address string) (net.Conn, error) {
		c, err := n.dial(ctx, host, address)
		if err != nil {
			return nil, &net.OpError{Op: "dial", Net: "mem", Source: addr(host), Addr: addr(address), Err: err}
		}
		return c, nil
	}
}

func (n *Network) dial(ctx context.Context, from, to string) (net.Conn, error) {
	for {
		n.mu.Lock()
		there := n.link(from, to)
		back := n.link(to, from)
		l := n.listeners[to]
		var changed <-chan struct{}
		switch {
		case there.cut:
			changed = there.event.wait()
		case back.cut:
			changed = back.event.wait()
		case l == nil:
			n.mu.Unlock()
			return nil, syscall.ECONNREFUSED
		default:
			near, far := n.pair(from, to)
			select {
			case l.backlog <- far:
				n.mu.Unlock()
				return near, nil
			default:
				near.reset()
				n.mu.Unlock()
				return nil, syscall.ECONNREFUSED
			}
		}
		n.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// pair makes the two ends of a connection. The caller holds mu.
func (n *Network) pair(from, to string) (near, far *end) {
	a := &stream{link: n.link(from, to)}
	b := &stream{link: n.link(to, from)}
	near = &end{n: n, local: from, remote: to, in: b, out: a}
	far = &end{n: n, local: to, remote: from, in: a, out: b}
	near.peer = far
	far.peer = near
	n.conns = append(n.conns, near, far)
	return near, far
}

// forget removes ends from the list of open ones. The caller holds mu.
func (n *Network) forget(ends ...*end) {
	n.conns = slices.DeleteFunc(n.conns, func(e *end) bool { return slices.Contains(ends, e) })
}

type addr string

func (addr) Network() string  { return "mem" }
func (a addr) String() string { return string(a) }

type listener struct {
	n       *Network
	host    string
	backlog chan *end
	done    chan struct{}
	once    sync.Once
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.backlog:
		return c, nil
	case <-l.done:
		return nil, &net.OpError{Op: "accept", Net: "mem", Addr: l.Addr(), Err: net.ErrClosed}
	}
}

func (l *listener) Addr() net.Addr { return addr(l.host) }

func (l *listener) Close() error {
	err := net.ErrClosed
	l.once.Do(func() {
		err = nil
		l.n.mu.Lock()
		defer l.n.mu.Unlock()
		close(l.done)
		delete(l.n.listeners, l.host)
		for { // reset the connections that were never accepted
			select {
			case c := <-l.backlog:
				c.reset()
			default:
				return
			}
		}
	})
	return err
}

var errReset = errors.New("connection reset by peer")
