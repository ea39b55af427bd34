package console

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/exonode/exonode/chaos/lab"
)

// TestSlowSearch puts a proxy before a node. It shortens pages to one entry, and holds each until the test releases it.
func TestSlowSearch(t *testing.T) {
	t.Parallel()
	c := start(t, lab.Config{Nodes: 1, Principals: true})
	c.orders(5)
	release := make(chan struct{})
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: c.Addrs()[0]})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/entries" {
			r.URL.RawQuery = strings.Replace(r.URL.RawQuery, "limit=100", "limit=1", 1)
			select {
			case <-release:
			case <-r.Context().Done():
			}
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	p := newPage(t)
	p.visit(address(server.Listener.Addr().String(), c.token("operator"), "events?kind=order.refund&text=refund"))
	release <- struct{}{}
	p.sees("Searching: ")
	p.click("Stop")
	p.sees("The search is stopped")

	// A new match doesn't hide that the search is incomplete.
	c.refund("--subject", "latest", "--data", `{"note":"refund"}`)
	p.until(`document.body.innerText.includes("latest") && document.body.innerText.includes("The search is stopped")`)

	// Slow reads leave a connection for the session's check.
	var state string
	p.eval(&state, `(async () => {
		const [{get}, {check, session}] = await Promise.all([import("./api.js"), import("./session.js")]);
		window.reads = Promise.all(Array.from({length: 8}, () => get("/v1/entries", {limit: 1})));
		await check();
		await check();
		return session.state;
	})()`)
	if state != "connected" {
		t.Errorf("beside slow reads, the session is %s", state)
	}

	p.click("Continue")
	close(release)
	p.until(rows + `.length == 6 && !document.querySelector(".list .end").firstChild`)
	p.eval(nil, `reads`)
}
