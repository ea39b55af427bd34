package client_test

import (
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server"
	"github.com/exonode/exonode/node/server/servertest"
)

// pipeListener accepts connections in memory.
type pipeListener struct {
	conns chan net.Conn
	once  sync.Once
}

func (l *pipeListener) Accept() (net.Conn, error) {
	if c, ok := <-l.conns; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}
func (l *pipeListener) Close() error   { l.once.Do(func() { close(l.conns) }); return nil }
func (l *pipeListener) Addr() net.Addr { return &net.TCPAddr{} }

// cutOff runs real servers in a bubble. The first has no leader until heal is called. Only the others get new entries,
// unless it is alone.
func cutOff(t *testing.T, addresses ...string) (c *client.Client, commit func(), heal func()) {
	var healed atomic.Bool
	listeners := make(map[string]*pipeListener)
	var node *servertest.Node
	for i, address := range addresses {
		node = servertest.New()
		if i == 0 {
			node.SetHooks(servertest.Hooks{Await: func(ctx context.Context, c nodeapi.Consistency) error {
				if c.Level != nodeapi.Linearizable || healed.Load() {
					return nil
				}
				<-ctx.Done()
				return &api.Error{Code: api.NoLeader, Message: "no leader responded"}
			}})
		}
		listeners[address] = &pipeListener{conns: make(chan net.Conn)}
		s, err := server.New(server.Config{Node: node, Listener: listeners[address]})
		if err != nil {
			t.Fatal(err)
		}
		go s.Run(context.Background()) //nolint:errcheck // Close ends it
		t.Cleanup(func() { _ = s.Close() })
	}
	transport := &http.Transport{Protocols: new(http.Protocols), DialContext: func(_ context.Context, _, address string) (net.Conn, error) {
		ours, theirs := net.Pipe()
		listeners[address].conns <- theirs
		return ours, nil
	}}
	transport.Protocols.SetUnencryptedHTTP2(true)
	c, err := client.New(client.Config{Addresses: addresses, Transport: transport})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c, func() {
		if _, err := node.Submit(t.Context(), nodeapi.Caller{Principal: "p"}, []chain.Event{{Workspace: "w", Source: "s", ID: "1", Kind: "a.b"}}); err != nil {
			t.Error(err)
		}
	}, func() { healed.Store(true) }
}

func TestWatchOnStaleNode(t *testing.T) {
	for name, tc := range map[string]struct {
		addresses []string
		level     client.Consistency
		hook      bool
		told      int
		reason    api.Reason
	}{
		"moves on":            {addresses: []string{"a:1", "b:1"}, hook: true},
		"tells and continues": {addresses: []string{"a:1"}, hook: true, told: 2},
		"fails without hook":  {addresses: []string{"a:1"}, reason: api.NodeStale},
		"stays if asked":      {addresses: []string{"a:1"}, level: client.Stale},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, commit, heal := cutOff(t, tc.addresses...)
				if len(tc.addresses) == 1 {
					defer time.AfterFunc(time.Minute, heal).Stop()
				}
				defer time.AfterFunc(2*time.Minute, commit).Stop()
				ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
				defer cancel()
				var told []error
				r := c.At(tc.level)
				if tc.hook {
					r = r.OnOutage(func(err error) { told = append(told, err) })
				}
				for _, err := range r.Watch(ctx, client.WatchQuery{From: 1}) {
					if api.ReasonOf(err) != tc.reason || (err == nil) != (tc.reason == "") {
						t.Errorf("got %v", err)
					}
					break
				}
				if len(told) != tc.told || len(told) > 0 && (api.ReasonOf(told[0]) != api.NodeStale || told[1] != nil) {
					t.Errorf("told %v", told)
				}
			})
		})
	}
}

// TestAwaitDecisionOnStaleNode uses the level Session, at which a stale node would answer from its own state.
func TestAwaitDecisionOnStaleNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _, heal := cutOff(t, "a:1")
		defer time.AfterFunc(time.Minute, heal).Stop()
		var told []time.Duration
		began := time.Now()
		// The fake node has no requests, so its first answer ends the wait.
		err := c.At(client.Session).OnOutage(func(error) { told = append(told, time.Since(began)) }).AwaitDecision(t.Context(), 0, nil)
		if len(told) != 2 || told[0] > 10*time.Second || told[1] < time.Minute {
			t.Errorf("told after %v; %v", told, err)
		}
	})
}

// TestOneStaleAnswerIsNoOutage stands for a load balancer, whose next node is current.
func TestOneStaleAnswerIsNoOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _, heal := cutOff(t, "a:1")
		defer time.AfterFunc(6*time.Second+1, heal).Stop()
		if _, err := c.At(client.Linearizable).OnOutage(func(err error) { t.Errorf("told %v", err) }).Head(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// fallingSilent answers that a call waits for approval, and then never again.
type fallingSilent struct{ answered bool }

func (f *fallingSilent) RoundTrip(r *http.Request) (*http.Response, error) {
	if f.answered {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	f.answered = true
	return &http.Response{StatusCode: http.StatusAccepted, Request: r, Body: io.NopCloser(strings.NewReader(`{"code":"escalated","sequence":5}`))}, nil
}

// TestAskWithoutAnswer checks that a caller isn't told that its request still waits, if no node has said so.
func TestAskWithoutAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, err := client.New(client.Config{Addresses: []string{"a:1"}, Transport: new(fallingSilent)})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
		defer cancel()
		if _, err := c.Ask(ctx, api.Call{Kind: "a.b"}, 10*time.Second); err == nil || api.CodeOf(err) == api.Escalated {
			t.Errorf("got %v", err)
		}
	})
}

// TestRefusalMovesTheClient checks that the client stays with the node that answered, even if that was a refusal.
func TestRefusalMovesTheClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _, _ := cutOff(t, "a:1", "b:1")
		if _, err := c.At(client.Linearizable).Get(t.Context(), 100); api.CodeOf(err) != api.NotFound {
			t.Fatal(err)
		}
		if s, err := c.Status(t.Context()); err != nil || s.Address != "b:1" {
			t.Errorf("%s answered: %v", s.Address, err)
		}
	})
}
