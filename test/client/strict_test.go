package client_test

import (
	"cmp"
	"context"
	"crypto/rand"
	"iter"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/node/ledger/seek"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server"
	"github.com/exonode/exonode/node/server/servertest"
	"github.com/exonode/exonode/test/kit/strictproxy"
)

// connect returns a new connection to the listener.
func (l *pipeListener) connect(context.Context) (net.Conn, error) {
	ours, theirs := net.Pipe()
	l.conns <- theirs
	return ours, nil
}

// behindStrictProxy runs a node behind the strict proxy, in a bubble. All addresses of cfg lead to the proxy.
func behindStrictProxy(t *testing.T, node server.Node, cfg client.Config) (*client.Client, *strictproxy.Proxy) {
	inner := &pipeListener{conns: make(chan net.Conn)}
	s, err := server.New(server.Config{Node: node, Listener: inner})
	if err != nil {
		t.Fatal(err)
	}
	go s.Run(context.Background()) //nolint:errcheck // Close ends it

	outer := &pipeListener{conns: make(chan net.Conn)}
	proxy := &strictproxy.Proxy{Dial: inner.connect, Fault: t.Error}
	front := &http.Server{Handler: proxy}
	go front.Serve(outer) //nolint:errcheck // Close ends it

	cfg.Transport = &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return outer.connect(ctx) }}
	if cfg.Addresses == nil {
		cfg.Addresses = []string{"proxy:80"}
	}
	c, err := client.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = c.Close()
		synctest.Wait()
		_ = front.Close()
		_ = s.Close()
	})
	return c, proxy
}

// wait returns after some time in a bubble, or when ctx ends.
func wait(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// add commits n events, with payloads of a size.
func add(t *testing.T, node *servertest.Node, n, size int) {
	for range n {
		e := testEvent(0)
		e.Workspace = "default"
		e.Source = "urn:test"
		e.ID = rand.Text()
		e.Payload = []byte(`"` + strings.Repeat("x", size) + `"`)
		if _, err := node.Submit(t.Context(), nodeapi.Caller{Principal: "local"}, []chain.Event{e}); err != nil {
			t.Error(err)
		}
	}
}

// TestSlowCallPassesAProxy checks that a result or an error arrives long after the proxy's limit on silence.
func TestSlowCallPassesAProxy(t *testing.T) {
	for _, want := range []error{nil, &api.Error{Code: api.Precondition, Message: "too late"}} {
		synctest.Test(t, func(t *testing.T) {
			node := servertest.New()
			node.SetHooks(servertest.Hooks{Operate: func(ctx context.Context, _, _ string) error {
				return cmp.Or(wait(ctx, 37*time.Second), want)
			}})
			c, _ := behindStrictProxy(t, node, client.Config{RetryFor: time.Minute})
			err := c.Transfer(t.Context(), "")
			if (err == nil) != (want == nil) || api.CodeOf(err) != api.CodeOf(want) {
				t.Errorf("got %v, want %v", err, want)
			}
		})
	}
}

// TestSlowReadAtEveryAddress checks that the limit of an attempt grows until it is enough.
func TestSlowReadAtEveryAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := servertest.New()
		node.SetHooks(servertest.Hooks{Await: func(ctx context.Context, _ nodeapi.Consistency) error { return wait(ctx, 9*time.Second) }})
		c, proxy := behindStrictProxy(t, node, client.Config{Addresses: []string{"a:80", "b:80"}, RetryFor: time.Minute})
		if _, err := c.At(client.Stale).Head(t.Context()); err != nil || proxy.Requests() != 3 {
			t.Errorf("after %d requests: %v", proxy.Requests(), err)
		}
	})
}

// TestWatchPolls checks that a watch gets old and new entries through a proxy that holds whole responses, although the
// first attempt takes all of RetryFor.
func TestWatchPolls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := servertest.New()
		add(t, node, 100, 100<<10) // more than two polls hold
		c, proxy := behindStrictProxy(t, node, client.Config{RetryFor: 5 * time.Second})
		var added atomic.Pointer[time.Time]
		var polls int64
		r := c.OnOutage(func(err error) { t.Errorf("outage: %v", err) })
		for e, err := range r.Watch(t.Context(), client.WatchQuery{}) { // it checks the order
			if err != nil {
				t.Fatal(err)
			}
			if e.Sequence == 100 {
				polls = proxy.Requests() - 1
				time.AfterFunc(time.Minute+time.Second/2, func() {
					added.Store(new(time.Now()))
					add(t, node, 1, 1)
				})
			}
			if e.Sequence == 101 {
				break
			}
		}
		idle := proxy.Requests() - 1 - polls
		if delay := time.Since(*added.Load()); polls < 2 || idle > 62 || delay > time.Second {
			t.Errorf("%d polls for the old entries, %d for a minute, and a delay of %v", polls, idle, delay)
		}
	})
}

// slowScans is a node that takes longer than a heartbeat for each entry.
type slowScans struct{ *servertest.Node }

func (n slowScans) Search(ctx context.Context, q seek.Query) iter.Seq2[chain.Record, error] {
	return func(yield func(chain.Record, error) bool) {
		for r, err := range n.Node.Search(ctx, q) {
			if !yield(r, cmp.Or(err, wait(ctx, 3100*time.Millisecond))) {
				return
			}
		}
	}
}

// TestSlowPollsMakeProgress checks that a poll doesn't end before its first entry.
func TestSlowPollsMakeProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := servertest.New()
		add(t, node, 5, 1)
		c, _ := behindStrictProxy(t, slowScans{node}, client.Config{})
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		for e, err := range c.Watch(ctx, client.WatchQuery{}) {
			if err != nil {
				t.Fatal(err)
			}
			if e.Sequence == 5 {
				break
			}
		}
	})
}

// TestPollLeavesAStaleNode checks that a poll's end doesn't hide that the node is stale.
func TestPollLeavesAStaleNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := servertest.New()
		c, _ := behindStrictProxy(t, node, client.Config{})
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		for _, err := range c.Watch(ctx, client.WatchQuery{}) {
			node.SetHooks(servertest.Hooks{Ready: func() error { return &api.Error{Code: api.NoLeader, Message: "no leader"} }})
			if err != nil && api.ReasonOf(err) != api.NodeStale {
				t.Error(err)
			}
		}
	})
}
