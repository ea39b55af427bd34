// Package outbound makes the transports of all HTTP requests that leave a program. It enforces one rule: after a
// silence, the next request uses a new connection. It never repeats a request, and never ends one.
//
// A firewall that restarts drops all its connections without a word. net/http would go on using them: it keeps an
// HTTP/2 connection after a timeout, and it tries its idle HTTP/1.1 connections one by one.
package outbound

import (
	"context"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// silence is how long a request must have waited for its cancellation to cast doubt on the connections.
	silence = time.Second
	// An HTTP/2 connection is pinged after pingAfter without a frame, and closed if pingTimeout passes too. A server that
	// blocks answers no pings, so the sum must not be below the callers' own time limits.
	pingAfter, pingTimeout = 15 * time.Second, 15 * time.Second
)

// DialFunc opens a connection.
type DialFunc func(ctx context.Context, network, address string) (net.Conn, error)

// TestNetwork replaces the system's network while it is set. Only package outboundtest sets it.
var TestNetwork atomic.Pointer[DialFunc]

// Transport is an http.RoundTripper. It is safe for concurrent use.
//
// All its connections belong to a pool, which it retires after a silence at any host: they usually share a firewall.
// CloseIdleConnections wouldn't do. It spares an HTTP/2 connection that has a stream, even one that was just cancelled.
type Transport struct {
	configure func(*http.Transport)

	mu      sync.Mutex // guards the fields below
	pool    *pool      // nil until a request needs it
	retired time.Time  // when a silence last retired a pool
}

// New returns a transport with the settings of http.DefaultTransport, and with pings. If configure isn't nil, it adjusts
// the settings of each pool.
func New(configure func(*http.Transport)) *Transport {
	return &Transport{configure: configure}
}

func (t *Transport) settings() *http.Transport {
	s := &http.Transport{
		Proxy:                 http.ProxyFromEnvironment,
		DialContext:           Dialer(30*time.Second, 30*time.Second),
		ForceAttemptHTTP2:     true,
		MaxIdleConns:          100,
		IdleConnTimeout:       90 * time.Second,
		TLSHandshakeTimeout:   10 * time.Second,
		ExpectContinueTimeout: time.Second,
		HTTP2:                 &http.HTTP2Config{SendPingTimeout: pingAfter, PingTimeout: pingTimeout},
	}
	if t.configure != nil {
		t.configure(s)
	}
	s.TLSClientConfig = s.TLSClientConfig.Clone() // net/http changes it
	return s
}

// Dialer returns a function for the setting DialContext. Its arguments are those of net.Dialer.
func Dialer(timeout, keepAlive time.Duration) DialFunc {
	d := net.Dialer{Timeout: timeout, KeepAlive: keepAlive}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		if replaced := TestNetwork.Load(); replaced != nil {
			return (*replaced)(ctx, network, address)
		}
		return d.DialContext(ctx, network, address)
	}
}

// RoundTrip implements http.RoundTripper. It doesn't support upgrades to other protocols.
func (t *Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	x := &exchange{transport: t, pool: t.enter(), ctx: r.Context()}
	var connected atomic.Pointer[time.Time]
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) {
		connected.CompareAndSwap(nil, new(time.Now()))
	}}
	res, err := x.pool.http.RoundTrip(r.WithContext(httptrace.WithClientTrace(x.ctx, trace)))
	if err != nil {
		// A request without a connection has found no idle one. Its dial goes on, and may serve the next request.
		if since := connected.Load(); since != nil {
			x.failed(*since)
		}
		x.end()
		return nil, err
	}
	res.Request = r
	if res.Body == http.NoBody {
		x.end()
		return res, nil
	}
	res.Body = &body{res.Body, x}
	return res, nil
}

// enter returns the current pool, which the caller must leave.
func (t *Transport) enter() *pool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.pool == nil {
		t.pool = newPool(t.settings())
	}
	t.pool.enter()
	return t.pool
}

// Retire makes later requests use new connections. Running requests finish on the old ones, which are then closed.
func (t *Transport) Retire() {
	t.mu.Lock()
	p := t.pool
	t.pool = nil
	t.mu.Unlock()
	if p != nil {
		p.retire()
	}
}

// CloseIdleConnections is that of http.Transport.
func (t *Transport) CloseIdleConnections() {
	t.mu.Lock()
	p := t.pool
	t.mu.Unlock()
	if p != nil {
		p.http.CloseIdleConnections()
	}
}

// judge retires a pool if a failed wait on it was a silence. A failure on a retired pool says nothing about the next one.
func (t *Transport) judge(p *pool, waited time.Duration, timedOut bool) {
	t.mu.Lock()
	silent := t.pool == p && isSilence(waited, timedOut, time.Since(t.retired))
	if silent {
		t.pool = nil
		t.retired = time.Now()
	}
	t.mu.Unlock()
	if silent {
		p.retire()
	}
}

// isSilence decides about a wait that has ended with an error. A short time limit also passes when a server is merely
// busy, and handshakes would add to its load. So silences retire at most one pool per second.
func isSilence(waited time.Duration, timedOut bool, sinceRetirement time.Duration) bool {
	if waited >= silence {
		return true
	}
	return timedOut && sinceRetirement >= silence
}
