package faults

import (
	"context"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"
)

// App is the name in Plan.Links for the clients of the node's API. They inject no faults themselves,
// so the node applies this link's faults in both directions. Deaf cuts the inbound one.
const App = "app"

const (
	// SpareHeader marks the requests of the web console and of the lab. Their connections have no faults.
	SpareHeader = "X-Exonode-Console"
	// ProbeHeader marks the requests with which the lab measures link App. They have its faults, but are no hits.
	ProbeHeader = "X-Exonode-Probe"
)

// Clients returns a listener for the API, and a wrapper for its handler. Together they subject the
// application's connections to the faults of link App. Only a request shows whose connection it is,
// so opening one succeeds, unless Plan.HangConnects is set.
func (s *Set) Clients(l *net.TCPListener) (net.Listener, func(http.Handler) http.Handler) {
	clients := &clients{TCPListener: l, set: s}
	clients.ctx, clients.cancel = context.WithCancel(context.Background())
	go clients.watchBacklog() // ends with the listener
	return clients, clients.handler
}

type clients struct {
	*net.TCPListener
	set *Set
	// ctx ends when the listener is closed.
	ctx    context.Context
	cancel context.CancelFunc
	// open maps the remote address of each open connection to its *clientConn.
	open sync.Map
}

func (l *clients) Accept() (net.Conn, error) {
	socket, err := l.AcceptTCP()
	if err != nil {
		return nil, err
	}
	if !l.awaitHanging(false) {
		_ = socket.Close() // it was never used
		return nil, net.ErrClosed
	}
	c := &clientConn{conn: l.set.newConn(socket, ""), socket: socket, named: make(chan struct{}), arrived: make(chan struct{})}
	addr := socket.RemoteAddr().String()
	l.open.Store(addr, c)
	go func() { // ends with the socket
		c.receive(socket)
		if c.isProbe() {
			c.reset() // or a long cut would collect them
		}
	}()
	go func() { // likewise
		c.watch()
		l.open.CompareAndDelete(addr, c)
	}()
	return c, nil
}

func (l *clients) Close() error {
	l.cancel()
	return l.TCPListener.Close()
}

func (l *clients) handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c, open := l.open.Load(r.RemoteAddr)
		if !open || !c.(*clientConn).admit(r) {
			panic(http.ErrAbortHandler) // the connection is gone
		}
		next.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), connKey{}, c)))
	})
}

// spared reports whether a request shows that its connection is the console's or the lab's. A browser can't add a header
// when it asks for permission to send that header.
func spared(r *http.Request) bool {
	return r.Header.Get(SpareHeader) != "" ||
		strings.Contains(strings.ToLower(r.Header.Get("Access-Control-Request-Headers")), strings.ToLower(SpareHeader))
}

// loadsConsole reports whether a request is for the console's files. It says nothing about its connection: a browser
// can't add a header then, but an application may ask for / too.
func loadsConsole(r *http.Request) bool {
	path := r.URL.Path
	return r.Method == http.MethodGet && (path == "/" || path == "/ui" || strings.HasPrefix(path, "/ui/"))
}

// clientConn is a connection to the API. Its peer is App from its first request on that isn't for the
// console's files, until a request is spared.
type clientConn struct {
	*conn
	socket *net.TCPConn
	// named is closed by the first request, and arrived once that request has crossed the link.
	named, arrived chan struct{}
	first          sync.Once
}

// admit notes whose request it is, and waits until it has arrived. It returns false if it never does.
func (c *clientConn) admit(r *http.Request) bool {
	if loadsConsole(r) {
		return true
	}
	c.first.Do(func() {
		if !spared(r) {
			early := c.becomeApp(r.Header.Get(ProbeHeader) == "")
			go c.cross(early) // ends with the connection
		} else {
			close(c.arrived)
		}
		close(c.named)
	})
	if spared(r) {
		c.mu.Lock()
		c.peer = ""
		c.hits = false
		c.mu.Unlock()
	}
	if reset, _ := c.resetIfPlanned(); reset {
		return false
	}
	select {
	case <-c.arrived:
		return true
	case <-c.out.stop:
		return false
	}
}

// becomeApp gives the connection the faults of link App, and returns the number of bytes that have missed them.
func (c *clientConn) becomeApp(hits bool) (early int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.peer = App
	c.hits = hits
	return c.unnamed
}

// cross closes arrived once the connection, and some bytes that the node has already read, would have crossed the link.
func (c *clientConn) cross(size int) {
	in := c.in.path
	in.done = c.out.stop // a client that gives up doesn't take its request back
	if !in.handshake() {
		return
	}
	if _, ok := in.travel(time.Now(), rand.Float64()); !ok {
		return
	}
	for size > 0 {
		l, _ := in.faults()
		n := min(size, l.packetSize())
		size -= n
		if !in.transmit(n, size > 0) {
			return
		}
	}
	close(c.arrived)
}

func (c *clientConn) isProbe() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.peer == App && !c.hits
}

// watch resets the connection when a plan says so. It returns when the socket is closed.
func (c *clientConn) watch() {
	select {
	case <-c.named:
	case <-c.out.stop:
		return
	}
	for {
		_, changed := c.resetIfPlanned()
		select {
		case <-changed:
		case <-c.out.stop:
			return
		}
	}
}

// resetIfPlanned resets the connection if the current plan says so. An application that keeps its
// connections would never meet Plan.HangConnects, so that resets them too.
func (c *clientConn) resetIfPlanned() (reset bool, changed <-chan struct{}) {
	plan, changed := c.set.now()
	reset = c.name() == App && (plan.Links[App].Reset || plan.HangConnects)
	if reset {
		c.hit(HitReset)
		c.reset()
	}
	return reset, changed
}

// reset ends the connection with a TCP reset, and discards queued data.
func (c *clientConn) reset() {
	_ = c.socket.SetLinger(0) // it fails if the socket is closed already
	c.fail(net.ErrClosed)
}
