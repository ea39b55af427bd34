package client

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/framed"
)

// pipeHost is a server in memory, for a client with its own transport. It answers each call with an empty message.
type pipeHost struct {
	unmarked bool // as an older node, or a proxy
	// front gets each connection first, with its first three bytes. It returns true if the server must not get it.
	front func(conn net.Conn, first string) bool
	// before runs before each answer.
	before func(r *http.Request)
	// begin is the part of an extract that is sent before that.
	begin string

	conns chan net.Conn
	done  chan struct{}

	mu       sync.Mutex // guards the fields below
	requests []string   // such as "HTTP/1.1 Members"
	open     []net.Conn
	prefaces int
}

// clientOf returns a client whose addresses lead to hosts. It must run in a bubble.
func clientOf(t *testing.T, hosts ...*pipeHost) *Client {
	addresses := []string{"127.0.0.1:1", "127.0.0.2:1"}[:len(hosts)]
	for _, h := range hosts {
		h.conns = make(chan net.Conn)
		h.done = make(chan struct{})
		s := &http.Server{Handler: h, Protocols: new(http.Protocols)}
		s.Protocols.SetHTTP1(true)
		s.Protocols.SetUnencryptedHTTP2(true)
		go s.Serve(h) // ends with Close
		t.Cleanup(func() {
			synctest.Wait()
			s.Close()
			h.hangUp()
		})
	}
	c, err := New(Config{Addresses: addresses})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	c.ownHTTP.dialer = func(_ context.Context, _, address string) (net.Conn, error) {
		near, far := net.Pipe()
		go hosts[slices.Index(addresses, address)].admit(far)
		return near, nil
	}
	return c
}

// peekedConn is a connection whose first bytes have been read into a buffer.
type peekedConn struct {
	net.Conn
	in *bufio.Reader
}

func (c peekedConn) Read(b []byte) (int, error) { return c.in.Read(b) }

func (h *pipeHost) admit(raw net.Conn) {
	conn := peekedConn{raw, bufio.NewReader(raw)}
	first, _ := conn.in.Peek(3)
	h.mu.Lock()
	h.open = append(h.open, conn)
	if string(first) == "PRI" {
		h.prefaces++
	}
	h.mu.Unlock()
	if h.front != nil && h.front(conn, string(first)) {
		conn.Close()
		return
	}
	select {
	case h.conns <- conn:
	case <-h.done:
	}
}

// Accept, Close and Addr make a pipeHost a net.Listener.
func (h *pipeHost) Accept() (net.Conn, error) {
	select {
	case conn := <-h.conns:
		return conn, nil
	case <-h.done:
		return nil, net.ErrClosed
	}
}

func (h *pipeHost) Close() error   { close(h.done); return nil }
func (h *pipeHost) Addr() net.Addr { return &net.TCPAddr{} }

// hangUp closes all connections, as a restart does.
func (h *pipeHost) hangUp() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, conn := range h.open {
		conn.Close()
	}
}

func (h *pipeHost) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	h.mu.Lock()
	h.requests = append(h.requests, r.Proto+" "+path.Base(r.URL.Path))
	h.mu.Unlock()
	if r.URL.Path == "/v1/extract" {
		w.Header().Set("Content-Type", "application/jsonl")
		_, _ = io.WriteString(w, h.begin)
		w.(http.Flusher).Flush()
	}
	if h.before != nil {
		h.before(r)
	}
	if framed.Marked(r.Header) && !h.unmarked {
		framed.Mark(w.Header())
	}
	switch {
	case r.URL.Path == framed.Path:
		w.Header().Set("Upgrade", framed.Protocol)
		w.WriteHeader(http.StatusSwitchingProtocols)
	case strings.HasPrefix(r.URL.Path, "/v1/"):
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, "{}")
	default:
		w.Header().Set("Content-Type", "application/proto")
	}
}

// want checks the requests since its last call, in any order.
func (h *pipeHost) want(t *testing.T, requests ...string) {
	t.Helper()
	synctest.Wait()
	h.mu.Lock()
	defer h.mu.Unlock()
	slices.Sort(h.requests)
	slices.Sort(requests)
	if !slices.Equal(h.requests, requests) {
		t.Errorf("requests %q, want %q", h.requests, requests)
	}
	h.requests = nil
}

func (h *pipeHost) wantPrefaces(t *testing.T, n int) {
	t.Helper()
	synctest.Wait()
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.prefaces != n {
		t.Errorf("%d connections began with HTTP/2, want %d", h.prefaces, n)
	}
}

// transfer makes calls that are never repeated, and waits for the background after each.
func transfer(t *testing.T, c *Client, times int) {
	t.Helper()
	for range times {
		if err := c.Transfer(t.Context(), ""); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
	}
}

// stopped is a front that reads everything and never answers.
func stopped(conn net.Conn, _ string) bool {
	_, _ = io.Copy(io.Discard, conn)
	return true
}

func TestDirectCallsMoveToHTTP2(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		crash := make(chan struct{}, 1)
		h := new(pipeHost)
		h.before = func(*http.Request) {
			if len(crash) > 0 {
				<-crash
				h.hangUp()
			}
		}
		c := clientOf(t, h)
		for range 2 {
			transfer(t, c, 1)
			h.want(t, "HTTP/1.1 Transfer")
			transfer(t, c, 2)
			h.want(t, "HTTP/1.1 Transfer", "HTTP/2.0 livez", "HTTP/2.0 Transfer")
			crash <- struct{}{}
			if err := c.Transfer(t.Context(), ""); err == nil {
				t.Error("the call outlived its connection")
			}
			h.want(t, "HTTP/2.0 Transfer")
		}
	})
}

func TestNoTrialWithoutMark(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &pipeHost{unmarked: true}
		transfer(t, clientOf(t, h), 5)
		h.wantPrefaces(t, 0)
	})
}

// TestFailedTrialsCostNothing puts a relay in between that passes the mark, but not HTTP/2.
func TestFailedTrialsCostNothing(t *testing.T) {
	for name, answer := range map[string]string{
		"400":     "HTTP/1.1 400 Bad Request\r\n\r\n",
		"505":     "HTTP/1.1 505 HTTP Version Not Supported\r\n\r\n",
		"HTML":    "<!DOCTYPE html><title>Error</title>",
		"reset":   "",
		"silence": "",
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := &pipeHost{front: func(conn net.Conn, first string) bool {
					if first != "PRI" {
						return false
					}
					if name == "silence" {
						return stopped(conn, first)
					}
					go stopped(conn, first)
					_, _ = io.WriteString(conn, answer)
					return true
				}}
				c := clientOf(t, h)
				for minute := range 2 {
					transfer(t, c, 5)
					h.wantPrefaces(t, minute+1)
					time.Sleep(trialEvery) // of the bubble
				}
			})
		})
	}
}

// TestOnlyHTTP2 checks that a call is sent again only if the host has shown that it didn't understand it.
func TestOnlyHTTP2(t *testing.T) {
	const settings = "\x00\x00\x00\x04\x00\x00\x00\x00\x00"
	for _, answer := range []string{settings, ""} {
		synctest.Test(t, func(t *testing.T) {
			h := &pipeHost{front: func(conn net.Conn, first string) bool {
				if first != "PRI" {
					go stopped(conn, first)
					_, _ = io.WriteString(conn, answer)
				}
				return first != "PRI"
			}}
			c := clientOf(t, h)
			if answer != settings {
				if err := c.Transfer(t.Context(), ""); err == nil {
					t.Error("the call was repeated after a hang-up")
				}
				h.want(t, "HTTP/2.0 livez")
			}
			transfer(t, c, 1)
			h.want(t, "HTTP/2.0 Transfer")
		})
	}
}

func TestAnotherProtocol(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clientOf(t, &pipeHost{front: func(conn net.Conn, first string) bool {
			go stopped(conn, first)
			_, _ = io.WriteString(conn, "SSH-2.0-server\r\n")
			return true
		}})
		if _, err := c.Members(t.Context()); !errors.Is(err, errNoHTTP) {
			t.Error(err)
		}
	})
}

// TestCallsPassStoppedNode covers the calls whose attempts have no time limit.
func TestCallsPassStoppedNode(t *testing.T) {
	for name, call := range map[string]func(context.Context, *Client) error{
		"once":    func(ctx context.Context, c *Client) error { return c.Transfer(ctx, "") },
		"lengthy": previewErasure,
	} {
		synctest.Test(t, func(t *testing.T) {
			if err := call(t.Context(), clientOf(t, &pipeHost{front: stopped}, new(pipeHost))); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}

// TestSlowReadAtOlderNode checks that a missing mark doesn't pass for a proxy that may have other nodes.
func TestSlowReadAtOlderNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &pipeHost{unmarked: true, before: func(*http.Request) { time.Sleep(2 * attemptTimeout) }} // of the bubble
		c := clientOf(t, h)
		for range 2 {
			if _, err := c.Members(t.Context()); err != nil {
				t.Error(err)
			}
			h.want(t, "HTTP/1.1 Members")
		}
	})
}

func TestRefillWaitsForTrial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := new(pipeHost)
		_, _ = clientOf(t, h).RefillArchive(t.Context(), api.Refill{}) // the host can't answer a stream
		h.want(t, "HTTP/1.1 livez", "HTTP/2.0 livez", "HTTP/2.0 RefillArchive")
	})
}

// TestSilenceWhileStreamOpens checks that only an unanswered upgrade keeps the client from trying the next one.
func TestSilenceWhileStreamOpens(t *testing.T) {
	for silentAt, wantFramed := range map[string]bool{"/livez": true, framed.Path: false} {
		synctest.Test(t, func(t *testing.T) {
			resumed := make(chan struct{})
			c := clientOf(t, &pipeHost{before: func(r *http.Request) {
				if r.URL.Path == silentAt {
					<-resumed
				}
			}})
			if _, err := c.openStream(t.Context(), c.endpoints[0]); !errors.Is(err, errStalled) {
				t.Errorf("%s: %v", silentAt, err)
			}
			close(resumed)
			stream, err := c.openStream(t.Context(), c.endpoints[0])
			if _, isFramed := stream.(*framedStream); err != nil || isFramed != wantFramed {
				t.Errorf("%s: %T, %v", silentAt, stream, err)
			}
		})
	}
}
