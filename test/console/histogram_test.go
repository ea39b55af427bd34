package console

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/input"
	cdppage "github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"

	"github.com/exonode/exonode/chaos/lab"
)

// longChain answers for the histogram of a chain that is too long for one request. Its events have gaps of some days.
// The node doesn't know the browser's zone, and counts in the offset of summer. So a day in winter starts at 23:00.
const longChain = `const real = fetch;
window.fetch = (url, options) => {
	if (!url.includes("/v1/histogram")) return real(url, options);
	if (url.includes("time_zone")) return Promise.resolve(Response.json({code: "bad_field", field: "time_zone", message: "unknown"}, {status: 400}));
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
		p.until(`((q) => q.get("event_time_from") == %s && q.get("event_time_to") == %s)(new URLSearchParams(location.hash.split("?")[1]))`, from+"T23:00:00.000Z", to+"T23:00:00.000Z")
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

// viewsAt records an event about a subject for each time.
func (c *cluster) viewsAt(subject string, times ...time.Time) {
	c.t.Helper()
	var lines strings.Builder
	for _, at := range times {
		fmt.Fprintf(&lines, `{"kind":"app.view","subject":%q,"time":%q,"data":{}}`+"\n", subject, at.Format(time.RFC3339))
	}
	cmd := c.command("", "submit", "--file", "-")
	cmd.Stdin = strings.NewReader(lines.String())
	must(c.t, cmd.Run())
}

// TestHistogramByLocalDays has events just after and just before midnight, in summer and on the days on which the clocks change.
func TestHistogramByLocalDays(t *testing.T) {
	t.Parallel()
	c := start(t, lab.Config{Nodes: 1})
	p := newPage(t)
	for i, row := range []struct{ zone, day, next string }{
		{"Europe/Berlin", "15 Jul 2025", "16 Jul 2025"},
		{"Europe/Berlin", "30 Mar 2025", "31 Mar 2025"},
		{"Europe/Berlin", "26 Oct 2025", "27 Oct 2025"},
		{"America/New_York", "2 Nov 2025", "3 Nov 2025"},
		{"Australia/Lord_Howe", "5 Oct 2025", "6 Oct 2025"},
	} {
		zone, err := time.LoadLocation(row.zone)
		must(t, err)
		midnight, err := time.ParseInLocation("2 Jan 2006", row.day, zone)
		must(t, err)
		next := midnight.AddDate(0, 0, 1)
		subject := fmt.Sprint("case", i)
		c.viewsAt(subject, midnight.AddDate(0, 0, -50), midnight.Add(time.Minute), next.Add(-time.Minute), next.AddDate(0, 0, 9))
		p.visit("about:blank")
		p.do(emulation.SetTimezoneOverride(""), emulation.SetTimezoneOverride(row.zone))
		p.visit(address(c.Addrs()[0], "", "events?subject="+subject))
		p.sees("Each bar is one day")
		if i == 0 {
			p.looks("events-summer")
		}
		p.click(fmt.Sprintf("2 entries from %s, 00:00:00 to %s, 00:00:00", row.day, row.next))
		p.sees(fmt.Sprintf("2 entries from %s, 00:00:00 and before %s, 00:00:00", row.day, row.next))
	}
}

func TestYesterday(t *testing.T) {
	t.Parallel()
	c := start(t, lab.Config{Nodes: 1})
	p := c.open("", "events")
	var noon time.Time
	p.eval(&noon, `((d) => new Date(d.getFullYear(), d.getMonth(), d.getDate() - 1, 12).toISOString())(new Date())`)
	c.viewsAt("page", noon, noon.AddDate(0, 0, -1))
	p.fill("Period", "yesterday")
	p.until(`/^1 entry from \d+ \w+.*, 00:00:00 and before \d+ \w+.*, 00:00:00/.test(document.querySelector(".histogram p").innerText)`)
	p.until(`location.hash == "#events?last=yesterday"`)
	p.looks("events-yesterday")

	// An error has the time as the reader has typed it.
	p.click("More")
	p.fill("Happened from", "2025-07-15T10:00:00")
	p.fill("Happened before", "2025-07-14T00:30:00")
	p.sees("ends at 14 Jul 2025, 00:30:00")
}
