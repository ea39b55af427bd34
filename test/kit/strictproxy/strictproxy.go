// Package strictproxy is a reverse proxy with every restriction that Exonode's clients must cope with. Only tests use it.
//
// It speaks only HTTP/1.1, removes hop-by-hop headers, and adds no header that would reveal it. It holds whole requests
// and responses, takes an informational response for the final one, and gives up on a silent node.
package strictproxy

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"time"
)

// Idle is how long the proxy waits for a node's next byte.
const Idle = 8 * time.Second

// Proxy is the handler. Serve it with HTTP/1.1 only.
type Proxy struct {
	// Dial connects to the node.
	Dial func(context.Context) (net.Conn, error)
	// Fault is called, from any goroutine, for each request that the proxy refuses or that times out. A real proxy might
	// count it as the node's failure, so a test should fail even if the client recovers.
	Fault func(args ...any)

	requests atomic.Int64
}

// Test is the part of testing.TB that Start needs.
type Test interface {
	Error(args ...any)
	Cleanup(func())
}

// Start runs a proxy for the node at an address until the test ends, and returns it with its own address. Faults fail
// the test.
func Start(t Test, node string) (*Proxy, string) {
	p := &Proxy{Fault: t.Error}
	p.Dial = func(ctx context.Context) (net.Conn, error) { return new(net.Dialer).DialContext(ctx, "tcp", node) }
	s := httptest.NewServer(p)
	t.Cleanup(func() {
		s.CloseClientConnections()
		s.Close()
	})
	return p, s.Listener.Addr().String()
}

// Requests returns the number of requests so far.
func (p *Proxy) Requests() int64 { return p.requests.Load() }

// ServeHTTP implements http.Handler.
func (p *Proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.requests.Add(1)
	if what := forbidden(r); what != "" {
		p.Fault(fmt.Sprintf("the proxy refused %s: %s %s", what, r.Method, r.URL))
		w.Header().Set("Connection", "close")
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	res, body, err := p.forward(r)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		p.Fault(fmt.Sprintf("the node was silent for %v: %s %s", Idle, r.Method, r.URL))
		w.WriteHeader(http.StatusGatewayTimeout)
		return
	}
	if err != nil {
		w.WriteHeader(http.StatusBadGateway)
		return
	}
	removeHopByHop(res.Header)
	maps.Copy(w.Header(), res.Header)
	w.WriteHeader(res.StatusCode)
	_, _ = w.Write(body) // fails only if the caller is gone
}

// forbidden returns what the proxy doesn't support in a request, or "".
func forbidden(r *http.Request) string {
	switch {
	case r.ProtoMajor != 1:
		return "HTTP/2"
	case r.Header.Get("Upgrade") != "":
		return "an upgrade"
	case strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc"):
		return "gRPC"
	}
	return ""
}

// forward sends a whole request to the node, and returns the response with its whole body.
func (p *Proxy) forward(r *http.Request) (*http.Response, []byte, error) {
	sent, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, nil, err
	}
	out := r.Clone(r.Context())
	out.Body = io.NopCloser(bytes.NewReader(sent))
	out.ContentLength = int64(len(sent))
	out.TransferEncoding = nil
	if len(sent) == 0 {
		out.Body = nil
	}
	removeHopByHop(out.Header)

	conn, err := p.Dial(r.Context())
	if err != nil {
		return nil, nil, err
	}
	defer conn.Close()
	stop := context.AfterFunc(r.Context(), func() { _ = conn.Close() }) // the read then fails
	defer stop()
	if err := out.Write(conn); err != nil {
		return nil, nil, err
	}
	res, err := http.ReadResponse(bufio.NewReader(impatient{conn}), out)
	if err != nil {
		return nil, nil, err
	}
	body, err := io.ReadAll(res.Body)
	return res, body, err
}

// removeHopByHop follows RFC 9110, section 7.6.1.
func removeHopByHop(h http.Header) {
	for _, list := range h.Values("Connection") {
		for name := range strings.SplitSeq(list, ",") {
			h.Del(strings.TrimSpace(name))
		}
	}
	for _, name := range []string{"Connection", "Keep-Alive", "Te", "Trailer", "Upgrade"} {
		h.Del(name)
	}
}

// impatient limits each read to Idle.
type impatient struct{ conn net.Conn }

// Read implements io.Reader.
func (i impatient) Read(p []byte) (int, error) {
	if err := i.conn.SetReadDeadline(time.Now().Add(Idle)); err != nil {
		return 0, err
	}
	return i.conn.Read(p)
}
