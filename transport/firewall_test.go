package transport_test

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/exonode/exonode/transport"
)

// firewall lies below TLS on the connections that some nodes open. It drops or slows them without telling either end.
type firewall struct {
	// rate is the bandwidth of each connection in bytes per second. Zero means no limit.
	rate atomic.Int64

	mu    sync.Mutex
	conns []*filtered
}

// direction says which bytes of a connection are lost.
type direction struct{ out, in bool }

var directions = map[string]direction{"out": {out: true}, "in": {in: true}, "both": {out: true, in: true}}

func (f *firewall) install(c *transport.Config) {
	dial := c.Dial
	c.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := dial(ctx, addr)
		if err != nil {
			return nil, err
		}
		f.mu.Lock()
		defer f.mu.Unlock()
		added := &filtered{Conn: conn, wall: f, closed: make(chan struct{})}
		f.conns = append(f.conns, added)
		return added, nil
	}
}

// made returns all connections so far, oldest first.
func (f *firewall) made() []*filtered {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.conns
}

// open returns the connections that their dialers haven't closed.
func (f *firewall) open() (conns []*filtered) {
	for _, c := range f.made() {
		select {
		case <-c.closed:
		default:
			conns = append(conns, c)
		}
	}
	return conns
}

// usedBy waits for some time, and returns the connections on which a host has written meanwhile.
func (f *firewall) usedBy(host string, d time.Duration) (conns []*filtered) {
	for _, c := range f.open() {
		c.written.Store(false)
	}
	time.Sleep(d) // in the bubble
	for _, c := range f.open() {
		if c.written.Load() && c.LocalAddr().String() == host {
			conns = append(conns, c)
		}
	}
	return conns
}

func drop(d direction, conns ...*filtered) {
	for _, c := range conns {
		c.dropsOut.Store(d.out)
		c.dropsIn.Store(d.in)
	}
}

type filtered struct {
	net.Conn
	wall              *firewall
	dropsOut, dropsIn atomic.Bool
	written           atomic.Bool
	// stalled, if not nil, holds back all bytes until it is closed.
	stalled atomic.Pointer[chan struct{}]
	once    sync.Once
	closed  chan struct{}
}

const packetSize = 1024

// stall holds back all bytes for some time.
func (c *filtered) stall(d time.Duration) {
	over := make(chan struct{})
	c.stalled.Store(&over)
	time.AfterFunc(d, func() { close(over) })
}

// pass waits for as long as n bytes take.
func (c *filtered) pass(n int) {
	if over := c.stalled.Load(); over != nil {
		select {
		case <-*over:
		case <-c.closed:
		}
	}
	if rate := c.wall.rate.Load(); rate > 0 {
		select {
		case <-time.After(time.Duration(n) * time.Second / time.Duration(rate)):
		case <-c.closed:
		}
	}
}

func (c *filtered) Read(p []byte) (int, error) {
	for {
		n, err := c.Conn.Read(p[:min(len(p), packetSize)])
		if err != nil {
			return n, err
		}
		c.pass(n)
		if !c.dropsIn.Load() {
			return n, nil
		}
	}
}

func (c *filtered) Write(p []byte) (int, error) {
	c.written.Store(true)
	for sent := 0; sent < len(p); sent += packetSize {
		packet := p[sent:min(sent+packetSize, len(p))]
		c.pass(len(packet))
		if c.dropsOut.Load() {
			continue
		}
		if _, err := c.Conn.Write(packet); err != nil {
			return sent, err
		}
	}
	return len(p), nil
}

// Close leaves the other end of a dropped connection open.
func (c *filtered) Close() error {
	c.once.Do(func() { close(c.closed) })
	if c.dropsOut.Load() {
		return c.SetDeadline(time.Now())
	}
	return c.Conn.Close()
}
