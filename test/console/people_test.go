package console

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/exonode/exonode/chaos/lab"
)

func TestPeople(t *testing.T) {
	t.Parallel()
	o := openOffice(t, "operator", "people")
	o.p.sees("12 principals. None is suspended.", "sre")
	o.p.looks("people")
	o.issueAndRevokeToken()
	o.suspendAndRestore()
	o.lackRoles()
}

// approveLinked approves the request to which the open form links.
func (o *office) approveLinked(who string) {
	o.t.Helper()
	o.p.sees("This needs approval")
	request := requestNumber.FindStringSubmatch(o.p.text(".act"))[1]
	o.p.until(`document.querySelector(".act a").hash == %s`, "#inbox/"+request)
	o.run(who, "request", "approve", request, "--key-file", o.keyFile(who))
}

// accepts reports whether the cluster takes a token for dan's.
func (o *office) accepts(token string) bool {
	cmd := o.command("", "principal", "show")
	cmd.Env = append(cmd.Env, "EXONODE_TOKEN="+token)
	out, err := cmd.Output()
	return err == nil && strings.Contains(string(out), "dan")
}

func (o *office) issueAndRevokeToken() {
	t, p := o.t, o.p
	p.show("people/" + planted)
	p.sees("not a principal's name")
	o.staysText()
	p.show("people")
	p.fill("Name", " dan ")
	p.press(kb.Enter)
	p.sees("This name is not in use")

	p.click("Grant a role to dan")
	p.fill("Role", "reader")
	p.fill("Scope", "nonsense")
	p.click("Grant")
	p.sees("That didn't work", "nonsense")
	p.fill("Scope", "workspace=prod")
	p.fill("Lasts", "28800")
	p.looks("people-grant")
	p.click("Grant")
	p.sees("Waiting for approval", "Grant reader to dan")
	o.approveLinked("approver")
	p.until(`/reader\s+workspace=prod\s+operator\s+.*\d:\d/.test(document.querySelector(".holdings")?.innerText)`)

	p.click("Issue a token to dan")
	p.looks("people-issue")
	p.fill("Purpose", planted)
	p.click("Issue")
	p.sees("It is shown only once", "Issue a token to dan needs 1 approval")
	token := p.text(".secret")
	if saved := p.download("Download"); saved != token+"\n" {
		t.Errorf("the file has %q, and the page %q", saved, token)
	}
	p.looks("people-token")
	o.approveLinked("approver")
	if !o.accepts(token) {
		t.Fatal("the cluster refuses the new token")
	}
	p.click("Close")
	p.until(`!document.body.textContent.includes(%s)`, token)
	o.as("operator", "people/dan")
	o.staysText()
	p.until(`document.querySelector("td[data-label='Last used'] time")`)

	id := strings.Split(token, "_")[1]
	p.click("Revoke token " + id)
	p.click("Cancel")
	p.click("Revoke token " + id)
	p.press(kb.Tab + kb.Enter)
	p.sees("The token is revoked", "No token.")
	if o.accepts(token) {
		t.Error("the cluster accepts the revoked token")
	}
	p.click("Revoke the role reader from dan")
	p.press(kb.Tab + kb.Enter)
	p.sees("The role is revoked", "No role, and no team.")
}

func (o *office) suspendAndRestore() {
	p := o.p
	o.as("judge", "people/reader")
	p.sees("To grant roles, you need the role operator")
	p.click("Suspend reader")
	p.looks("people-suspend")
	p.fill("Lasts", "3600")
	p.click("Suspend")
	p.sees("reader is suspended")
	if out, err := o.command("reader", "list").CombinedOutput(); err == nil || !strings.Contains(string(out), "suspended") {
		o.t.Errorf("a suspended reader lists entries: %v, %s", err, out)
	}
	p.click("Close")
	p.looks("people-suspended")
	p.click("Restore reader")
	p.press(kb.Tab + kb.Enter)
	p.sees("The suspension is lifted", "Not suspended.")
	o.run("reader", "list")

	p.click("Revoke key " + p.text("td[data-label=Key]"))
	p.looks("people-revoke-key")
	p.fill("Reason", "The laptop was stolen")
	p.press(kb.Enter)
	p.sees("The key is revoked")
	if keys := o.run("judge", "key", "list", "reader"); !strings.Contains(keys, "revoked") {
		o.t.Errorf("the key is not revoked: %s", keys)
	}
}

func (o *office) lackRoles() {
	o.as("ann", "people")
	o.p.sees("To see other people, you need the role auditor", "team sre", "To issue tokens, you need the role operator", "Import key")
	o.p.looks("people-self")
	if refused := o.run("auditor", "list", "--workspace", "system", "--kind", "auth.attempt", "--principal", "ann"); strings.Contains(refused, "auth.attempt") {
		o.t.Errorf("the page made calls that were refused: %s", refused)
	}
}

// TestExpiredAccess lets a sender's only role and token expire, until the cluster has dropped both.
func TestExpiredAccess(t *testing.T) {
	t.Parallel()
	c := start(t, lab.Config{Nodes: 1, Principals: true, Chaos: true})
	c.run("operator", "grant", "add", "shop", "submitter", "--for", "1d")
	c.run("operator", "token", "issue", "shop", "--ttl", "1d", "--out", c.Credentials()+"/shop.token")
	c.run("operator", "grant", "add", "intern", "reader", "--for", "1d")
	c.run("operator", "grant", "add", "newcomer", "reader")
	c.restartAhead(3 * day)

	p := c.open("operator", "people")
	p.until(`document.querySelector("a[href='#people/shop'] small")?.innerText == "access expired"`)
	p.until(`document.querySelector("a[href='#people/newcomer'] small").innerText == "no token"`)
	p.show("people/shop")
	p.sees("The access of shop has expired", "operator granted the role submitter for 24 h", "operator issued token")
	p.lacks("Lock out")
	p.looks("people-access-expired")
	if shown := c.run("operator", "principal", "show", "shop"); !strings.Contains(shown, "expired") {
		t.Errorf("the command shows:\n%s", shown)
	}
	id := strings.Split(c.token("shop"), "_")[1]
	p.click("Revoke token " + id)
	p.press(kb.Tab + kb.Enter)
	p.sees("The token is revoked", "shop has no role or token now")
	p.show("people/intern")
	p.sees("intern has no role or token now", "granted the role reader")
}

// TestTokenSurvivesDetour follows the link to a new token's request, and goes back.
func TestTokenSurvivesDetour(t *testing.T) {
	t.Parallel()
	c := start(t, lab.Config{Nodes: 1, Principals: true, Policy: []byte(reviewedPolicy)})
	o := &office{c, c.open("operator", "people/dan")}
	p := o.p
	warnsOnLeaving := `!dispatchEvent(new Event("beforeunload", {cancelable: true}))`
	p.click("Issue a token to dan")
	p.doubleClick("Issue")
	p.sees("It is shown only once")
	token := p.text(".secret")
	request := requestNumber.FindStringSubmatch(p.text(".act"))[1]
	p.click("request " + request)
	p.sees("Who decides")
	p.until(warnsOnLeaving)
	p.eval(nil, `history.back()`)
	p.sees(token)
	o.approveLinked("approver")
	p.sees("This has taken effect", token)
	p.looks("people-token-approved")
	p.download("Download")
	p.until(`!(` + warnsOnLeaving + `)`)
	p.click("Close")
	p.lacks(token)
	if n := p.sentTo("/IssueToken"); n != 1 || !o.accepts(token) {
		t.Errorf("the page has issued %d tokens, or the cluster refuses the one on screen", n)
	}
}

// TestOnlyPossibleActsAreOffered compares the buttons with the rights of a judge, an operator, and an operator with a scope.
func TestOnlyPossibleActsAreOffered(t *testing.T) {
	t.Parallel()
	c := start(t, lab.Config{Nodes: 1, Principals: true, Policy: []byte(reviewedPolicy)})
	o := &office{c, newPage(t)}
	o.approveAll("approver", "operator", "grant", "add", "auditor", "operator", "--scope", "workspace=shop")
	for _, row := range []struct{ who, of, want string }{
		{"judge", "submitter", "Revoke token, Revoke key, Suspend, Lock out"},
		{"judge", "approver", "Revoke token, Issue a token, Revoke key, Suspend, Lock out"},
		{"operator", "submitter", "Revoke the role, Grant a role, Revoke token, Issue a token, Lock out"},
		{"auditor", "submitter", "Grant a role"},
	} {
		o.as(row.who, "people/"+row.of)
		o.p.sees("Suspensions")
		var got string
		o.p.eval(&got, `[...new Set([...document.querySelectorAll(".pane [data-writes]")].map((b) =>
			/^(Revoke (the role|token|key)|\w+ a \w+|Suspend|Lock out)/.exec(b.ariaLabel)[0]))].join(", ")`)
		if got != row.want {
			t.Errorf("for %s, %s is offered %q, want %q", row.of, row.who, got, row.want)
		}
	}
}
