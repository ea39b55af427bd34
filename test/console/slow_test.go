package console

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	cdppage "github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"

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

// longSearch answers for a search in payloads that never ends. The pages after the first don't arrive.
const longSearch = `const real = fetch;
const notice = "The rest of this search will take about 3 minutes, because it reads payloads. To narrow it, choose a period, " +
	"workspace, kind, subject or actor. For questions about all payloads, run \x60exonode export --out chain.jsonl\x60, and query " +
	"the file with DuckDB: see docs/connect/query-history.md.";
window.fetch = (url, options) => {
	if (!/v1\/(histogram|entries)\?.*text=/.test(url)) return real(url, options);
	if (/[?&](to=(?!9000000)|page_token=)\w/.test(url)) return new Promise(() => {});
	return Promise.resolve(Response.json({notice, chain_size: 9e6, entries: [], next_page_token: "p", scanned: 5e4, total: 9e6,
		interval_seconds: 1, buckets: [], from: 9e6 - 5e4, to: 9e6, complete: false}));
}`

// TestNoticeOfLongSearch checks that the list, the histogram and a download show the node's notice beside their progress.
func TestNoticeOfLongSearch(t *testing.T) {
	t.Parallel()
	c := start(t, lab.Config{Nodes: 1, Principals: true})
	p := newPage(t)
	p.do(chromedp.ActionFunc(func(ctx context.Context) error {
		_, err := cdppage.AddScriptToEvaluateOnNewDocument(longSearch).Do(ctx)
		return err
	}))
	p.visit(address(c.Addrs()[0], c.token("auditor"), "events?text=refund"))
	shows := func(part string) {
		t.Helper()
		p.until(`document.querySelector(%s)?.innerText.includes("exonode export")`, part+" .advice code")
	}
	shows(".list .loading")
	p.looks("events-long-search")
	p.click("Stop")
	p.sees("The search is stopped", "about 3 minutes")
	p.click("Count the rest")
	shows(".histogram")
	p.click("Download…")
	p.click("Download CSV")
	shows(".saving")
	p.looks("events-long-count")
}
