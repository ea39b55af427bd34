// Package conns keeps the connections that a process accepts within its limit on open files. The
// API, the peer listener and gossip each accept through their own Pool, so that none of them takes
// the files that the others or the node itself need.
package conns

import (
	"errors"
	"net"
	"sync"
	"time"
)

// writeChunk is the number of bytes that one write deadline covers.
const writeChunk = 64 << 10

// Pool holds a limited number of connections. If it is full, a new connection waits until another
// one has been idle for the pool's patience, and then evicts it. Safe for concurrent use.
type Pool struct {
	limit        int
	patience     time.Duration
	writeTimeout time.Duration
	onFull       func()

	mu         sync.Mutex // guards the fields below, and those of connections
	lastOnFull time.Time  // when onFull was last called
	open       map[*Conn]struct{}
	closed     bool
	changed    chan struct{} // closed and replaced when a slot or an idle connection may be available
}

// NewPool returns a pool of at most limit connections. patience must be long enough for an honest
// client to send something. onFull is called at most once per minute while the pool is full, and
// must not block.
func NewPool(limit int, patience time.Duration, onFull func()) *Pool {
	return &Pool{limit: max(limit, 1), patience: patience, onFull: onFull, open: make(map[*Conn]struct{}), changed: make(chan struct{})}
}

// LimitWrites makes every write of up to 64 KiB fail if it takes longer than d. Call it before the
// first connection is added.
func (p *Pool) LimitWrites(d time.Duration) { p.writeTimeout = d }

// Conn is a connection that occupies a slot in a pool until it is closed.
type Conn struct {
	net.Conn
	pool *Pool

	used bool // it served a request
	// evictAt is the time from which the pool may evict this connection. Zero means never.
	evictAt time.Time
}

// Add adds a connection to the pool, and waits for a slot if necessary. Once the pool is closed, it
// closes the connection and returns nil.
func (p *Pool) Add(c net.Conn) *Conn {
	for {
		held, wait, changed := p.tryAdd(c)
		if held != nil {
			return held
		}
		if changed == nil {
			_ = c.Close()
			return nil
		}
		timer := time.NewTimer(wait)
		select {
		case <-timer.C:
		case <-changed:
		}
		timer.Stop()
	}
}

// tryAdd adds a connection if a slot is free, or if it can evict another connection. Otherwise it
// returns the maximum time to wait, and a channel that is closed when something changes. The
// channel is nil if the pool is closed.
func (p *Pool) tryAdd(c net.Conn) (held *Conn, wait time.Duration, changed <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil, 0, nil
	}
	now := time.Now()
	if len(p.open) >= p.limit {
		if now.Sub(p.lastOnFull) >= time.Minute {
			p.lastOnFull = now
			p.onFull()
		}
		victim := p.nextVictim()
		if victim == nil {
			return nil, time.Minute, p.changed
		}
		if left := victim.evictAt.Sub(now); left > 0 {
			return nil, left, p.changed
		}
		delete(p.open, victim)
		_ = victim.Conn.Close() // its user gets an error from the next read
	}
	held = &Conn{Conn: c, pool: p, evictAt: now.Add(p.patience)}
	p.open[held] = struct{}{}
	return held, 0, nil
}

// nextVictim returns the connection to evict first, or nil if all are busy. It prefers connections
// that never carried a request, then those that have been idle for longest. The caller holds mu.
func (p *Pool) nextVictim() *Conn {
	var first *Conn
	for c := range p.open {
		switch {
		case c.evictAt.IsZero():
		case first == nil, first.used && !c.used, first.used == c.used && c.evictAt.Before(first.evictAt):
			first = c
		}
	}
	return first
}

func (p *Pool) notify() {
	close(p.changed)
	p.changed = make(chan struct{})
}

// Close makes Add fail. It doesn't close the connections in the pool.
func (p *Pool) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	p.notify()
}

// Busy sets whether a connection is in use. A busy connection is never evicted.
func (c *Conn) Busy(busy bool) {
	if busy {
		c.evictAfter(0)
	} else {
		c.evictAfter(c.pool.patience)
	}
}

// Await marks a connection whose request waits for data from the client. The connection may be
// evicted if nothing arrives within limit. Busy(true) ends that.
func (c *Conn) Await(limit time.Duration) { c.evictAfter(limit) }

// evictAfter lets the pool evict the connection after a delay. 0 means never.
func (c *Conn) evictAfter(after time.Duration) {
	c.pool.mu.Lock()
	defer c.pool.mu.Unlock()
	c.used = true
	c.evictAt = (time.Time{})
	if after == 0 {
		return
	}
	c.evictAt = time.Now().Add(after)
	if len(c.pool.open) >= c.pool.limit {
		c.pool.notify()
	}
}

// Close closes the connection and frees its slot.
func (c *Conn) Close() error {
	c.pool.mu.Lock()
	if _, open := c.pool.open[c]; open {
		delete(c.pool.open, c)
		c.pool.notify()
	}
	c.pool.mu.Unlock()
	return c.Conn.Close()
}

// CloseWrite closes the sending direction, as net/http does before it closes a connection.
func (c *Conn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}

// Write implements net.Conn.
func (c *Conn) Write(b []byte) (n int, err error) {
	if c.pool.writeTimeout == 0 {
		return c.Conn.Write(b)
	}
	for {
		_ = c.SetWriteDeadline(time.Now().Add(c.pool.writeTimeout)) // the write reports a closed connection
		m, err := c.Conn.Write(b[n:min(n+writeChunk, len(b))])
		n += m
		if err != nil || n == len(b) {
			return n, err
		}
	}
}

// Listener accepts connections into a pool.
type Listener struct {
	net.Listener
	pool *Pool
}

// Listen returns a listener that adds its connections to the pool. They are all *Conn. Closing the
// listener closes the pool.
func (p *Pool) Listen(l net.Listener) *Listener { return &Listener{l, p} }

// Accept implements net.Listener.
func (l *Listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	if held := l.pool.Add(c); held != nil {
		return held, nil
	}
	return nil, net.ErrClosed
}

// Close implements net.Listener.
func (l *Listener) Close() error {
	l.pool.Close()
	return l.Listener.Close()
}

// Shares contains the number of open files that each part of a node may have.
type Shares struct {
	// Tables is for the ledger's tables.
	Tables int
	// Clients, Peers and Gossip limit the connections that each listener accepts.
	Clients, Peers, Gossip int
}

// Share divides a limit on open files. Half of it remains for the node's own files, including the
// ledger's tables, and for the connections that it opens itself.
func Share(limit int) Shares {
	return Shares{
		Tables:  min(limit/4, 1000),
		Clients: min(limit*11/32, 8192),
		Peers:   min(limit/8, 1024),
		Gossip:  min(limit/32, 128),
	}
}

// Unlimited is a limit so high that a higher one wouldn't increase any share.
const Unlimited = 1 << 20

// EnoughFiles is the limit below which a node can't serve many clients.
const EnoughFiles = 1024
