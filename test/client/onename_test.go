package client_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/network/outbound/outboundtest"
	"github.com/exonode/exonode/node/server"
	"github.com/exonode/exonode/node/server/servertest"
)

// ailment is how an address fails.
type ailment string

const (
	frozen     ailment = "frozen" // it accepts connections, and never answers
	blackHole  ailment = "black hole"
	leaderless ailment = "leaderless"
)

// oneName is three nodes in memory, whose addresses all belong to outboundtest.Name.
type oneName struct {
	protocol outboundtest.Protocol
	nodes    []*servertest.Node
	servers  []*outboundtest.Server

	mu       sync.Mutex // guards the fields below
	answer   []string
	ailments [3]ailment
	lookups  int
}

var nodeIPs = []string{"127.0.0.11", "127.0.0.12", "127.0.0.13"}

func serveOneName(t *testing.T, p outboundtest.Protocol) *oneName {
	o := &oneName{protocol: p, answer: nodeIPs}
	ledger := servertest.NewLedger()
	for i := range nodeIPs {
		node := ledger.Node(fmt.Sprint("n", i))
		s, err := server.New(server.Config{Node: node})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { s.Close() })
		o.nodes = append(o.nodes, node)
		o.servers = append(o.servers, outboundtest.Serve(t, p, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if o.ailment(i) == leaderless && r.URL.Path != "/livez" {
				server.Refuse(w, r, &api.Error{Code: api.NoLeader, Message: "this node is cut off"})
				return
			}
			s.Handler().ServeHTTP(w, r)
		})))
	}
	outboundtest.Use(t, o.dial)
	outboundtest.Resolve(t, func(context.Context, string) ([]string, error) {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.lookups++
		return o.answer, nil
	})
	return o
}

func (o *oneName) ailment(i int) ailment {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.ailments[i]
}

func (o *oneName) afflict(i int, a ailment) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.ailments[i] = a
	if a != leaderless {
		o.servers[i].Drop()
	}
}

func (o *oneName) resolveTo(ips ...string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.answer = ips
}

func (o *oneName) dial(ctx context.Context, network, address string) (net.Conn, error) {
	i := slices.Index(nodeIPs, strings.TrimSuffix(address, ":1"))
	if i < 0 {
		return nil, &net.OpError{Op: "dial", Err: fmt.Errorf("nothing listens at %s", address)}
	}
	switch o.ailment(i) {
	case frozen:
		near, far := net.Pipe()
		go io.Copy(io.Discard, far)
		return near, nil
	case blackHole:
		select {
		case <-ctx.Done():
		case <-time.After(3 * time.Second):
		}
		return nil, &net.OpError{Op: "dial", Err: os.ErrDeadlineExceeded}
	}
	return o.servers[i].Dial(ctx, network, address)
}

func (o *oneName) client(t *testing.T, cfg client.Config) *client.Client {
	if cfg.Addresses == nil {
		cfg.Addresses = []string{outboundtest.Name + ":1"}
	}
	cfg.Source = "urn:test"
	if o.protocol != outboundtest.Cleartext {
		cfg.TLS = &tls.Config{RootCAs: outboundtest.Roots()}
	}
	c, err := client.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// uses has one call for each way in which a client retries.
var uses = map[string]func(*testing.T, *client.Client) error{
	"read": func(t *testing.T, c *client.Client) error {
		_, err := c.Head(t.Context())
		return err
	},
	"append": func(t *testing.T, c *client.Client) error {
		_, err := c.Append(t.Context(), testEvent(1))
		return err
	},
	"watch": func(t *testing.T, c *client.Client) error {
		for _, err := range c.Watch(t.Context(), client.WatchQuery{}) {
			return err
		}
		return errors.New("the watch has ended")
	},
	"once": func(t *testing.T, c *client.Client) error { return c.Transfer(t.Context(), "") },
}

// TestOneNameFailsOver starts a client while the first two addresses of its name fail.
func TestOneNameFailsOver(t *testing.T) {
	for name, use := range uses {
		for _, a := range []ailment{frozen, blackHole, leaderless} {
			t.Run(name+"/"+string(a), func(t *testing.T) {
				outboundtest.Each(t, func(t *testing.T, p outboundtest.Protocol) {
					o := serveOneName(t, p)
					o.afflict(0, a)
					o.afflict(1, a)
					c := o.client(t, client.Config{})
					if err := use(t, c); err != nil {
						t.Fatal(err)
					}
					began := time.Now()
					if err := use(t, c); err != nil || time.Since(began) > time.Second/4 {
						t.Errorf("the next call took %v: %v", time.Since(began), err)
					}
				})
			})
		}
	}
}

// TestOneNameLeavesOpenConnections freezes the node to which a client is connected. Only then does the name get another address.
func TestOneNameLeavesOpenConnections(t *testing.T) {
	for name, use := range uses {
		t.Run(name, func(t *testing.T) {
			outboundtest.Each(t, func(t *testing.T, p outboundtest.Protocol) {
				o := serveOneName(t, p)
				o.resolveTo(nodeIPs[0])
				c := o.client(t, client.Config{})
				for range 3 {
					if err := use(t, c); err != nil {
						t.Fatal(err)
					}
					synctest.Wait()
				}
				o.afflict(0, frozen)
				o.resolveTo(nodeIPs[0], nodeIPs[2])
				err := use(t, c)
				if name == "once" && err != nil { // the frozen node may have got it, so only its caller may repeat it
					if n := len(o.nodes[2].Operations()); n > 0 {
						t.Errorf("the client has repeated the call %d times", n)
					}
					err = use(t, c)
				}
				if err != nil {
					t.Error(err)
				}
			})
		})
	}
}

// TestOneNameStaysAtHealthyNode checks that a node's verdict is no reason to move.
func TestOneNameStaysAtHealthyNode(t *testing.T) {
	outboundtest.Each(t, func(t *testing.T, p outboundtest.Protocol) {
		o := serveOneName(t, p)
		c := o.client(t, client.Config{})
		for _, use := range uses {
			if _, err := c.Get(t.Context(), 1000); api.CodeOf(err) != api.NotFound {
				t.Error(err)
			}
			if err := use(t, c); err != nil {
				t.Error(err)
			}
		}
		if n := o.servers[1].Dialled() + o.servers[2].Dialled(); n > 0 {
			t.Errorf("%d connections went to other nodes", n)
		}
	})
}

// TestOneNameChecksCertificates uses a name that the certificate lacks. The error names each address.
func TestOneNameChecksCertificates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := serveOneName(t, outboundtest.HTTP2).client(t, client.Config{Addresses: []string{"other.test:1"}})
		began := time.Now()
		_, err := c.Head(t.Context())
		if _, ok := errors.AsType[*tls.CertificateVerificationError](err); !ok || time.Since(began) > time.Second {
			t.Fatalf("after %v: %v", time.Since(began), err)
		}
		for _, ip := range nodeIPs {
			if !strings.Contains(err.Error(), "other.test:1 at "+ip) {
				t.Errorf("%s is missing from: %v", ip, err)
			}
		}
	})
}

// TestProxyLooksNamesUp checks that the client leaves a name to its forward proxy, for which a node stands in.
func TestProxyLooksNamesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := serveOneName(t, outboundtest.Cleartext)
		c := o.client(t, client.Config{Proxy: http.ProxyURL(&url.URL{Scheme: "http", Host: nodeIPs[2] + ":1"})})
		if _, err := c.Head(t.Context()); err != nil || o.lookups > 0 {
			t.Errorf("%d lookups: %v", o.lookups, err)
		}
	})
}
