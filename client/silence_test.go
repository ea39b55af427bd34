package client

import (
	"context"
	"crypto/tls"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/api/framed"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/network/outbound/outboundtest"
)

// behindFirewall returns a client with one address.
func behindFirewall(t *testing.T, p outboundtest.Protocol, h http.Handler, cfg Config) (*Client, *outboundtest.Server) {
	s := outboundtest.Serve(t, p, h)
	cfg.Addresses = []string{s.URL}
	if p != outboundtest.Cleartext {
		cfg.TLS = &tls.Config{RootCAs: outboundtest.Roots()}
	}
	c, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c, s
}

func askMembers(t *testing.T, c *Client) (took time.Duration) {
	t.Helper()
	began := time.Now()
	if _, err := c.Members(t.Context()); err != nil {
		t.Errorf("after %v: %v", time.Since(began), err)
	}
	took = time.Since(began)
	synctest.Wait()
	return took
}

// TestCallOutlastsDroppedConnection drops the connections before and after a client without TLS changes to HTTP/2.
func TestCallOutlastsDroppedConnection(t *testing.T) {
	for _, calls := range []int{1, 3} {
		outboundtest.Each(t, func(t *testing.T, p outboundtest.Protocol) {
			c, s := behindFirewall(t, p, new(pipeHost), Config{})
			for range calls {
				askMembers(t, c)
			}
			s.Drop()
			askMembers(t, c)
		})
	}
}

// TestSilentStreamRetiresConnections checks that calls learn from the framed protocol, which has its own connection.
func TestSilentStreamRetiresConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &pipeHost{before: func(r *http.Request) {
			if r.URL.Path == framed.Path {
				<-r.Context().Done()
			}
		}}
		c, s := behindFirewall(t, outboundtest.HTTP2, h, Config{Stall: 200 * time.Millisecond})
		askMembers(t, c)
		s.Drop()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := c.Append(ctx, chain.Event{Kind: "app.tick", Source: "test"}); err == nil {
			t.Fatal("the host has acknowledged an event")
		}
		if took := askMembers(t, c); took > 0 {
			t.Errorf("the next call took %v", took)
		}
	})
}
