package server_test

import (
	"bytes"
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server"
	"github.com/exonode/exonode/node/server/servertest"
)

// showing starts a server with TLS. The function that it returns creates clients whose certificate
// has the given name. For "", the client has no certificate.
func showing(t *testing.T) func(name string) *rig {
	forServer, forClient := selfSigned(t)
	r := start(t, func(c *server.Config) { c.Access, c.TLS = new(guard), forServer })
	r.url = strings.Replace(r.url, "http:", "https:", 1)
	callers := make(map[string]*rig)
	return func(name string) *rig {
		if callers[name] == nil {
			transport := &http.Transport{TLSClientConfig: forClient.Clone(), ForceAttemptHTTP2: true}
			if name != "" {
				cert, _ := certificate(t, name)
				transport.TLSClientConfig.Certificates = []tls.Certificate{cert}
			}
			t.Cleanup(transport.CloseIdleConnections)
			callers[name] = &rig{url: r.url, http: &http.Client{Transport: transport}}
		}
		return callers[name]
	}
}

// TestCertificateIsNoToken checks that a certificate isn't accepted as a bearer token, since
// certificates are public.
func TestCertificateIsNoToken(t *testing.T) {
	g := new(guard)
	s, err := server.New(server.Config{Node: servertest.New(), Access: g})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	cert, _ := certificate(t, "operator")
	for len(bytes.TrimSpace(cert.Certificate[0])) < len(cert.Certificate[0]) { // the header loses spaces at its ends
		cert, _ = certificate(t, "operator")
	}
	for token, want := range map[string]int{"operator": http.StatusOK, string(cert.Certificate[0]): http.StatusUnauthorized} {
		r := httptest.NewRequest(http.MethodGet, "/v1/status", nil)
		r.Header["Authorization"] = []string{"Bearer " + token}
		w := httptest.NewRecorder()
		s.Handler().ServeHTTP(w, r)
		if w.Code != want {
			t.Errorf("%d, want %d: %s", w.Code, want, w.Body)
		}
	}
	if len(g.refused) != 1 {
		t.Errorf("refused %q", g.refused)
	}
}

// TestWatchByCertificate checks that a client with a certificate accepts a watch that omits
// entries.
func TestWatchByCertificate(t *testing.T) {
	forServer, forClient := selfSigned(t)
	r := start(t, func(c *server.Config) { c.Access, c.TLS = new(guard), forServer })
	for i, workspace := range []string{"a", "b", "a"} { // entries 1 to 3
		e := chain.Event{Workspace: workspace, Source: "s", ID: string(rune('a' + i)), Kind: "agent.spawn", Payload: []byte("{}"), ContentType: "application/json"}
		if _, err := r.node.Submit(t.Context(), nodeapi.Caller{Principal: "a"}, []chain.Event{e}); err != nil {
			t.Fatal(err)
		}
	}
	cert, _ := certificate(t, "reader@a")
	forClient.Certificates = []tls.Certificate{cert}
	c, err := client.New(client.Config{Addresses: []string{strings.TrimPrefix(r.url, "http://")}, TLS: forClient})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var seen []uint64
	for e, err := range c.Watch(t.Context(), client.WatchQuery{}) {
		if err != nil {
			t.Fatal(err)
		}
		if seen = append(seen, e.Sequence); len(seen) == 2 {
			break
		}
	}
	if !slices.Equal(seen, []uint64{1, 3}) {
		t.Errorf("watched %v", seen)
	}
}
