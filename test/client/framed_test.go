package client_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/node/server"
	"github.com/exonode/exonode/node/server/servertest"
)

// TestFramedOrRPC checks that the client uses the framed protocol if it can, and an RPC otherwise.
func TestFramedOrRPC(t *testing.T) {
	const (
		livez   = "/livez"
		upgrade = "/v1/append"
		rpc     = "/exonode.v1.LedgerService/AppendStream"
		batch   = "/exonode.v1.LedgerService/AppendBatch"
	)
	refuseWith := func(status int) func(http.ResponseWriter, *http.Request) bool {
		return func(w http.ResponseWriter, _ *http.Request) bool {
			w.WriteHeader(status)
			return true
		}
	}
	drop := func(header string) func(http.ResponseWriter, *http.Request) bool {
		return func(_ http.ResponseWriter, r *http.Request) bool {
			r.Header.Del(header)
			return false
		}
	}
	h2c := &http.Transport{Protocols: new(http.Protocols)}
	h2c.Protocols.SetUnencryptedHTTP2(true)
	defer h2c.CloseIdleConnections()
	for name, test := range map[string]struct {
		tls, onlyHTTP2 bool
		transport      http.RoundTripper
		// intercept sees the requests for the path at, and returns true if it has answered.
		at        string
		intercept func(http.ResponseWriter, *http.Request) bool
		want      []string
	}{
		"a node":                        {want: []string{livez, upgrade}},
		"a node with TLS":               {tls: true, want: []string{livez, upgrade}},
		"the caller's transport":        {transport: h2c, want: []string{batch, rpc}},
		"its proxy has only HTTP/1.1":   {transport: &http.Transport{DisableKeepAlives: true}, want: []string{batch}},
		"its proxy forbids gRPC":        {transport: h2c, at: rpc, intercept: refuseWith(http.StatusForbidden), want: []string{batch, rpc, batch}},
		"its proxy refuses like an ALB": {transport: h2c, at: rpc, intercept: refuseWith(464), want: []string{batch, rpc, batch}},
		"a proxy for HTTP/2":            {onlyHTTP2: true, want: []string{batch}},
		"a TLS proxy for HTTP/2":        {tls: true, onlyHTTP2: true, want: []string{batch}},
		"a relay that drops the mark":   {at: livez, intercept: drop("Connection"), want: []string{livez, batch}},
		"a TLS relay that drops it":     {tls: true, at: livez, intercept: drop("Connection"), want: []string{livez, batch}},
		"a relay that refuses upgrades": {at: upgrade, intercept: refuseWith(http.StatusBadGateway), want: []string{livez, upgrade, batch}},
		"a relay that drops Upgrade":    {at: upgrade, intercept: drop("Upgrade"), want: []string{livez, upgrade, batch}},
	} {
		t.Run(name, func(t *testing.T) {
			s, err := server.New(server.Config{Node: servertest.New(), History: func() api.History { return production }})
			if err != nil {
				t.Fatal(err)
			}
			defer s.Close()
			var mu sync.Mutex // guards paths
			var paths []string
			h := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				mu.Lock()
				if trial := r.URL.Path == livez && r.ProtoMajor == 2; !trial { // it runs in the background
					paths = append(paths, r.URL.Path)
				}
				mu.Unlock()
				if r.URL.Path != test.at || !test.intercept(w, r) {
					s.Handler().ServeHTTP(w, r)
				}
			}))
			defer h.Close()
			h.Config.Protocols = new(http.Protocols)
			h.Config.Protocols.SetHTTP1(!test.onlyHTTP2)
			h.Config.Protocols.SetHTTP2(true)
			h.Config.Protocols.SetUnencryptedHTTP2(true)
			cfg := client.Config{Source: "urn:test", Transport: test.transport}
			if test.tls {
				h.TLS = &tls.Config{NextProtos: []string{"h2", "http/1.1"}}
				h.StartTLS()
				cfg.TLS = &tls.Config{RootCAs: x509.NewCertPool()}
				cfg.TLS.RootCAs.AddCert(h.Certificate())
			} else {
				h.Start()
			}
			cfg.Addresses = []string{h.URL}
			c, err := client.New(cfg)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			for i := range 3 {
				if ack, err := c.Append(context.Background(), testEvent(i)); err != nil || ack.Hash.IsZero() {
					t.Fatalf("event %d: %+v, %v", i, ack, err)
				}
			}
			mu.Lock()
			paths = slices.Compact(paths) // a slow machine can stall a stream
			if !slices.Equal(paths, test.want) {
				t.Errorf("requests %q, want %q", paths, test.want)
			}
			mu.Unlock()
			if test.want[len(test.want)-1] == upgrade {
				wantMetric(t, h, `exonode_api_streams{route="`+rpc+`"} 1`)
			}
		})
	}
}

func wantMetric(t *testing.T, h *httptest.Server, line string) {
	t.Helper()
	res, err := h.Client().Get(h.URL + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if text, _ := io.ReadAll(res.Body); !strings.Contains(string(text), line) {
		t.Errorf("the metrics lack %s", line)
	}
}
