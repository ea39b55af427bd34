package console

import (
	"context"
	"testing"

	"github.com/chromedp/cdproto/input"
	cdppage "github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"

	"github.com/exonode/exonode/chaos/lab"
)

// longChain answers for the histogram of a chain that is too long for one request. Its events have gaps of some days.
// The node counts in one offset from UTC, and in that of summer, a day in winter starts at 23:00.
const longChain = `Date.prototype.getTimezoneOffset = () => -120;
const real = fetch;
window.fetch = (url, options) => {
	if (!url.includes("/v1/histogram")) return real(url, options);
	const older = new URL(url).searchParams.has("to");
	const buckets = (older ? [1, 2] : [6, 7, 12]).map((day) => ({start: new Date(Date.UTC(2025, 0, day, -2)).toISOString(), count: 1000 * day}));
	return Promise.resolve(Response.json({interval_seconds: 86400, buckets, from: older ? 0 : 5000, to: older ? 5000 : 90000, complete: older}));
}`

// TestHistogramOfLongChain counts in steps, and drags across bars.
func TestHistogramOfLongChain(t *testing.T) {
	t.Parallel()
	c := start(t, lab.Config{Nodes: 1, Principals: true})
	p := newPage(t)
	p.do(chromedp.ActionFunc(func(ctx context.Context) error {
		_, err := cdppage.AddScriptToEvaluateOnNewDocument(longChain).Do(ctx)
		return err
	}))
	p.visit(address(c.Addrs()[0], c.token("auditor"), "events"))
	p.sees("At least 25,000 entries", "only the newest 85,000")
	p.looks("events-partly-counted")
	p.click("Count the rest")
	p.until(`document.querySelector(".histogram b").textContent == "28,000 entries"`)
	p.until(`document.querySelector(".histogram text").textContent == "1 Jan 2025"`)

	// day returns the middle of a day's place, if the chart begins with the day first.
	day := func(first, n int) (at point) {
		t.Helper()
		p.until(`document.querySelector(".histogram g")`)
		p.eval(&at, `(({x, y, width}) => ({x: x + width * (%s + 0.5), y: y + 10}))(document.querySelector(".histogram .column").getBoundingClientRect())`, n-first)
		return at
	}
	chosen := func(from, to string) {
		t.Helper()
		p.until(`((q) => q.get("event_time_from") == %s && q.get("event_time_to") == %s)(new URLSearchParams(location.hash.split("?")[1]))`, from+"T22:00:00.000Z", to+"T22:00:00.000Z")
		p.click("Show all times")
		p.until(`location.hash == "#events" && !document.querySelector(".histogram time")`)
	}
	p.stroke(day(1, 4), day(1, 9))() // from a gap to a gap
	chosen("2025-01-03", "2025-01-09")
	p.until(`document.activeElement.matches(".histogram g")`)
	p.stroke(day(6, 7), point{2, day(6, 7).Y})() // while another bar has the focus, and beyond the edge
	chosen("2025-01-05", "2025-01-07")

	p.do(chromedp.EmulateViewport(390, 844, chromedp.EmulateTouch))
	from, to := day(6, 6), day(6, 9)
	touch := func(kind input.TouchType, at point) chromedp.Action {
		return input.DispatchTouchEvent(kind, []*input.TouchPoint{{X: at.X, Y: at.Y}})
	}
	p.do(touch(input.TouchStart, from), touch(input.TouchMove, halfway(from, to)), touch(input.TouchMove, to), touch(input.TouchEnd, to))
	chosen("2025-01-05", "2025-01-09")
}
