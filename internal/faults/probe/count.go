package probe

import (
	"net"
	"sync/atomic"
)

// Connection is one end of a connection between two nodes. The other end has the same addresses, swapped.
type Connection struct {
	Local  string `json:"local"`
	Remote string `json:"remote"`
	// Written includes a write that is in progress, so the other end can't have read more.
	Written int64 `json:"written"`
	Read    int64 `json:"read"`
}

// Count returns a connection whose bytes appear in the readings until it is closed.
func (m *Meter) Count(c net.Conn) net.Conn {
	wrapped := &counted{Conn: c, meter: m}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.open[wrapped] = struct{}{}
	return wrapped
}

func (m *Meter) connections() (list []Connection) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for c := range m.open {
		list = append(list, Connection{Local: c.LocalAddr().String(), Remote: c.RemoteAddr().String(), Written: c.written.Load(), Read: c.read.Load()})
	}
	return list
}

type counted struct {
	net.Conn
	meter         *Meter
	written, read atomic.Int64
}

func (c *counted) Write(p []byte) (int, error) {
	c.written.Add(int64(len(p)))
	return c.Conn.Write(p)
}

func (c *counted) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.read.Add(int64(n))
	return n, err
}

func (c *counted) Close() error {
	c.meter.mu.Lock()
	delete(c.meter.open, c)
	c.meter.mu.Unlock()
	return c.Conn.Close()
}
