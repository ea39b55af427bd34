package console

import (
	"fmt"
	"math/rand/v2"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/exonode/exonode/chaos/lab"
)

const documentsPolicy = `environment: production
teams: {support: [eve, joe]}
kinds: {document.view: {}, document.edit: {}, document.share: {}, document.purge: {}}
protect: [{what: document.purge, approvals: 1, by: support}]
`

// importMonth starts a cluster, and imports 30 days of three customers' events. It returns the number of each day's
// events, newest first. None is within an hour of a multiple of 24 hours ago.
func importMonth(t *testing.T, nodes int) (c *cluster, days [30]int) {
	c = start(t, lab.Config{Nodes: nodes, Principals: true, Policy: []byte(documentsPolicy)})
	var lines strings.Builder
	r, now := rand.New(rand.NewPCG(1, 2)), time.Now()
	for day := len(days) - 1; day >= 0; day-- {
		days[day] = (25 + r.IntN(30)) / []int{1, 1, 1, 4, 5, 1, 1}[day%7]
		for i := range days[day] {
			customer, n := r.IntN(3), r.IntN(90)
			event := [][2]string{
				{"view", fmt.Sprintf(`{"page":%d,"client":{"app":"web","country":"DE"}}`, 1+n%9)},
				{"edit", fmt.Sprintf(`{"changes":{"title":{"from":"Draft %d","to":"Budget %[1]d"}},"tags":["finance","2027"]}`, n)},
				{"share", fmt.Sprintf(`{"with":[{"user":"usr_%d","role":"editor"},{"group":"legal","role":"viewer"}],"link":{"public":false}}`, 4100+n)},
			}[r.IntN(3)]
			at := now.Add(-time.Duration(day*24+23)*time.Hour + 22*time.Hour*time.Duration(i)/time.Duration(days[day]))
			fmt.Fprintf(&lines, `{"workspace":%q,"kind":"document.%s","subject":"doc_%d","time":%q,"extensions":{"authid":"usr_%d"},"data":%s}`+"\n",
				[]string{"acme", "globex", "initech"}[customer], event[0], 700+10*customer+r.IntN(10), at.Format(time.RFC3339), 4100+10*customer+r.IntN(5), event[1])
		}
	}
	file := filepath.Join(t.TempDir(), "month.jsonl")
	must(t, os.WriteFile(file, []byte(lines.String()), 0o600))
	c.run("submitter", "submit", "--source", "webapp", "--file", file)
	return c, days
}

// counts waits until the histogram has counted the events of some days.
func (p *page) counts(days []int) {
	p.t.Helper()
	sum := 0
	for _, n := range days {
		sum += n
	}
	p.until(`document.querySelector(".histogram b")?.textContent.replace(",", "") == %s`, fmt.Sprint(sum, " entries"))
}

// TestImportedMonth explores events that happened long before they were recorded.
func TestImportedMonth(t *testing.T) {
	t.Parallel()
	c, days := importMonth(t, 3)
	o := &office{c, c.open("operator", "events")}
	p := o.p
	const age = `(Date.now() - Date.parse(document.querySelector("td.time time")?.dateTime)) / 3600e3`
	p.counts(days[:])
	p.sees("Each bar is 12 hours", "changes.title.from: Draft", "with[0].user: usr_", "Claimed actor")
	p.until(age + ` > 1`)
	p.looks("explorer")

	p.fill("Period", "7d")
	p.counts(days[:7])
	p.do(chromedp.Reload())
	p.counts(days[:7])
	p.until(`location.hash == "#events?last=7d" && document.querySelector(".period select").value == "7d"`)
	p.fill("Clock", "recorded")
	p.counts(days[:])
	p.until(age + ` < 1`)
	p.fill("Period", "dates")
	p.until(`document.activeElement.name == "time_from"`)
	p.fill("Recorded from", "2100-01-01T00:00")
	p.until(`location.hash == "#events?clock=recorded&time_from=2099-12-31T23%3A00%3A00.000Z"`)
	p.click("More")
	p.show("events?last=week")
	p.sees("The search didn't work")

	// A row leads to its actor and its subject, within the period. Downloads and erasures keep both.
	p.show("events?last=7d")
	p.click("doc_703")
	p.until(`location.hash == "#events?last=7d&subject=doc_703"`)
	p.show("events?last=7d")
	p.click("usr_4102")
	p.until(`location.hash == "#events?last=7d&actor=usr_4102"`)
	var want [][]string
	for _, row := range cells(t, c.run("auditor", "list", "--actor", "usr_4102", "--limit", "0", "-o", "csv"))[1:] {
		if at, _ := time.Parse(time.RFC3339, row[2]); time.Since(at) < 7*24*time.Hour {
			want = append(want, row)
		}
	}
	if got := cells(t, p.downloadMatches("Download CSV"))[1:]; len(got) == 0 || fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("the CSV is\n%q, want\n%q", got, want)
	}
	if got := strings.Count(p.downloadMatches("Download extract"), `"document.`); got != len(want) {
		t.Errorf("the extract has %d events, want %d", got, len(want))
	}
	p.looks("explorer-actor")
	p.click("Erase…")
	p.sees(fmt.Sprint(len(want), " entries to erase"))
	p.looks("explorer-erase")

	o.as("auditor", "events")
	p.until(`window.target = [...document.querySelectorAll(".entries tbody tr")].slice(2).find((r) => r.innerText.includes("document.share"))`)
	p.eval(nil, `target.querySelector("a").click()`)
	p.sees("Verified in this browser", "as the sender claims", "checked by the cluster", "role: viewer")
	p.looks("explorer-entry")
	p.do(chromedp.EmulateViewport(1000, 700))
	p.until(`((list) => list.scrollWidth == list.clientWidth)(document.querySelector(".list"))`)
	p.shoot("explorer-entry-medium")
	p.do(chromedp.EmulateViewport(1440, 900))

	request := o.ask("submitter", "submit", "--workspace", "acme", "--kind", "document.purge", "--subject", "doc_703", "--actor", "usr_4102", "--data", `{"a":{"b":1}}`)
	p.show("events")
	p.says(request, "a.b: 1", "usr_4102", "submitter", "waits for approval")
	o.as("eve", "inbox/"+request)
	p.sees("The actor is usr_4102, as submitter claims.")
	p.looks("explorer-request")
}

// TestLimitedReader signs in as a customer.
func TestLimitedReader(t *testing.T) {
	t.Parallel()
	c, _ := importMonth(t, 1)
	o := &office{cluster: c}
	for _, args := range [][]string{
		{"grant", "add", "acme-admin", "reader", "--scope", "workspace=acme"},
		{"token", "issue", "acme-admin", "--out", filepath.Join(c.Credentials(), "acme-admin.token")},
	} {
		out, _ := c.command("operator", args...).CombinedOutput() // it names the request that waits
		c.run("approver", "request", "approve", requestNumber.FindStringSubmatch(string(out))[1], "--key-file", o.keyFile("approver"), "--yes")
	}
	p := c.open("acme-admin", "")
	for _, view := range []string{"policy", "overview", "lab"} {
		p.until(`location.hash == "#events?workspace=acme" && document.querySelector(".top nav").innerText == "Events"`)
		p.show(view)
	}
	p.sees("limited to the workspace acme", "Each bar is 12 hours")
	p.looks("customer")
	request := o.ask("submitter", "submit", "--workspace", "acme", "--kind", "document.purge", "--actor", "usr_4102", "--data", "{}")
	c.run("eve", "request", "approve", request, "--key-file", o.keyFile("eve"), "--yes")
	p.sees("document.purge")
	p.eval(nil, `document.querySelector(".entries tbody a").click()`)
	p.sees("Verified in this browser", "Permitted, after approval", "Causes and effects")
	p.looks("customer-entry")
	p.downloadMatches("Download extract")
	p.show("events?kind=document.purge") // a search that names no workspace
	p.click("Download…")
	p.click("Complete extract")
	p.sees("of the whole workspace acme")
	p.looks("customer-download")
	p.show("events?workspace=acme")
	p.until(`!document.querySelector("main [role=alert], .banner *, main [href^='#policy']") && !/globex|disk/i.test(document.body.innerText)`)
	if refused := c.run("auditor", "list", "--kind", "auth.decision"); strings.Contains(refused, "acme-admin") {
		t.Errorf("the page was refused:\n%s", refused)
	}
}

// TestPayloads checks the row and the outline of each shape of payload.
func TestPayloads(t *testing.T) {
	t.Parallel()
	c := start(t, lab.Config{Nodes: 1, Principals: true})
	c.orders(1)
	p := c.open("operator", "events")
	for i, test := range []struct{ data, row, outline string }{
		{`{"a":{"b":[1,"x"],"c":null},"d":[{"e":{}},{"e":1.10}]}`, "a.b: [1, x], a.c: null, d[0].e: {}, d[1].e: 1.10", "c: null"},
		{`[{"a":""},{"a":true}]`, `[0].a: "", [1].a: true`, `a: ""`},
		{`"text"`, "text", "text"},
		{fmt.Sprintf(`{"__proto__":{%q:"%s"}}`, planted, "a\u202eb"), "__proto__." + planted + `: a\u{202e}b`, planted + `: a\u{202e}b`},
		{strings.Repeat(`{"a":`, 60) + "1" + strings.Repeat("}", 60), "a.a.a.a.a.a.a.a: …", "and 1 more"},
		{`{"list":[` + strings.Repeat(`{"n":1},`, 99_999) + `{"n":1}],"after":2}`, "list[0].n: 1, list[1].n: 1", "99,900 more in the JSON below\nafter: 2"},
		{`{"a":{"long":"` + strings.Repeat("x", 900_000) + `"}}`, "a.long: xxx", "xxx…"},
	} {
		file := filepath.Join(t.TempDir(), "payload.json")
		must(t, os.WriteFile(file, []byte(test.data), 0o600))
		entry := c.refund("--actor", planted, "--data", "@"+file)
		p.show("events/" + entry + "?actor=" + url.QueryEscape(planted))
		p.says(entry, test.row, planted)
		p.sees("Verified in this browser")
		p.until(`((o) => o?.innerText.includes(%s) && o.innerText.length < 3000)(document.querySelector(".code.outline"))`, test.outline)
		p.until(`document.querySelector("td.summary").textContent.length <= 241 && !document.querySelector("main img")`)
		p.looks(fmt.Sprint("payload-", i))
	}
}
