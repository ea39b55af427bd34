package outbound

import (
	"context"
	"net"
	"net/http"
	"sync"
)

// pool is an http.Transport that knows its connections and its running requests. Once it is retired, it gets no further
// requests, and the end of the last one closes all connections.
type pool struct {
	http *http.Transport
	dial DialFunc

	mu      sync.Mutex         // guards the fields below
	conns   map[*conn]struct{} // nil once the pool is closed
	running int
	retired bool
}

func newPool(settings *http.Transport) *pool {
	p := &pool{http: settings, dial: settings.DialContext, conns: make(map[*conn]struct{})}
	settings.DialContext = p.open
	return p
}

func (p *pool) open(ctx context.Context, network, address string) (net.Conn, error) {
	raw, err := p.dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.conns == nil { // the dial has outlived its request
		_ = raw.Close() // nothing was written
		return nil, net.ErrClosed
	}
	c := &conn{raw, p}
	p.conns[c] = struct{}{}
	return c, nil
}

func (p *pool) enter() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.running++
}

func (p *pool) leave() {
	p.mu.Lock()
	p.running--
	p.mu.Unlock()
	p.closeIfDone()
}

func (p *pool) retire() {
	p.mu.Lock()
	p.retired = true
	p.mu.Unlock()
	p.http.CloseIdleConnections() // a stream may keep the pool running for days
	p.closeIfDone()
}

func (p *pool) closeIfDone() {
	var conns map[*conn]struct{}
	p.mu.Lock()
	if p.retired && p.running == 0 {
		conns = p.conns
		p.conns = nil
	}
	p.mu.Unlock()
	for c := range conns {
		_ = c.Conn.Close() // no request uses it
	}
}

// conn removes itself from its pool when it is closed.
type conn struct {
	net.Conn
	pool *pool
}

// Close implements net.Conn.
func (c *conn) Close() error {
	c.pool.mu.Lock()
	delete(c.pool.conns, c)
	c.pool.mu.Unlock()
	return c.Conn.Close()
}
