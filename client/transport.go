package client

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/exonode/exonode/internal/network/outbound"
)

const (
	dialTimeout = 3 * time.Second
	// After pingAfter of silence a connection is pinged. It is closed if no answer comes within
	// pingTimeout. A stopped process keeps its sockets open.
	pingAfter   = 3 * time.Second
	pingTimeout = 3 * time.Second
	idleTimeout = 5 * time.Minute
)

// transport is an HTTP transport that tracks its connections.
type transport struct {
	dialer outbound.DialFunc
	config func() *tls.Config                    // for new connections
	proxy  func(*http.Request) (*url.URL, error) // Config.Proxy
	// cleartext carries the requests that use neither TLS nor Config.Proxy.
	cleartext *cleartext
	probes    probePool
	// hosts has the endpoints' hosts, by host and port. Only New changes it.
	hosts map[string]*outbound.Host

	mu     sync.Mutex // guards the fields below
	conns  map[*trackedConn]struct{}
	closed bool
	// pool has the connections that were made with the configuration pooled. It is nil before the first request.
	pool   *outbound.Transport
	pooled *tls.Config
}

func newTransport(config func() *tls.Config, proxy func(*http.Request) (*url.URL, error)) *transport {
	t := &transport{
		dialer: outbound.Dialer(dialTimeout, 15*time.Second),
		config: config,
		proxy:  proxy,
		hosts:  make(map[string]*outbound.Host),
		conns:  make(map[*trackedConn]struct{}),
	}
	t.cleartext = newCleartext(t.configure, t.dial)
	return t
}

// RoundTrip implements http.RoundTripper. A connection keeps its certificate, so another configuration needs
// other connections. Running requests finish on the old ones.
func (t *transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if t.inCleartext(r) {
		return t.cleartext.RoundTrip(r)
	}
	t.mu.Lock()
	old := t.pool
	if cfg := t.config(); old == nil || cfg != t.pooled {
		t.pool = outbound.New(func(s *http.Transport) {
			t.configure(s)
			s.TLSClientConfig = cfg
			s.Proxy = t.proxy
		})
		t.pooled = cfg
	}
	pool := t.pool
	t.mu.Unlock()
	if old != nil && old != pool {
		old.Retire()
	}
	return pool.RoundTrip(r)
}

// inCleartext reports whether t.cleartext carries a request.
func (t *transport) inCleartext(r *http.Request) bool {
	return r.URL.Scheme == "http" && t.direct(r)
}

// redial makes the next attempt use a new connection if the old one is idle. A proxy that balances connections
// can then choose another node.
func (c *Client) redial() {
	if t := c.ownHTTP; t != nil && len(c.endpoints) == 1 {
		t.closeIdle()
	}
}

func (t *transport) closeIdle() {
	for _, pool := range t.pools() {
		pool.CloseIdleConnections()
	}
}

// noteSilence makes later requests use new connections if an attempt has ended in silence. A pool sees only its own
// requests: neither the framed protocol, nor that Config.Stall was a time limit.
func (c *Client) noteSilence(err error) {
	silent := errors.Is(err, errStalled) || errors.Is(err, os.ErrDeadlineExceeded)
	if !silent || c.ownHTTP == nil {
		return
	}
	c.ownHTTP.retire()
}

// leave makes later requests to a host use new connections, since it prefers another IP address now.
func (t *transport) leave(hostPort string) {
	t.retire()
	t.cleartext.forget(hostPort)
}

func (t *transport) retire() {
	for _, pool := range t.pools() {
		pool.Retire()
	}
}

func (t *transport) pools() []*outbound.Transport {
	t.mu.Lock()
	defer t.mu.Unlock()
	pools := []*outbound.Transport{t.cleartext.http1, t.cleartext.http2}
	if t.pool != nil {
		pools = append(pools, t.pool)
	}
	return pools
}

// direct reports that a request doesn't go through Config.Proxy.
func (t *transport) direct(r *http.Request) bool {
	if t.proxy == nil || strings.HasSuffix(r.URL.Host, socketSuffix) {
		return true
	}
	u, err := t.proxy(r)
	return u == nil && err == nil
}

// configure sets up a pool that uses no proxy, and HTTP/1.1 unless TLS negotiates HTTP/2.
func (t *transport) configure(s *http.Transport) {
	s.Proxy = nil
	s.DialContext = t.dial
	s.TLSHandshakeTimeout = dialTimeout
	s.IdleConnTimeout = idleTimeout
	s.MaxIdleConns = 0
	s.MaxIdleConnsPerHost = 64
	s.Protocols = new(http.Protocols)
	s.Protocols.SetHTTP1(true)
	s.Protocols.SetHTTP2(true)
	s.HTTP2 = &http.HTTP2Config{
		SendPingTimeout: pingAfter,
		PingTimeout:     pingTimeout,
		// Large frames: pages of entries come in few of them.
		MaxReadFrameSize: 256 << 10,
	}
	s.OnProxyConnectResponse = func(_ context.Context, _ *url.URL, _ *http.Request, res *http.Response) error {
		if res.StatusCode != http.StatusOK {
			return &ProxyError{Status: res.StatusCode}
		}
		return nil
	}
}

// connect opens a connection to a socket, an endpoint or a proxy.
func (t *transport) connect(ctx context.Context, network, address string) (net.Conn, error) {
	if path, ok := socketPath(address); ok {
		return t.dialer(ctx, "unix", path)
	}
	if host := t.hosts[address]; host != nil {
		return host.Dial(ctx, t.dialer)
	}
	return t.dialer(ctx, network, address)
}

// dial is connect for a connection that ends with the transport.
func (t *transport) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := t.connect(ctx, network, address)
	if err != nil {
		return nil, err
	}
	c := &trackedConn{Conn: conn, t: t}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		conn.Close()
		return nil, ErrClosed
	}
	t.conns[c] = struct{}{}
	return c, nil
}

// close closes all connections. CloseIdleConnections alone would keep those whose last stream is
// just ending.
func (t *transport) close() {
	t.cleartext.endTrials()
	t.mu.Lock()
	t.closed = true
	conns := t.conns
	t.conns = nil
	t.mu.Unlock()
	for c := range conns {
		c.Conn.Close()
	}
	t.closeIdle()
}

// trackedConn removes itself from its transport when it is closed.
type trackedConn struct {
	net.Conn
	t *transport
}

// Close implements net.Conn.
func (c *trackedConn) Close() error {
	c.t.mu.Lock()
	delete(c.t.conns, c)
	c.t.mu.Unlock()
	return c.Conn.Close()
}
