package client_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/node/server/servertest"
)

// behind returns a client of a node behind a proxy that speaks only HTTP/1.1. Any other protocol fails the test. intercept
// returns true if it has answered. test/proxy tries real proxies.
func behind(t *testing.T, node *servertest.Node, cfg client.Config, intercept func(http.ResponseWriter, *http.Request) bool) *client.Client {
	next := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: serve(t, node).Addresses()[0]})
	next.Transport = &http.Transport{DisableKeepAlives: true}
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == "PRI" || r.Header.Get("Upgrade") != "" || strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc") {
			t.Errorf("the proxy got %s %s with %v", r.Method, r.URL, r.Header)
		}
		if !intercept(w, r) {
			next.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(proxy.Close)
	cfg.Addresses, cfg.Source, cfg.RetryFor, cfg.Rand = []string{proxy.URL}, "urn:test", time.Minute, noPause
	c, err := client.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// TestBatches checks that events pass a proxy once and in order, although it limits bodies and often fails.
func TestBatches(t *testing.T) {
	node := servertest.New()
	var calls atomic.Int32
	c := behind(t, node, client.Config{ProxyWait: time.Minute}, func(w http.ResponseWriter, r *http.Request) bool {
		switch n := calls.Add(1); {
		case r.ContentLength > 4000:
			w.WriteHeader(http.StatusRequestEntityTooLarge)
		case n%7 == 0:
			w.WriteHeader(http.StatusBadGateway)
		default:
			return false
		}
		return true
	})
	const large = 100
	var list []chain.Event
	for i := range 300 {
		list = append(list, testEvent(i))
		list[i].ID = fmt.Sprint(i)
	}
	list[large].Payload = []byte(`"` + strings.Repeat("x", 5000) + `"`)
	next := uint64(1)
	for i, r := range c.AppendBatch(t.Context(), list) {
		if i == large {
			if api.CodeOf(r.Err) != api.TooLarge || !strings.Contains(r.Err.Error(), "413") {
				t.Errorf("the large event: %v", r.Err)
			}
		} else if next++; r.Err != nil || r.Ack.Sequence != next-1 || r.Ack.Duplicate {
			t.Fatalf("event %d: %+v", i, r)
		}
	}
}

// TestGatewayWithoutLivez checks that events need no other route than their own, and that probes add no entry.
func TestGatewayWithoutLivez(t *testing.T) {
	for _, status := range []int{http.StatusOK, http.StatusUnauthorized, http.StatusNotFound, http.StatusBadGateway} {
		c := behind(t, servertest.New(), client.Config{}, func(w http.ResponseWriter, r *http.Request) bool {
			if r.URL.Path != "/livez" {
				return false
			}
			w.WriteHeader(status)
			return true
		})
		if ack, err := c.Append(t.Context(), testEvent(0)); err != nil || ack.Sequence != 1 {
			t.Errorf("%d: %+v, %v", status, ack, err)
		}
	}
}

// TestProxyAnswers checks that each sort of call reports a proxy's own answer, and doesn't wait for RetryFor.
func TestProxyAnswers(t *testing.T) {
	for status, text := range map[int]string{
		200: `200 OK ("Sign in")`, 302: `302 Found ("/login")`, 401: "401 Unauthorized", 403: "403 Forbidden", 407: "407 Proxy",
		502: "502 Bad Gateway", 504: "504 Gateway Timeout",
	} {
		c := behind(t, servertest.New(), client.Config{ProxyWait: time.Millisecond}, func(w http.ResponseWriter, _ *http.Request) bool {
			if status == http.StatusFound {
				w.Header().Set("Location", "/login?state=secret")
			}
			w.WriteHeader(status)
			if status == http.StatusForbidden {
				fmt.Fprint(w, `{"code":"Forbidden"}`)
			} else {
				fmt.Fprint(w, "<html><title>Sign in</title>")
			}
			return true
		})
		errs := map[string]error{"Transfer": c.Transfer(t.Context(), "")}
		_, errs["Head"] = c.Head(t.Context())
		_, errs["Append"] = c.Append(t.Context(), testEvent(0))
		_, errs["Ask"] = c.Ask(t.Context(), api.Call{}, 0)
		for _, errs["Watch"] = range c.Watch(t.Context(), client.WatchQuery{}) {
			break
		}
		for call, err := range errs {
			e, ok := errors.AsType[*client.ProxyError](err)
			if !ok || e.Status != status || !strings.Contains(err.Error(), text) || api.CodeOf(err) != "" || strings.Contains(err.Error(), "time limit") {
				t.Errorf("%d, %s: %v", status, call, err)
			}
		}
		if e, ok := errors.AsType[*client.IncompleteError](errs["Append"]); !ok || e.Sent {
			t.Errorf("%d: the event may have been written: %v", status, errs["Append"])
		}
	}
}

// TestProxyFailsLater checks that ProxyWait no longer applies once a node has answered.
func TestProxyFailsLater(t *testing.T) {
	var calls atomic.Int32
	c := behind(t, servertest.New(), client.Config{ProxyWait: time.Nanosecond}, func(w http.ResponseWriter, r *http.Request) bool {
		if calls.Add(1)%10 == 1 {
			return false
		}
		w.WriteHeader(http.StatusBadGateway)
		return true
	})
	for range 2 {
		if _, err := c.Head(t.Context()); err != nil {
			t.Error(err)
		}
	}
}

// TestHangingNodeBehindProxy checks that a call gives the proxy a chance to choose another node.
func TestHangingNodeBehindProxy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := 0
		c, err := client.New(client.Config{Addresses: []string{"proxy:80"}, Transport: roundTrip(func(r *http.Request) (*http.Response, error) {
			if calls++; calls == 2 {
				<-r.Context().Done()
				return nil, r.Context().Err()
			}
			return &http.Response{StatusCode: http.StatusOK, Header: http.Header{"Content-Type": {"application/proto"}}, Body: http.NoBody}, nil
		})})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		for range 2 {
			if _, err := c.Members(t.Context()); err != nil {
				t.Error(err)
			}
		}
	})
}

type roundTrip func(*http.Request) (*http.Response, error)

func (f roundTrip) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// TestRedial checks that a client leaves a node that isn't ready, if a proxy balances connections.
func TestRedial(t *testing.T) {
	bad := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		refuse(w, http.StatusServiceUnavailable, "unavailable")
	}))
	defer bad.Close()
	good := serve(t, servertest.New()).Addresses()[0]
	for name, call := range map[string]func(context.Context, *client.Client) error{
		"Head": func(ctx context.Context, c *client.Client) error { _, err := c.Head(ctx); return err },
		"Watch": func(ctx context.Context, c *client.Client) (err error) {
			for _, err = range c.Watch(ctx, client.WatchQuery{}) {
				break
			}
			return err
		},
	} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		go func() {
			for to := bad.Listener.Addr().String(); ; to = good {
				near, err := l.Accept()
				if err != nil {
					return
				}
				if far, err := net.Dial("tcp", to); err == nil {
					go func() { io.Copy(far, near); far.Close() }()
					go func() { io.Copy(near, far); near.Close() }()
				}
			}
		}()
		c, err := client.New(client.Config{Addresses: []string{l.Addr().String()}})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if err := call(t.Context(), c); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
