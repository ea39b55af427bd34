package relay_test

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/bridge/relay"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/network/outbound/outboundtest"
	"github.com/exonode/exonode/node/server"
	"github.com/exonode/exonode/node/server/servertest"
)

// pipes is a listener in memory. It accepts connections until its context ends.
type pipes struct {
	ctx    context.Context
	cancel context.CancelFunc
	conns  chan net.Conn
}

func (p pipes) dial(context.Context, string, string) (net.Conn, error) {
	near, far := net.Pipe()
	p.conns <- far
	return near, nil
}

func (p pipes) Accept() (net.Conn, error) {
	select {
	case conn := <-p.conns:
		return conn, nil
	case <-p.ctx.Done():
		return nil, net.ErrClosed
	}
}

func (p pipes) Close() error {
	p.cancel()
	return nil
}

func (pipes) Addr() net.Addr { return &net.UnixAddr{Net: "unix"} }

// TestDeliversAfterSilence drops the relay's connections to its only node.
func TestDeliversAfterSilence(t *testing.T) {
	outboundtest.Each(t, func(t *testing.T, p outboundtest.Protocol) {
		node, err := server.New(server.Config{Node: servertest.New()})
		must(t, err)
		t.Cleanup(func() { node.Close() })
		firewall := outboundtest.Serve(t, p, node.Handler())
		cfg := client.Config{Addresses: []string{firewall.URL}, Source: "urn:agent"}
		if p != outboundtest.Cleartext {
			cfg.TLS = &tls.Config{RootCAs: outboundtest.Roots()}
		}
		c, err := client.New(cfg)
		must(t, err)
		t.Cleanup(func() { c.Close() })

		socket := pipes{conns: make(chan net.Conn)}
		socket.ctx, socket.cancel = context.WithCancel(context.Background())
		// The wait allows for one stalled attempt, but not for two.
		settings := relay.Config{Client: c, Dir: t.TempDir(), Listener: socket, Wait: 15 * time.Second}
		run(t, func(ctx context.Context) error { return relay.Run(ctx, settings) })

		app := &http.Client{Transport: &http.Transport{DialContext: socket.dial, DisableKeepAlives: true}}
		for _, id := range []string{`"1"`, `"2"`, `"3"`} {
			body := strings.NewReader(strings.Replace(plain, `"1"`, id, 1))
			res, err := app.Post("http://agent/v1/events", "application/cloudevents+json", body)
			must(t, err)
			must(t, res.Body.Close())
			if res.StatusCode != http.StatusCreated {
				t.Errorf("event %s: %s", id, res.Status)
			}
			synctest.Wait()
			firewall.Drop()
		}
	})
}
