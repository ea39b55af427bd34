package server_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/api/exonode/v1/exonodev1connect"
	"github.com/exonode/exonode/node/server"
	"github.com/exonode/exonode/node/server/servertest"
)

// pipes is a listener without a network, so that tests can run in virtual time.
type pipes chan net.Conn

func (l pipes) Accept() (net.Conn, error) {
	if c, ok := <-l; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (l pipes) Close() error {
	defer func() { _ = recover() }() // closed twice
	close(l)
	return nil
}
func (pipes) Addr() net.Addr { return &net.TCPAddr{} }

func (l pipes) dial() net.Conn {
	ours, theirs := net.Pipe()
	l <- theirs
	return ours
}

// inBubble runs a server on pipes, in virtual time.
func inBubble(t *testing.T, change func(*server.Config), f func(t *testing.T, l pipes)) {
	synctest.Test(t, func(t *testing.T) {
		l := make(pipes)
		cfg := server.Config{Node: servertest.New(), Listener: l}
		if change != nil {
			change(&cfg)
		}
		s, err := server.New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(context.Background())
		done := make(chan error, 1)
		go func() { done <- s.Run(ctx) }()
		f(t, l)
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

// rigInBubble is inBubble for tests that use a rig, except its stop.
func rigInBubble(t *testing.T, change func(*server.Config), f func(t *testing.T, r *rig)) {
	r := &rig{url: "http://x"}
	inBubble(t, func(c *server.Config) {
		r.node = servertest.New()
		c.Node = r.node
		if change != nil {
			change(c)
		}
	}, func(t *testing.T, l pipes) {
		r.http = clientOver(t, func() (net.Conn, error) { return l.dial(), nil })
		f(t, r)
	})
}

const artifact = `{"specversion":"1.0","type":"k.k","source":"s","id":"%d"}`

func head(length int) string {
	return fmt.Sprintf("POST /v1/events HTTP/1.1\r\nHost: x\r\nContent-Type: %s\r\nContent-Length: %d\r\n\r\n", structured, length)
}

func status(t *testing.T, r *bufio.Reader) int {
	t.Helper()
	res, err := http.ReadResponse(r, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if _, err := io.Copy(io.Discard, res.Body); err != nil {
		t.Fatal(err)
	}
	return res.StatusCode
}

// TestStalledBodies checks that a body may be slow but must not stall, whether a route reads it or
// not.
func TestStalledBodies(t *testing.T) {
	inBubble(t, nil, func(t *testing.T, l pipes) {
		slow := l.dial()
		defer slow.Close()
		r, event := bufio.NewReader(slow), fmt.Sprintf(artifact, 1)
		for _, b := range append([]string{head(len(event))}, strings.Split(event, "")...) {
			if _, err := io.WriteString(slow, b); err != nil {
				t.Fatal(err)
			}
			time.Sleep(20 * time.Second)
		}
		if got := status(t, r); got != http.StatusCreated {
			t.Errorf("a slow upload: status %d", got)
		}
		for name, request := range map[string]string{
			"headers":          "GET /v1/head HTTP/1.1\r\nHo",
			"an event":         head(100) + "{",
			"a call":           "POST /exonode.v1.LedgerService/Head HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: 100\r\n\r\n{",
			"a stream":         "POST /exonode.v1.LedgerService/AppendStream HTTP/1.1\r\nHost: x\r\nContent-Type: application/connect+json\r\nContent-Length: 100\r\n\r\n{",
			"an unknown route": "POST /nothing HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n\r\n{",
			"an unread body":   "GET /v1/head HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n\r\n{",
		} {
			c := l.dial()
			if _, err := io.WriteString(c, request); err != nil {
				t.Fatal(err)
			}
			began := time.Now()
			if _, err := io.Copy(io.Discard, c); err != nil && !errors.Is(err, io.ErrClosedPipe) {
				t.Errorf("%s: %v", name, err)
			}
			if took := time.Since(began); took > 2*time.Minute {
				t.Errorf("%s: closed after %v", name, took)
			}
			_ = c.Close()
		}
	})
}

// TestIdleConnectionsMakeRoom checks that new connections replace idle ones, but not one with a
// watch.
func TestIdleConnectionsMakeRoom(t *testing.T) {
	inBubble(t, func(c *server.Config) { c.Connections = 3 }, func(t *testing.T, l pipes) {
		transport := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) { return l.dial(), nil }}
		defer transport.CloseIdleConnections()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		watch, err := exonodev1connect.NewLedgerServiceClient(&http.Client{Transport: transport}, "http://x").
			Watch(ctx, &exonodev1.WatchRequest{SequenceFrom: 1, Heartbeat: durationpb.New(time.Minute)})
		if err != nil {
			t.Fatal(err)
		}
		defer watch.Close()
		var idle []net.Conn
		for i := range 10 {
			idle = append(idle, l.dial())
			if i%2 == 1 {
				if _, err := io.WriteString(idle[i], head(100)+"{"); err != nil {
					t.Fatal(err)
				}
			}
		}
		for i := range 5 {
			c := l.dial()
			event := fmt.Sprintf(artifact, i)
			if _, err := io.WriteString(c, head(len(event))+event); err != nil {
				t.Fatal(err)
			}
			if got := status(t, bufio.NewReader(c)); got != http.StatusCreated {
				t.Errorf("event %d: status %d", i, got)
			}
			idle = append(idle, c)
		}
		for range 10 {
			if !watch.Receive() {
				t.Fatalf("the watch ended: %v", watch.Err())
			}
		}
		for _, c := range idle {
			_ = c.Close()
		}
	})
}
