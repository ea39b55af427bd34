package console

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chaos/lab"
)

// reads waits until a row has this kind, summary and verdict. The summary may go on.
func (p *page) reads(kind, summary, verdict string) {
	p.t.Helper()
	p.until(`[...document.querySelectorAll(".entries tbody tr")].map((r) => [".kind", ".summary", ".verdict"].map((c) => r.querySelector(c).textContent))
		.some(([kind, summary, verdict]) => kind == %s && summary.startsWith(%s) && verdict == %s)`, kind, summary, verdict)
}

// TestFates checks the rows of requests and calls, for each way in which they end.
func TestFates(t *testing.T) {
	t.Parallel()
	const policy = agentPolicy + "  - {what: offer.accept, by: sre, ttl: 1s}\n"
	c := start(t, lab.Config{Nodes: 1, Principals: true, Policy: []byte(policy)})
	o := &office{c, c.open("auditor", "events")}
	p := o.p
	p.do(chromedp.EmulateViewport(1440, 1600)) // only rows on screen ask
	decide := func(verb string, request any) {
		c.run("ann", "request", verb, fmt.Sprint(request), "--key-file", o.keyFile("ann"), "--reason", "see: "+planted, "--yes")
	}
	submit := func(kind, data string) string {
		return o.ask("submitter", "submit", "--kind", kind, "--subject", planted, "--data", data)
	}

	submit("offer.accept", `{"offer":7}`)
	c.run("submitter", "request", "withdraw", submit("payment.send", `{"amount":2000}`))
	c.run("judge", "veto", submit("payment.send", `{"amount":3000}`), "--reason", "too much", "--yes")
	decide("approve", submit("payment.send", `{"amount":4000,"payee":"<img src=x>\n\u202eACME"}`))
	p.reads("offer.accept request", "offer: 7", "expired")
	p.reads("payment.send request", "amount: 2000", "withdrawn by submitter")
	p.reads("payment.send request", "amount: 3000", "vetoed by judge")
	p.reads("payment.send", `amount: 4000, payee: <img src=x> \u{202e}ACME`, "approved by ann")
	o.staysText()

	// A call, its request and its report all say whether it ran.
	call := func(command, verdict string) {
		t.Helper()
		p.reads("agent.tool call", command, verdict)
		p.reads("agent.tool request", command, verdict)
	}
	request := o.call("a", "rm -rf build").Sequence
	call("rm -rf build", "waits for approval")
	decide("approve", request)
	call("rm -rf build", "approved by ann; not run yet")
	permit := o.call("b", "rm -rf build").Permit
	call("rm -rf build", "approved by ann; started")
	o.report(permit, api.Failed)
	call("rm -rf build", "approved by ann; failed")
	p.reads("agent.tool outcome", "command: rm -rf build", "approved by ann; failed")
	decide("reject", o.call("c", "git push --force").Sequence)
	call("git push --force", "rejected by ann")
	o.call("d", "echo {} > settings.json")
	p.reads("agent.tool call", "echo {} > settings.json", "denied")
	p.reads("agent.tool denial", "Leave the guard's settings alone", "denied")
	permit = o.call("e", "go test ./...").Permit
	p.reads("agent.tool call", "go test ./...", "permitted; started")
	o.report(permit, api.Succeeded)
	p.reads("agent.tool call", "go test ./...", "permitted; succeeded")
	p.reads("agent.tool outcome", "command: go test ./...", "permitted; succeeded")
	p.looks("events-fates")

	p.do(chromedp.EmulateViewport(1440, 1600))
	p.click("Show all entries")
	p.reads("payment.send veto", "too much", "permitted")
	p.reads("agent.tool rejection", "see: "+planted, "")
	p.reads("agent.tool start", "", "")
	p.looks("events-fates-all")

	// A reader sees no permits. Its rows don't ask for them, since the chain would record each refusal.
	p.do(chromedp.EmulateViewport(1440, 1600))
	o.as("reader", "events")
	p.reads("agent.tool call", "rm -rf build", "failed")
	p.reads("payment.send request", "amount: 3000", "vetoed by judge")
	p.reads("offer.accept request", "offer: 7", "expired")
	if refused := c.run("auditor", "list", "--kind", "auth.decision"); strings.Contains(refused, "reader") {
		t.Errorf("the page was refused:\n%s", refused)
	}
}
