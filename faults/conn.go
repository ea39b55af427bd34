package faults

import (
	"context"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/exonode/exonode/internal/helpers/backoff"
)

// maxHeld is the number of bytes that a connection buffers before its writer blocks, like a send
// buffer.
const maxHeld = 256 << 10

// Dial returns a dialler whose connections are subject to the faults of the link to the node at
// their address.
func (s *Set) Dial(dial func(ctx context.Context, addr string) (net.Conn, error)) func(ctx context.Context, addr string) (net.Conn, error) {
	return func(ctx context.Context, addr string) (net.Conn, error) {
		peer := s.cfg.Locate(addr)
		if err := s.pass(ctx, peer); err != nil {
			return nil, err
		}
		c, err := dial(ctx, addr)
		if err != nil {
			return nil, err
		}
		return s.Wrap(c, peer), nil
	}
}

// pass waits until a connection to a node can be opened.
func (s *Set) pass(ctx context.Context, peer string) error {
	for {
		l, changed := s.link(peer)
		if !l.Cut && !l.Deaf {
			return backoff.Sleep(ctx, l.delay()+l.late())
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Listen returns a listener whose connections are subject to the faults of the link to their peer.
// Use Name to say which node that is.
func (s *Set) Listen(l net.Listener) net.Listener { return listener{l, s} }

type listener struct {
	net.Listener
	set *Set
}

func (l listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.set.Wrap(c, ""), nil
}

// Name sets the node at the other end of a connection that a Set wraps.
func Name(c net.Conn, nodeID string) {
	if c, ok := c.(*conn); ok {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.peer = nodeID
	}
}

// Wrap returns a connection that is subject to the faults of the link to a node.
func (s *Set) Wrap(c net.Conn, nodeID string) net.Conn { return s.wrap(c, nodeID) }

func (s *Set) wrap(c net.Conn, nodeID string) *conn {
	return &conn{Conn: c, set: s, peer: nodeID, closed: make(chan struct{}), moved: make(chan struct{})}
}

// conn is a connection over a link that may have faults. While the link has faults, written data is
// buffered and passed on by a separate goroutine, which ends when the buffer is empty.
type conn struct {
	net.Conn
	set *Set

	mu   sync.Mutex // guards the fields below
	peer string     // node id; "" if unknown, which means no faults
	held []packet
	size int // of the buffered data
	// last is when the last packet will arrive.
	last     time.Time
	pumping  bool
	err      error // of the pump
	deadline time.Time
	// moved is closed and replaced when a buffered packet has left or the deadline has changed.
	moved chan struct{}

	once   sync.Once
	closed chan struct{}
}

// packet is the data of one write, or a part of it, with its time of arrival.
type packet struct {
	data []byte
	due  time.Time
}

// Write implements net.Conn.
func (c *conn) Write(p []byte) (int, error) {
	for {
		c.mu.Lock()
		l, _ := c.set.link(c.peer)
		switch {
		case c.isClosed():
			c.mu.Unlock()
			return 0, net.ErrClosed
		case c.err != nil:
			defer c.mu.Unlock()
			return 0, c.err
		case !c.pumping && !l.faulty():
			err := c.Conn.SetWriteDeadline(c.deadline)
			c.mu.Unlock()
			if err != nil {
				return 0, err
			}
			return c.Conn.Write(p)
		case c.size < maxHeld:
			for packet := range slices.Chunk(p, l.packetSize(len(p))) {
				c.hold(packet, &l)
			}
			c.mu.Unlock()
			return len(p), nil
		}
		moved := c.moved
		deadline := c.deadline
		c.mu.Unlock()
		if err := c.await(moved, deadline); err != nil {
			return 0, err
		}
	}
}

// hold buffers written data. The caller holds c.mu.
func (c *conn) hold(p []byte, l *Link) {
	due := time.Now().Add(l.delay() + l.late())
	if due.Before(c.last) {
		due = c.last // packets stay in order
	}
	if l.Rate > 0 {
		due = due.Add(time.Duration(int64(len(p)) * int64(time.Second) / l.Rate))
	}
	c.last = due
	c.held = append(c.held, packet{append([]byte(nil), p...), due})
	c.size += len(p)
	if !c.pumping {
		c.pumping = true
		go c.pump()
	}
}

// packetSize returns the size of the packets of a write. A link with a limited rate delivers a large write bit by bit,
// as a network does. Otherwise it would be silent for as long as the write takes.
func (l *Link) packetSize(write int) int {
	if l.Rate > 0 {
		return 1460
	}
	return max(write, 1)
}

// await waits until a buffered packet has left.
func (c *conn) await(moved <-chan struct{}, deadline time.Time) error {
	var over <-chan time.Time
	if !deadline.IsZero() {
		t := time.NewTimer(time.Until(deadline))
		defer t.Stop()
		over = t.C
	}
	select {
	case <-moved:
		return nil
	case <-c.closed:
		return net.ErrClosed
	case <-over:
		return os.ErrDeadlineExceeded
	}
}

// pump passes on buffered packets once their time has come and the link isn't cut.
func (c *conn) pump() {
	for {
		c.mu.Lock()
		if len(c.held) == 0 || c.err != nil {
			c.pumping = false
			c.mu.Unlock()
			return
		}
		next := c.held[0]
		peer := c.peer
		c.mu.Unlock()
		if !c.arrive(peer, next.due) {
			return // closed
		}
		err := c.Conn.SetWriteDeadline(time.Time{})
		if err == nil {
			_, err = c.Conn.Write(next.data)
		}
		c.mu.Lock()
		c.held = c.held[1:]
		c.size -= len(next.data)
		c.err = err
		c.signal()
		c.mu.Unlock()
	}
}

// arrive waits until a packet arrives. It returns false if the connection is closed first.
func (c *conn) arrive(peer string, due time.Time) bool {
	t := time.NewTimer(time.Until(due))
	defer t.Stop()
	select {
	case <-t.C:
	case <-c.closed:
		return false
	}
	for {
		l, changed := c.set.link(peer)
		if !l.Cut {
			return true
		}
		select {
		case <-changed:
		case <-c.closed:
			return false
		}
	}
}

func (c *conn) signal() {
	close(c.moved)
	c.moved = make(chan struct{})
}

func (c *conn) isClosed() bool {
	select {
	case <-c.closed:
		return true
	default:
		return false
	}
}

// Read implements net.Conn.
func (c *conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if err != nil && c.isClosed() {
		err = net.ErrClosed
	}
	return n, err
}

// Close implements net.Conn. If the link is cut, the other end only notices after the link is
// restored.
func (c *conn) Close() error {
	err := net.ErrClosed
	c.once.Do(func() {
		close(c.closed)
		c.mu.Lock()
		peer := c.peer
		c.mu.Unlock()
		if l, _ := c.set.link(peer); !l.Cut {
			err = c.Conn.Close()
			return
		}
		err = c.Conn.SetDeadline(time.Unix(1, 0)) // ends reads and writes
		go func() {                               // ends when the link is restored
			for {
				l, changed := c.set.link(peer)
				if !l.Cut {
					_ = c.Conn.Close() // no caller is left to report an error to
					return
				}
				<-changed
			}
		}()
	})
	return err
}

// SetDeadline implements net.Conn.
func (c *conn) SetDeadline(t time.Time) error {
	if err := c.SetReadDeadline(t); err != nil {
		return err
	}
	return c.SetWriteDeadline(t)
}

// SetWriteDeadline implements net.Conn. It only limits how long the caller waits, not the delivery
// of buffered data.
func (c *conn) SetWriteDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.deadline = t
	c.signal()
	if c.pumping {
		return nil
	}
	return c.Conn.SetWriteDeadline(t)
}
