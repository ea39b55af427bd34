package server_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/exonode/exonode/node/server"
	"github.com/exonode/exonode/node/server/servertest"
)

// TestForeignPages checks that a node that requires no token refuses requests that browsers send
// for pages of other origins, on every route. Programs may use any host name for the node.
func TestForeignPages(t *testing.T) {
	type headers = map[string]string
	for _, test := range []struct {
		name    string
		method  string // "" means both
		host    string // "" means the node's address
		headers headers
		refused bool
	}{
		{name: "curl"},
		{name: "a program behind a proxy", host: "audit.example.org", headers: headers{"User-Agent": "Mozilla/5.0 (Windows NT; Windows NT 10.0; de-DE) WindowsPowerShell/5.1"}},
		{name: "node.js", host: "audit.example.org", headers: headers{"Accept-Language": "*", "Sec-Fetch-Mode": "cors"}},
		{name: "a page of another site", headers: headers{"Sec-Fetch-Site": "cross-site", "Origin": "https://evil.example"}, refused: true},
		{name: "a page at another port", headers: headers{"Sec-Fetch-Site": "same-site", "Sec-Fetch-Mode": "no-cors"}, refused: true},
		{name: "a page in an old browser", headers: headers{"Origin": "http://evil.example"}, refused: true},
		{name: "a sandboxed page", headers: headers{"Origin": "null"}, refused: true},
		{name: "a name that leads here", host: "evil.example:7482", headers: headers{"Origin": "http://evil.example:7482"}, refused: true},
		{name: "a name that leads here, read", method: "GET", host: "evil.example:7482", headers: headers{"Accept-Language": "en-US,en;q=0.9"}, refused: true},
		{name: "a link", method: "GET", headers: headers{"Sec-Fetch-Site": "cross-site", "Sec-Fetch-Mode": "navigate", "Sec-Fetch-Dest": "document"}},
		{name: "a frame", method: "GET", headers: headers{"Sec-Fetch-Site": "cross-site", "Sec-Fetch-Mode": "navigate", "Sec-Fetch-Dest": "iframe"}, refused: true},
		{name: "the address bar", method: "GET", headers: headers{"Sec-Fetch-Site": "none", "Accept-Language": "de"}},
		{name: "its own page", host: "localhost:7482", headers: headers{"Sec-Fetch-Site": "same-origin", "Origin": "http://localhost:7482"}},
		{name: "its own page by address", host: "10.0.0.1:7482", headers: headers{"Origin": "http://10.0.0.1:7482", "Accept-Language": "de"}},
		{name: "its own page by an address of IPv6", host: "[::1]:7482", headers: headers{"Origin": "http://[::1]:7482"}},
		{name: "its own page by a host's name", host: "node1:7482", headers: headers{"Origin": "http://node1:7482"}},
		{name: "its own page behind a proxy with TLS", host: "audit.example.org", headers: headers{"Sec-Fetch-Site": "same-origin", "Origin": "https://audit.example.org"}},
		{name: "a page with a token", headers: headers{"Sec-Fetch-Site": "same-site", "Authorization": "Bearer x"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			s, err := server.New(server.Config{Node: servertest.New()})
			if err != nil {
				t.Fatal(err)
			}
			for _, route := range []string{
				"GET /v1/head", "GET /v1/entries", "GET /metrics", "GET /livez", "GET /checkpoint", "GET /nothing",
				"POST /v1/events", "POST /exonode.v1.LedgerService/Head", "POST /exonode.v1.AccessService/Grant", "POST /grpc.health.v1.Health/Check",
			} {
				method, path, _ := strings.Cut(route, " ")
				if test.method != "" && method != test.method || test.headers["Authorization"] != "" && method != "GET" {
					continue
				}
				r, err := http.NewRequestWithContext(t.Context(), method, "http://127.0.0.1:7482"+path, strings.NewReader("{}"))
				if err != nil {
					t.Fatal(err)
				}
				r.Header.Set("Content-Type", "application/json")
				if test.host != "" {
					r.Host = test.host
				}
				for name, value := range test.headers {
					r.Header.Set(name, value)
				}
				w := httptest.NewRecorder()
				s.Handler().ServeHTTP(w, r)
				if got := w.Code == http.StatusForbidden; got != test.refused {
					t.Errorf("%s: status %d: %s", route, w.Code, w.Body.String())
				} else if got && !strings.Contains(w.Body.String(), "--people") {
					t.Errorf("%s: the answer does not say what to do: %s", route, w.Body.String())
				}
			}
		})
	}
}
