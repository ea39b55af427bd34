package client

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/exonode/exonode/api/framed"
	"github.com/exonode/exonode/internal/network/outbound"
)

// trialEvery is the shortest time between two background trials at a host.
const trialEvery = time.Minute

// cleartext carries requests without TLS, for which nothing negotiates the version of HTTP. A host gets HTTP/1.1, which
// every proxy accepts, until a trial of HTTP/2 succeeds. A trial carries none of the caller's data. It runs once a node
// has repeated the mark (see framed.Mark), or if the host seems to lack HTTP/1.1.
type cleartext struct {
	http1, http2 *outbound.Transport
	dial         outbound.DialFunc

	ctx    context.Context // of the background trials
	cancel context.CancelFunc
	trials sync.WaitGroup

	mu    sync.Mutex // guards hosts, and orders the start of a trial with cancel
	hosts map[string]hostState
}

// hostState is what a host's responses have shown.
type hostState struct {
	answered  bool // it has answered over HTTP/1.1
	marked    bool // the last such answer had the mark
	probed    bool // it is one of several addresses, and has answered the probe before a call
	http2     bool // requests use HTTP/2
	nextTrial time.Time
}

func newCleartext(configure func(*http.Transport), dial outbound.DialFunc) *cleartext {
	t := &cleartext{dial: dial, hosts: make(map[string]hostState)}
	t.http1 = outbound.New(func(s *http.Transport) {
		configure(s)
		s.DialContext = t.dialHTTP1
	})
	t.http2 = outbound.New(func(s *http.Transport) {
		configure(s)
		s.Protocols = new(http.Protocols)
		s.Protocols.SetUnencryptedHTTP2(true)
	})
	t.ctx, t.cancel = context.WithCancel(context.Background())
	return t
}

func (t *cleartext) dialHTTP1(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := t.dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return &http1Conn{Conn: conn}, nil
}

// RoundTrip implements http.RoundTripper.
func (t *cleartext) RoundTrip(r *http.Request) (*http.Response, error) {
	host := r.URL.Host
	if streamsBody(r) && !t.state(host).http2 {
		t.awaitTrial(r.Context(), host)
	}
	if t.state(host).http2 {
		return t.overHTTP2(r)
	}
	t.startTrial(host)
	marked := r.Clone(r.Context())
	framed.Mark(marked.Header)
	res, err := t.overHTTP1(marked)
	if err != nil {
		return t.afterFailure(r, err)
	}
	t.update(host, func(h *hostState) {
		h.answered = true
		h.marked = framed.Marked(res.Header)
	})
	return res, nil
}

// streamsBody reports whether a request's body is produced while it is sent, and so can't be sent again.
func streamsBody(r *http.Request) bool {
	return r.Body != nil && r.Body != http.NoBody && r.GetBody == nil
}

// overHTTP2 sends a request over HTTP/2. After a failure, the host starts afresh: another server may now have its address.
func (t *cleartext) overHTTP2(r *http.Request) (*http.Response, error) {
	res, err := t.http2.RoundTrip(r)
	if err != nil && r.Context().Err() == nil {
		t.forget(r.URL.Host)
	}
	return res, err
}

// forget drops what a host's responses have shown about the server behind it.
func (t *cleartext) forget(host string) {
	t.update(host, func(h *hostState) { *h = hostState{answered: h.answered} })
}

// afterFailure finds out whether a request over HTTP/1.1 failed because the host has another protocol. Servers that have
// only HTTP/2 or only TLS may just hang up, as a crashing node does.
func (t *cleartext) afterFailure(r *http.Request, err error) (*http.Response, error) {
	host := r.URL.Host
	if errors.Is(err, errOnlyHTTP2) {
		t.useHTTP2(host)
		if streamsBody(r) {
			return nil, err
		}
		return t.resend(r)
	}
	explained := r.Context().Err() != nil || netOp(err) == "dial" || errors.Is(err, errNoHTTP)
	if explained || t.state(host).answered {
		return nil, err
	}
	if t.trial(r.Context(), host) {
		return nil, err // the request may have run, so only the caller may repeat it
	}
	if t.speaksTLS(r.Context(), host) {
		return nil, errSpeaksTLS
	}
	return nil, err
}

// resend repeats a request over HTTP/2.
func (t *cleartext) resend(r *http.Request) (*http.Response, error) {
	if r.GetBody == nil {
		return t.overHTTP2(r)
	}
	body, err := r.GetBody()
	if err != nil {
		return nil, err
	}
	r = r.Clone(r.Context())
	r.Body = body
	return t.overHTTP2(r)
}

// startTrial starts a trial in the background, if one is due at a host. The response with the mark doesn't
// start it, so a program that makes one call needs only one connection.
func (t *cleartext) startTrial(host string) {
	t.update(host, func(h *hostState) {
		due := h.marked && !time.Now().Before(h.nextTrial)
		if !due || t.ctx.Err() != nil {
			return
		}
		h.nextTrial = time.Now().Add(trialEvery)
		t.trials.Go(func() { t.trial(t.ctx, host) })
	})
}

// awaitTrial runs a trial at once, if the host has the mark. A stream from the client may pause, and a node allows long
// pauses only over HTTP/2.
func (t *cleartext) awaitTrial(ctx context.Context, host string) {
	if !t.state(host).marked {
		_ = askLivez(ctx, t, "http://"+host) // the stream will meet the same error
	}
	if t.state(host).marked {
		t.trial(ctx, host)
	}
}

// trial reports whether a host answers over HTTP/2. If so, later requests use that.
func (t *cleartext) trial(ctx context.Context, host string) bool {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	if askLivez(ctx, t.http2, "http://"+host) != nil {
		return false
	}
	t.useHTTP2(host)
	return true
}

// speaksTLS reports whether a TLS server listens at a host. It only makes a handshake, and trusts any certificate.
func (t *cleartext) speaksTLS(ctx context.Context, host string) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	conn, err := t.dial(ctx, "tcp", host)
	if err != nil {
		return false
	}
	defer conn.Close()
	return tls.Client(conn, &tls.Config{InsecureSkipVerify: true}).HandshakeContext(ctx) == nil
}

func (t *cleartext) useHTTP2(host string) {
	t.update(host, func(h *hostState) { h.http2 = true })
	t.http1.CloseIdleConnections() // they take up a node's places for clients
}

func (t *cleartext) state(host string) hostState {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.hosts[host]
}

// update calls change with t.mu held.
func (t *cleartext) update(host string, change func(*hostState)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	h := t.hosts[host]
	change(&h)
	t.hosts[host] = h
}

// endTrials ends the background trials, and waits for them.
func (t *cleartext) endTrials() {
	t.mu.Lock()
	t.cancel()
	t.mu.Unlock()
	t.trials.Wait()
}

// http1Conn is a connection for HTTP/1.1. It fails if the server's first bytes belong to another protocol.
type http1Conn struct {
	net.Conn
	begun bool // only one goroutine reads
}

// Read implements net.Conn.
func (c *http1Conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.begun || n == 0 {
		return n, err
	}
	c.begun = true
	const version = "HTTP/"
	const settings = 4 // the type of the frame that a server of HTTP/2 begins with
	switch {
	case bytes.HasPrefix([]byte(version), b[:min(n, len(version))]):
		return n, err
	case n > 3 && b[0] == 0 && b[3] == settings:
		return 0, errOnlyHTTP2
	}
	return 0, errNoHTTP
}
