package console

import (
	"slices"
	"testing"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/test/kit/strictproxy"
)

// TestStrictProxy follows a live list and erases payloads, through a proxy that holds whole responses.
func TestStrictProxy(t *testing.T) {
	t.Parallel()
	c := start(t, lab.Config{Nodes: 1, Principals: true, Policy: []byte("environment: development\nkinds: {app.view: {risk: low}}\n")})
	_, proxy := strictproxy.Start(t, c.Addrs()[0])
	p := newPage(t)
	p.visit(address(proxy, c.token("operator"), "events?subject=customer/7"))
	p.sees("No entry matches")
	o := &office{c, p}
	o.submitViews("shop", 4)
	p.until(rows + `.length == 2`)
	o.submitViews("store", 4)
	p.until(rows + `.length == 4`)

	p.click("Erase…")
	p.fill("Reason", "ticket 12")
	p.eval(nil, `document.querySelector("dialog [type=checkbox]").click()`)
	p.click("Erase 4 payloads")
	p.sees("The payloads of 4 entries are erased")

	// These responses begin with signs of life, and arrive byte by byte.
	var got []string
	p.eval(&got, `(async () => {
		const {request} = await import("./request.js");
		const zipped = await new Response(new Blob(["zipped"]).stream().pipeThrough(new CompressionStream("gzip"))).blob();
		const head = (status, header) => "\n\n" + JSON.stringify({status, header}) + "\n";
		const results = [];
		const real = fetch;
		for (const parts of [
			[head(200, {"Content-Length": ["4"]}), "\nabc"],
			[head(200, {"Content-Encoding": ["gzip"]}), zipped],
			[head(204, {})],
			[head(409, {}), '{"code":"precondition"}'],
			["\n\n"],
			['\n{"status":200}'],
			["\n{}\n"],
			[head(200, {"Content-Length": ["4"]}), "abc"],
		]) {
			const bytes = new Uint8Array(await new Blob(parts).arrayBuffer());
			const body = new ReadableStream({start(s) { bytes.forEach((b) => s.enqueue(Uint8Array.of(b))); s.close(); }});
			window.fetch = async (url, options) => url.endsWith("/slow")
				? new Response(body, {headers: {"Content-Type": options.headers.Accept.split(", ")[1]}})
				: real(url, options);
			results.push(await request(location.origin, "/slow", {read: (r) => r.text()}).catch((error) => error.code));
		}
		return results;
	})()`)
	want := []string{"\nabc", "zipped", "", "precondition", "unreachable", "unreachable", "unreachable", "unreachable"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
