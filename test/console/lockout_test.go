package console

import (
	"regexp"
	"strings"
	"testing"

	"github.com/exonode/exonode/chaos/lab"
)

// guardedTokens needs an approval to issue a token, and to revoke one.
const guardedTokens = `environment: production
teams: {security: [ann, bob]}
protect: [{what: auth.token.revoke, by: security}]
`

// TestJoinAndLockOut approves a token with its role, and then locks its owner out although the token's revocation waits.
func TestJoinAndLockOut(t *testing.T) {
	t.Parallel()
	c := start(t, lab.Config{Nodes: 1, Principals: true, Policy: []byte(guardedTokens)})
	o := &office{c, c.open("approver", "people/approver")}
	p := o.p
	o.importKey(o.keyFile("approver"))
	p.sees("Remove key")

	out, _ := o.command("operator", "token", "issue", "dan", "--role", "reader", "--out", o.Credentials()+"/dan.token").CombinedOutput() // it waits
	p.show("inbox/" + regexp.MustCompile(`valid once request (\d+)`).FindStringSubmatch(string(out))[1])
	p.sees("Issue a token to dan, with the role reader", "role reader (scope: everything) to dan", "whose holder acts as dan")
	p.lacks("Grant reader to dan") // the list has one item for both
	p.looks("inbox-token-with-role")
	p.click("Approve")
	p.sees("You approved the request, and request")
	o.run("dan", "head")

	late := o.ask("operator", "token", "issue", "dan")
	o.as("operator", "people/dan")
	p.click("Lock out dan")
	p.click("Lock out")
	p.sees("dan can still act", "needs the role judge", "Waiting for approval", "request "+late+" (Issue a token to dan)", "role reader")
	p.looks("people-lock-out")
	if requests := o.run("operator", "request", "list"); strings.Contains(requests, "auth.token.issue") {
		t.Errorf("the token is still pending:\n%s", requests)
	}

	o.as("judge", "people/dan")
	p.click("Lock out dan")
	p.click("Lock out")
	p.sees("dan is suspended and can't act, but 1 part")
	p.click("Close")
	o.approveAll("ann", "judge", "principal", "lock-out", "dan", "--yes")
	p.sees("dan is locked out.")
	if out, err := o.command("dan", "principal", "show").CombinedOutput(); err == nil {
		t.Errorf("the cluster still accepts the leaver's token: %s", out)
	}
}
