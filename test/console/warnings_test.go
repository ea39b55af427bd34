package console

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/exonode/exonode/chaos/lab"
)

// smallTeam needs both members of a team for two kinds of events.
const smallTeam = `environment: production
teams: {sre: [ann, bob]}
protect:
  - {what: app.deploy, approvals: 2, by: sre}
  - {what: payment.send, approvals: 2, by: sre}
`

// TestDepartureBlocksTeam locks out a member of a team that needs them. The page has failed over, so the warnings come
// from another origin.
func TestDepartureBlocksTeam(t *testing.T) {
	t.Parallel()
	c := start(t, lab.Config{Principals: true, Policy: []byte(smallTeam)})
	o := &office{c, c.open("judge", "people/reader")}
	p := o.p
	request := o.ask("submitter", "submit", "--kind", "app.deploy", "--data", "{}")

	p.click("Suspend reader")
	p.click("Suspend")
	p.sees("records it")
	if text := p.text(".warnings"); text != "" {
		t.Errorf("a harmless change has a warning: %s", text)
	}

	p.show("inbox/" + request)
	p.sees("2 approvals by sre (ann, bob)")
	p.until(`!document.body.innerText.includes("can't be approved")`)

	must(t, c.Kill("n1"))
	p.until(`/Connected to n[23]/.test(document.querySelector(".foot").innerText)`)
	c.run("judge", "principal", "restore", "reader") // it waits for a leader
	p.show("people/ann")
	p.click("Lock out ann")
	p.click("Lock out")
	p.sees("ann is suspended and can't act", "the policy lists ann", "Your change took effect, but needs attention")
	p.until(`document.querySelectorAll(".warnings li").length == 2`)
	p.sees("Too few people can approve app.deploy", "Too few people can approve payment.send", "exonode policy amend FILE")
	p.looks("warnings")

	p.show("inbox/" + request)
	p.sees("This request can't be approved now", "Your change took effect")
	p.click("Dismiss")
	p.until(`document.querySelector(".warnings").innerText == ""`)
	p.until(`document.querySelector(%s)?.innerText == "can't be approved"`, "a[href='#inbox/"+request+"'] small")
	p.looks("inbox-stuck")
}

// TestAmendmentBlocksTeam proposes a policy that needs the approval of someone who is suspended. It takes effect at once.
func TestAmendmentBlocksTeam(t *testing.T) {
	t.Parallel()
	const policy = "environment: development\nteams: {sre: [ann, bob]}\nprotect: [{what: app.deploy, approvals: 1, by: sre}]\n"
	c := start(t, lab.Config{Nodes: 1, Principals: true, Policy: []byte(policy)})
	c.run("judge", "principal", "suspend", "ann")
	p := c.open("legislator", "policy/change")
	p.sees("Nothing would change")
	p.fill("Policy", strings.Replace(policy, "approvals: 1", "approvals: 2", 1))
	p.sees("What would change")
	p.fill("Reason", "Four eyes")
	p.click("Propose")
	p.sees("Too few people can approve app.deploy", "ann is suspended")
}

func TestRestoreEndsWarning(t *testing.T) {
	t.Parallel()
	p := start(t, lab.Config{Nodes: 1, Principals: true, Policy: []byte(smallTeam)}).open("judge", "people/ann")
	p.click("Suspend ann")
	p.click("Suspend")
	p.sees("Too few people can approve app.deploy")
	p.click("Close")
	p.click("Restore ann")
	p.sees("This lifts the suspension", "Too few people can approve app.deploy")
	p.press(kb.Tab + kb.Enter)
	p.sees("The suspension is lifted")
	p.lacks("Too few people")
}
