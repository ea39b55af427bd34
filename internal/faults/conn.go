package faults

import (
	"cmp"
	"errors"
	"io"
	"net"
	"sync"
	"time"
)

// conn is a connection over a link that may have faults. Each direction is a flow. A goroutine copies
// what arrives into the inbound flow, which ends in a pipe, so that Read has a connection's deadlines.
type conn struct {
	net.Conn // the socket
	set      *Set
	in, out  *flow
	pipe     net.Conn

	mu sync.Mutex // guards the fields below
	// peer is the name of the other end. It is "" while that is unknown, and for the lab's own clients.
	peer string
	// hits is set if the connection is the application's, so that a fault which meets it has had an effect.
	hits bool
	// unnamed counts the bytes that arrived while peer was "".
	unnamed int
	// ended is why the socket yields no more data. A fault may keep that news from the reader for a while.
	ended  error
	closed bool
}

// newConn wraps a socket. The caller must start receive.
func (s *Set) newConn(socket net.Conn, peer string) *conn {
	c := &conn{Conn: socket, set: s, peer: peer}
	pathOf := func(inbound bool) path {
		return path{set: s, onHit: c.hit, direction: func() direction { return direction{c.name(), inbound} }}
	}
	var feed net.Conn
	c.pipe, feed = net.Pipe()
	c.in = newFlow(pathOf(true), feed)
	c.out = newFlow(pathOf(false), socket)
	return c
}

func (c *conn) name() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.peer
}

func (c *conn) hit(h Hit) {
	c.mu.Lock()
	counts := c.hits
	c.mu.Unlock()
	if counts {
		c.set.hit(h)
	}
}

// receive passes on what the socket yields, until either end closes it.
func (c *conn) receive(socket io.Reader) {
	buffer := make([]byte, 32<<10)
	for {
		n, err := socket.Read(buffer)
		c.mu.Lock()
		if c.peer == "" {
			c.unnamed += n
		}
		c.mu.Unlock()
		if n > 0 && c.check() == nil {
			_, _ = c.in.Write(buffer[:n]) // it only fails after Close, which discards the data
		}
		if err != nil {
			c.end(err)
			c.in.Close()
			return
		}
	}
}

// end notes why no more data will arrive. The first reason stays.
func (c *conn) end(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ended = cmp.Or(c.ended, err)
}

// gone reports whether the other end has closed the connection, even if the node doesn't know yet.
func (c *conn) gone() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ended != nil
}

// check fails the connection if it can't be given its faults.
func (c *conn) check() error {
	plan, _ := c.set.now()
	err := plan.check(c.name())
	if err != nil {
		c.fail(err)
	}
	return err
}

// fail ends the connection at once, and discards its queues. Reads and writes return err.
func (c *conn) fail(err error) {
	c.end(err)
	c.out.abort(err)
	c.in.abort(err)
}

// Read implements net.Conn.
func (c *conn) Read(p []byte) (int, error) {
	n, err := c.pipe.Read(p)
	switch {
	case errors.Is(err, io.ErrClosedPipe):
		return n, net.ErrClosed
	case errors.Is(err, io.EOF):
		c.mu.Lock()
		defer c.mu.Unlock()
		return n, cmp.Or(c.ended, net.ErrClosed)
	}
	return n, err
}

// Write implements net.Conn.
func (c *conn) Write(p []byte) (int, error) {
	if err := c.check(); err != nil {
		return 0, err
	}
	return c.out.Write(p)
}

// Close implements net.Conn. The other end still gets the queued data, and learns of the end only
// once the link allows that.
func (c *conn) Close() error {
	c.mu.Lock()
	again := c.closed
	c.closed = true
	c.mu.Unlock()
	if again {
		return net.ErrClosed
	}
	_ = c.pipe.Close() // it never fails
	c.in.abort(net.ErrClosed)
	c.out.Close()
	return nil
}

// SetDeadline implements net.Conn.
func (c *conn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

// SetReadDeadline implements net.Conn.
func (c *conn) SetReadDeadline(t time.Time) error {
	_ = c.pipe.SetReadDeadline(t) // a pipe refuses once either end is closed; Read then says why
	return nil
}

// SetWriteDeadline implements net.Conn.
func (c *conn) SetWriteDeadline(t time.Time) error {
	c.out.setDeadline(t)
	return nil
}
