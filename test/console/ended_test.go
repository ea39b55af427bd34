package console

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/chaos/lab"
)

// TestRequesterFindsEndedRequests keeps the Inbox open for a requester who may read no entry.
func TestRequesterFindsEndedRequests(t *testing.T) {
	t.Parallel()
	c := start(t, lab.Config{Nodes: 1, Principals: true, Policy: []byte(reviewedPolicy)})
	c.run("submitter", "grant", "revoke", "submitter", "reader")
	o := &office{c, c.open("submitter", "inbox")}
	p := o.p
	deploy := func(who, subject string) string {
		return o.ask(who, "submit", "--kind", "app.deploy", "--subject", subject, "--data", "{}")
	}
	o.run("ann", "request", "withdraw", deploy("ann", "of ann"))
	rejected, approved := deploy("submitter", "web"), deploy("submitter", "search")
	deploy("submitter", "billing")
	p.sees("app.deploy: billing")
	p.lacks("Your ended requests")
	o.run("bob", "request", "reject", rejected, "--key-file", o.keyFile("bob"), "--reason", "not on a Friday "+planted)
	o.run("bob", "request", "approve", approved, "--key-file", o.keyFile("bob"), "--yes")
	p.sees("Your ended requests", "It was rejected by bob: not on a Friday", "It was approved.")
	o.staysText()

	o.as("submitter", "inbox")
	p.sees("It was rejected by bob")
	if text := p.text(".ended"); strings.Contains(text, "of ann") || strings.Contains(text, "billing") {
		t.Errorf("the list has another's request, or a pending one:\n%s", text)
	}
	p.looks("inbox-own-ended")
	p.eval(nil, `document.querySelector(%s).click()`, ".ended a[href='#inbox/"+rejected+"']")
	p.sees("Request " + rejected + " was rejected by bob")
}

// propose changes a text in the editor's policy, proposes that, and returns the request.
func (o *office) propose(from, to, reason string) string {
	o.t.Helper()
	p := o.p
	p.until(`document.querySelector("textarea")?.value.includes(%s)`, from)
	var text string
	p.eval(&text, `document.querySelector("textarea").value`)
	p.fill("Policy", strings.Replace(text, from, to, 1))
	p.sees("What would change")
	p.fill("Reason", reason)
	p.click("Propose")
	p.sees("It waits for approval")
	return requestNumber.FindStringSubmatch(p.text(".editor form"))[1]
}

// TestAmendmentWaitsADay moves the node's clock. The editor stays open while one proposal is vetoed and another takes effect.
func TestAmendmentWaitsADay(t *testing.T) {
	t.Parallel()
	c := start(t, lab.Config{Nodes: 1, Principals: true, Chaos: true, Policy: []byte(reviewedPolicy)})
	o := &office{c, c.open("legislator", "policy/change")}
	p := o.p
	first := c.run("legislator", "policy", "show")
	p.sees("Nothing would change")
	p.fill("Policy", strings.Replace(first, "bob", "bob, legislater", 1))
	p.sees("1 possible mistake", "no principal is called legislater", "The nearest name is legislator")
	p.looks("policy-unknown-member")
	p.click("Start from the policy in force")
	p.sees("Nothing would change")

	vetoed := o.propose("1000", "2000", "Fewer approvals")
	var veto struct{ Sequence int }
	out, _ := c.command("judge", "veto", vetoed, "--reason", "Large payments need four eyes", "--yes", "-o", "json").Output() // it waits
	must(t, json.Unmarshal(out, &veto))
	o.run("judge2", "request", "approve", fmt.Sprint(veto.Sequence), "--key-file", o.keyFile("judge2"), "--yes")
	p.sees("This has not taken effect", "Request "+vetoed+" was vetoed", "Large payments need four eyes")
	p.lacks("It waits for approval")

	request := o.propose("2000", "500", "More approvals")
	judge := c.open("judge", "inbox/"+request)
	judge.sees("You can't approve", "it needs the role legislator.")
	o.run("legislator2", "request", "approve", request, "--key-file", o.keyFile("legislator2"), "--yes")
	p.sees("Request " + request + " takes effect after")
	c.restartAhead(23 * time.Hour)
	judge.visit("about:blank")
	judge.visit(address(c.Addrs()[0], c.token("judge"), "inbox/"+request))
	judge.sees("Approved. It commits after")
	if now := c.run("legislator", "policy", "show"); now != first {
		t.Fatalf("the policy has changed within 23 hours:\n%s", now)
	}
	c.restartAhead(25 * time.Hour)
	p.sees("This has taken effect")
	judge.sees("Request "+request+" was approved", "More approvals", "The proposed change from policy 1", "amount > 500")

	// A text from the earlier policy would undo that change.
	p.fill("Policy", first+"norm: 0.7\n")
	p.sees("would undo later changes")
	p.click("Start from the policy in force")
	p.sees("This is the same as policy 2")
	p.looks("policy-started-again")
	p.click("Bring back my text")
	p.sees("would undo later changes")

	// The vetoed proposal is still compared with the policy of its day.
	p.show("inbox/" + vetoed)
	p.sees("You asked: “Fewer approvals”", "was vetoed", "from policy 1", "− protect[payment.send if amount > 1000", "+ protect[payment.send if amount > 2000")
	p.until(`document.querySelector(".ended").innerText.includes("Large payments need four eyes")`)
	p.looks("inbox-vetoed-amendment")
}
