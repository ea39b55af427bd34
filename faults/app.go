package faults

import (
	"context"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/exonode/exonode/internal/helpers/backoff"
)

// App is the name in Plan.Links for the clients of the node's API. They inject no faults themselves,
// so this link's Deaf, Rate and Reset also affect what they send.
const App = "app"

// SpareHeader marks the requests of the web console and of the lab. Their connections have no faults.
const SpareHeader = "X-Exonode-Console"

// Clients returns a listener for the API, and a wrapper for its handler. Together they subject the
// application's connections to the faults of link App. Only a request shows whose connection it is,
// so opening one always succeeds.
func (s *Set) Clients(l net.Listener) (net.Listener, func(http.Handler) http.Handler) {
	clients := &clients{Listener: l, set: s}
	return clients, clients.handler
}

type clients struct {
	net.Listener
	set *Set
	// open maps the remote address of each open connection to its *clientConn.
	open sync.Map
}

func (l *clients) Accept() (net.Conn, error) {
	raw, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &clientConn{conn: l.set.wrap(raw, "")}
	c.ctx, c.end = context.WithCancel(context.Background())
	addr := raw.RemoteAddr().String()
	l.open.Store(addr, c)
	go func() { // ends with the connection
		c.run()
		l.open.CompareAndDelete(addr, c)
	}()
	return c, nil
}

func (l *clients) handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if c, ok := l.open.Load(r.RemoteAddr); ok {
			if !c.(*clientConn).admit(r) {
				panic(http.ErrAbortHandler) // the connection is gone
			}
			r = r.WithContext(context.WithValue(r.Context(), connKey{}, c))
		}
		next.ServeHTTP(w, r)
	})
}

// spared reports whether a request comes from the console or the lab. A browser can't add a header
// when it loads the page, or asks for permission to send that header.
func spared(r *http.Request) bool {
	path := r.URL.Path
	return r.Header.Get(SpareHeader) != "" ||
		strings.Contains(strings.ToLower(r.Header.Get("Access-Control-Request-Headers")), strings.ToLower(SpareHeader)) ||
		r.Method == http.MethodGet && (path == "/" || path == "/ui" || strings.HasPrefix(path, "/ui/"))
}

// clientConn is a connection to the API. Its peer is App from its first request on, until a request
// is spared.
type clientConn struct {
	*conn
	spared atomic.Bool
	// ctx ends when the server closes the connection. Buffered data may still be on its way.
	ctx context.Context
	end context.CancelFunc
}

// admit notes whose request it is, and waits until it has arrived. It returns false if it never does.
func (c *clientConn) admit(r *http.Request) bool {
	if spared(r) {
		c.spared.Store(true)
	}
	peer := App
	if c.spared.Load() {
		peer = ""
	}
	Name(c.conn, peer)
	return c.receive(r.Context()) == nil
}

// current returns the faults of the connection, and a channel that is closed when they may have changed.
func (c *clientConn) current() (Link, <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.set.link(c.peer)
}

// receive waits until the client's data reaches the node.
func (c *clientConn) receive(ctx context.Context) error {
	for {
		l, changed := c.current()
		switch {
		case l.Reset:
			c.reset()
			return net.ErrClosed
		case !l.Deaf:
			return nil
		}
		select {
		case <-changed:
		case <-c.closed:
			return net.ErrClosed
		case <-ctx.Done():
			return net.ErrClosed
		}
	}
}

// Read implements net.Conn. Data that a fault holds back is returned even after the deadline.
func (c *clientConn) Read(p []byte) (int, error) {
	n, err := c.conn.Read(p)
	if n > 0 {
		if err := c.receive(c.ctx); err != nil {
			return 0, err
		}
		if l, _ := c.current(); l.Rate > 0 {
			_ = backoff.Sleep(c.ctx, time.Duration(int64(n)*int64(time.Second)/l.Rate)) // see below
		}
	}
	if c.ctx.Err() != nil {
		return 0, net.ErrClosed
	}
	return n, err
}

// Close implements net.Conn. Buffered data is still delivered, since a server may close the
// connection right after its response.
func (c *clientConn) Close() error {
	c.end()
	_ = c.SetDeadline(time.Unix(1, 0)) // ends reads and writes; it fails after a reset
	return nil
}

// run resets the connection when the plan says so. Otherwise it closes it after Close, once the
// buffer is empty.
func (c *clientConn) run() {
	for closing := c.ctx.Done(); ; {
		l, changed := c.current()
		c.mu.Lock()
		moved := c.moved
		empty := !c.pumping || len(c.held) == 0 || c.err != nil
		c.mu.Unlock()
		switch {
		case l.Reset:
			c.reset()
			return
		case closing != nil:
			moved = nil
		case empty:
			_ = c.conn.Close() // no caller is left to report an error to
			return
		}
		select {
		case <-changed:
		case <-moved:
		case <-closing:
			closing = nil
		case <-c.closed:
			return
		}
	}
}

// reset ends the connection with a TCP reset, and discards buffered data.
func (c *clientConn) reset() {
	if tcp, ok := c.Conn.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0) // it fails if the connection is closed already
	}
	_ = c.Conn.Close() // likewise
	_ = c.conn.Close()
}
