package server

import (
	"bufio"
	"errors"
	"net"
	"net/http"
	"runtime"
	"sync/atomic"

	"github.com/exonode/exonode/internal/network/conns"
)

// net/http's HTTP/2 server makes system calls for single frames, and starts a goroutine for each request. For
// small requests, that costs more than the node's work. This file reduces those costs, and changes no behaviour.

// batchingListener accepts connections as *batchingConn.
type batchingListener struct{ net.Listener }

// Accept implements net.Listener.
func (l batchingListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &batchingConn{Conn: c}, nil
}

// batchingConn reads and writes many HTTP/2 frames per system call. It doesn't affect HTTP/1.1.
type batchingConn struct {
	net.Conn
	// requests counts the HTTP/2 requests in progress.
	requests atomic.Int32
	// in is set by the first HTTP/2 request without TLS, which has its own buffer.
	in atomic.Pointer[bufio.Reader]
}

// Read implements net.Conn. Only one goroutine reads.
func (c *batchingConn) Read(b []byte) (int, error) {
	if in := c.in.Load(); in != nil {
		return in.Read(b)
	}
	return c.Conn.Read(b)
}

// Write implements net.Conn. It lets other requests run first: their frames queue up, and share the next write.
func (c *batchingConn) Write(b []byte) (int, error) {
	if c.requests.Load() > 1 {
		runtime.Gosched()
	}
	return c.Conn.Write(b)
}

// CloseWrite closes the sending direction, as net/http does before it closes a connection.
func (c *batchingConn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}

// batched tells a batchingConn about its HTTP/2 requests.
func batched(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if place, _ := r.Context().Value(connKey{}).(*conns.Conn); place != nil && r.ProtoMajor == 2 {
			c := place.Conn.(*batchingConn)
			if r.TLS == nil && c.in.Load() == nil {
				c.in.CompareAndSwap(nil, bufio.NewReaderSize(c.Conn, 16<<10))
			}
			c.requests.Add(1)
			defer c.requests.Add(-1)
			growStack(0)
		}
		next.ServeHTTP(w, r)
	})
}

// growStack grows a new goroutine's stack in one step, while it has few frames to move. An RPC would otherwise
// grow it several times.
//
//go:noinline
func growStack(i int) byte {
	var room [10 << 10]byte
	return room[i]
}
