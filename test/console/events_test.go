package console

import (
	"bufio"
	"bytes"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/test/kit/level"
)

// orders submits n refunds, of which each tenth concerns order 4711.
func (c *cluster) orders(n int) {
	c.t.Helper()
	c.run("operator", "catalog", "register", "order.refund")
	var lines strings.Builder
	for i := range n {
		order := 4711 + i%10
		fmt.Fprintf(&lines, `{"kind":"order.refund","source":"billing","subject":"order %d","data":{"order":"%d","amount":%d,"note":"refund %d"}}`+"\n", order, order, 10+i, i)
	}
	cmd := c.command("operator", "submit", "--file", "-")
	cmd.Stdin = strings.NewReader(lines.String())
	if out, err := cmd.CombinedOutput(); err != nil {
		c.t.Fatalf("submit: %v: %s", err, out)
	}
}

// refund submits one event, and returns its sequence.
func (c *cluster) refund(args ...string) string {
	c.t.Helper()
	var ack struct{ Sequence int }
	must(c.t, json.Unmarshal([]byte(c.run("operator", append([]string{"submit", "--kind", "order.refund", "-o", "json"}, args...)...)), &ack))
	return strconv.Itoa(ack.Sequence)
}

// cells parses a CSV file, which may have a byte order mark.
func cells(t *testing.T, file string) [][]string {
	t.Helper()
	table, err := csv.NewReader(strings.NewReader(strings.TrimPrefix(file, "\ufeff"))).ReadAll()
	must(t, err)
	return table
}

// rows is JavaScript for the sequences in the list.
const rows = `[...document.querySelectorAll(".entries tbody tr")].map((r) => Number(r.dataset.sequence))`

func TestEvents(t *testing.T) {
	level.Smoke(t)
	t.Parallel()
	c := start(t, lab.Config{Principals: true})
	c.orders(1500)
	p := c.open("operator", "events")

	// The list follows the chain, except while it is paused.
	p.sees("order.refund")
	first := c.refund("--subject", "first", "--data", `{"big":12345678901234567890,"twice":1,"twice":1.10}`)
	p.sees("first")
	p.click("Pause")
	second := c.refund("--subject", "second", "--cause", first, "--data", `{}`)
	p.until(`/Paused. [1-9]/.test(document.body.innerText) && !document.querySelector(".entries").innerText.includes("second")`)
	p.click("Resume")
	p.sees("second")

	// Scrolling reaches both ends without gaps, in a bounded number of rows.
	p.click("Show all entries")
	whole := `(r => r.length <= 500 && r.every((s, i) => s == r[0] - i))(` + rows + `) || (() => { throw new Error("gaps or too many rows") })()`
	p.until(`(document.querySelector(".list").scrollTop = 1e6, ` + whole + `) && ` + rows + `.at(-1) == 0`)
	p.until(`(document.querySelector(".list").scrollTop = 0, ` + whole + `) && ` + rows + `.includes(` + second + `)`)

	// Searches are in the address.
	p.click("Leave them out")
	p.press("/")
	p.until(`document.activeElement.name == "kind"`)
	p.fill("Kind", "")
	p.fill("Subject", " order 4711 ")
	p.until(`location.hash == "#events?subject=order+4711" && [...document.querySelectorAll("td.subject")].filter((c) => c.innerText == "order 4711").length == 100`)
	p.click("More")
	p.fill("Payload field", "data.amount > 1480")
	p.until(rows + `.length == 2`)
	p.looks("events-search")
	listed := cells(t, c.run("operator", "list", "--subject", "order 4711", "--where", "data.amount > 1480", "-o", "csv"))
	if table := cells(t, p.downloadMatches("Download CSV")); len(table) != 3 || !reflect.DeepEqual(table, listed) {
		t.Errorf("the page's CSV is\n%q, but that of exonode list is\n%q", table, listed)
	}
	p.fill("Payload field", "data.amount >")
	p.sees("The search didn't work")
	p.show("events?text=REFUND+1499")
	p.until(rows + `.length == 1`)
	p.show("events?subject=nothing")
	p.sees("No entry matches")
	p.show("events?from=10&to=13")
	p.until(rows + `.join() == "12,11,10"`)
	p.show("events?reverse=true") // which only lists accept
	p.sees("New entries don't appear")

	// An entry is shown as it was recorded, with its effects, and verifies here and with the command line.
	p.show("events/" + first)
	p.sees("big: 12345678901234567890\ntwice: 1\ntwice: 1.10")
	p.click("Show as JSON")
	p.sees("Verified in this browser", `"big": 12345678901234567890`, `"twice": 1,`, `"twice": 1.10`, "order.refund second")
	receipt, trust := filepath.Join(t.TempDir(), "r.tlog-proof"), filepath.Join(t.TempDir(), "trust")
	must(t, os.WriteFile(receipt, []byte(p.download("Download receipt")), 0o600))
	must(t, os.WriteFile(trust, []byte(c.run("operator", "trust", "export")), 0o600))
	c.run("", "receipt", "verify", receipt, "--policy", trust)
	if text := p.download("Download JSON"); !strings.Contains(text, `"twice":1,"twice":1.10`) {
		t.Errorf("JSON: %s", text)
	}
	p.press(kb.Escape)
	p.until(`location.hash == "#events" && document.activeElement.hash == "#events/` + first + `"`)
	p.press(kb.ArrowUp + kb.Enter)
	p.until(`location.hash == "#events/" + (` + first + ` + 1)`)

	// Markup and formulas stay text.
	const markup = `=1+1<img src=x onerror="alert(1)">`
	hostile := c.refund("--subject", markup, "--source", "@"+markup, "--id", "-"+markup, "--data", `{"<b>":"</pre><script>alert(1)</script>`+"\u202e"+`"}`)
	p.show("events/" + hostile + "?" + url.Values{"subject": {markup}}.Encode())
	p.sees("Verified in this browser", markup, `</pre><script>alert(1)</script>\u{202e}`)
	p.until(`!document.querySelector("main img, main script") && ` + rows + `.length == 1`)
	if row := cells(t, p.download("Download CSV"))[1]; !slices.Equal(row[6:10], []string{"'" + markup, "'@" + markup, "operator", "'-" + markup}) {
		t.Errorf("CSV: %q", row)
	}

	// The tail and the verifier survive the node that served the page.
	p.visit("about:blank")
	p.visit(address(c.Addrs()[0], c.token("operator"), "events?kind=order.refund"))
	p.sees("second")
	must(t, c.Kill("n1"))
	last := c.refund("--subject", "after the failure", "--data", `{}`)
	p.sees("after the failure")
	p.show("events/" + last)
	p.sees("Verified in this browser")
}

// TestTampering puts a lying proxy between the page and a node.
func TestTampering(t *testing.T) {
	level.Smoke(t)
	t.Parallel()
	c := start(t, lab.Config{Principals: true})
	c.orders(1)
	entry := c.refund("--subject", "order 1", "--actor", "ann", "--data", `{"amount":100}`)
	type lie struct {
		says, path string
		change     func([]byte) []byte
	}
	var current atomic.Pointer[lie]
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: c.Addrs()[0]})
	proxy.ModifyResponse = func(r *http.Response) error {
		if l := current.Load(); l != nil && r.Request.URL.Path == l.path {
			body, err := io.ReadAll(r.Body)
			r.Body = io.NopCloser(bytes.NewReader(l.change(body)))
			return err
		}
		return nil
	}
	server := httptest.NewServer(proxy)
	t.Cleanup(server.Close)
	p := newPage(t)
	p.visit(address(server.Listener.Addr().String(), c.token("operator"), "events/"+entry))
	p.sees("Verified in this browser", "amount: 100", "annas the sender claims")

	replace := func(old, new string) func([]byte) []byte {
		return func(b []byte) []byte { return bytes.Replace(b, []byte(old), []byte(new), 1) }
	}
	swapProof := func(b []byte) []byte {
		lines := bytes.Split(b, []byte("\n"))
		lines[3], lines[4] = lines[4], lines[3]
		return bytes.Join(lines, []byte("\n"))
	}
	path := "/v1/entries/" + entry
	for _, l := range []lie{
		{"another payload", path, replace(`"amount":100`, `"amount":900`)},
		{"another principal", path, replace(`"principal":"operator"`, `"principal":"somebody"`)},
		{"another actor", path, replace(`"actor":"ann"`, `"actor":"bob"`)},
		{"another extra", path, replace(`"authid":"ann"`, `"authid":"bob"`)},
		{"proof", path + "/receipt", swapProof}, // last, since the steps below need the true entry on screen
	} {
		current.Store(&l)
		p.show("events")
		p.until(`!document.querySelector(".proof")`)
		p.show("events/" + entry)
		p.sees("Don't trust this entry", l.says, "Show the unverified entry")
		p.until(`!document.body.innerText.includes("Payload ")`)
	}
	p.looks("events-tampered")

	// Keys that the reader pasted replace those that the node names.
	current.Store(nil)
	p.click("Trusted keys")
	p.fill("To verify", "these are no keys")
	p.click("Trust these keys")
	p.sees("Not verified", "is not a trust file, so paste the whole output of exonode trust export there.")
	p.lacks("checkpoint: ")
	p.fill("To verify", start(t, lab.Config{Nodes: 1}).run("", "trust", "export"))
	p.click("Trust these keys")
	p.sees("Not verified", "Check that the trusted keys are current")
	c.refund("--data", "{}", "--wait", "final") // a new cluster's checkpoints can be older than its voters' keys
	p.fill("To verify", strings.ReplaceAll(c.run("operator", "trust", "export"), "\n", "\r\n"))
	p.click("Trust these keys")
	p.sees("Verified in this browser", "those that you gave this browser")
}

// TestApprovedEntry shows a command that ran after an approval, among everyday events.
func TestApprovedEntry(t *testing.T) {
	t.Parallel()
	const policy = "environment: production\nteams: {sre: [ann, bob]}\nkinds: {order.refund: {}, build.publish: {}}\n"
	c := start(t, lab.Config{Principals: true, Policy: []byte(policy)})
	day := func(from int) {
		var lines strings.Builder
		for i := from; i < from+2; i++ {
			fmt.Fprintf(&lines, `{"kind":"order.refund","source":"billing","subject":"order %d","data":{}}
{"kind":"agent.spawn","source":"agents","subject":"triage-%d","data":{"agent_id":"a","pid":7,"parent_pid":1,"program":"triage"}}
{"kind":"build.publish","source":"ci","subject":"web-7.%[2]d.tar","data":{}}
{"kind":"order.refund","source":"billing","subject":"order %d","data":{}}
`, 4700+3*i, i, 4650+7*i)
		}
		cmd := c.command("submitter", "submit", "--file", "-")
		cmd.Stdin = strings.NewReader(lines.String())
		must(t, cmd.Run())
	}
	day(1)
	deploy := c.command("submitter", "exec", "--subject", "web 7.1", "--effect", "risk=0.6,privacy=0.1", "--", "true")
	stderr, err := deploy.StderrPipe()
	must(t, err)
	must(t, deploy.Start())
	waits, err := bufio.NewReader(stderr).ReadString('\n')
	must(t, err)
	request := requestNumber.FindStringSubmatch(waits)[1]
	day(3)
	c.run("approver", "request", "approve", request, "--key-file", filepath.Join(c.Credentials(), "approver.key"), "--reason", "tested on staging")
	must(t, deploy.Wait())
	if c.command("submitter", "exec", "--subject", "drop the database", "--effect", "risk=0.9", "--", "true").Run() == nil {
		t.Fatal("a risk of 0.9 wasn't denied")
	}
	day(5)

	p := c.open("auditor", "events?kind=shell.exec")
	p.until(rows + `.length == 1`)
	p.eval(nil, `location.hash = "events/" + `+rows+`[0]`)
	p.sees("Verified in this browser", "Permitted, by a permit", "0.60", "submitter asked for approval", "approver approved: “tested on staging”", "got a permit", "denied")
	p.looks("events")
	p.click(request)
	p.sees("Needed approval", "approver approved", "Show the request")

	// Other roles are told what they lack.
	c.run("operator", "grant", "revoke", "submitter", "reader")
	p.changeUser(c.token("submitter"), "events")
	p.sees("To see events, you need the role reader or auditor", "You are submitter")
}

// TestNarrowed checks that lists say so if the caller's roles cover only part of the ledger.
func TestNarrowed(t *testing.T) {
	t.Parallel()
	c := start(t, lab.Config{Nodes: 1, Principals: true})
	p := c.open("reader", "events?kind=auth.grant&workspace=system")
	p.sees("Entries that you may not see are left out", "No entry that you may see matches")
	p.show("events?workspace=shop")
	p.sees("No entry matches")
	p.until(`!document.querySelector(".narrowed")`)
	p.show("inbox")
	p.sees("Items that you may not see are left out")
}
