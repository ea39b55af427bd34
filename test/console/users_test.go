package console

import (
	"testing"

	"github.com/chromedp/chromedp/kb"
)

// changeUser follows a link with another user's token, which reloads the page.
func (p *page) changeUser(token, view string) {
	p.t.Helper()
	p.eval(nil, `window.stale = true`)
	p.show("token=" + token + "&to=" + view)
	p.reloaded()
}

// signInAsOther types another user's token into the form, which reloads the page.
func (p *page) signInAsOther(token string) {
	p.t.Helper()
	p.fill("Token", token)
	p.eval(nil, `window.stale = true`)
	p.press(kb.Enter)
	p.reloaded()
}

func TestChangeOfUser(t *testing.T) {
	t.Parallel()
	o := openShop(t, reviewedPolicy, "ann", "inbox")
	c := o.cluster
	p := o.p
	request := o.ask("submitter", "submit", "--kind", "app.deploy", "--subject", "web", "--data", "{}")
	o.submitViews("shop", 1)
	const search = "access?person=customer/7"

	// leaveTraces types a text into each place that keeps one. It ends in a search for that text.
	leaveTraces := func(text string) {
		t.Helper()
		p.show("inbox/" + request)
		p.fill("Reason", text)
		p.show("policy/change")
		p.fill("Policy, in YAML", "# "+text)
		p.show(search)
		p.fill("Reference", text)
		p.tick("Say who acted")
		p.click("Reword the kinds")
		p.fill("app.view", text)
		p.show("events?text=" + text)
		p.sees("No entry")
		p.show("events?actor=" + text)
		p.until(`document.querySelector("[name=actor]").value == %s`, text)
	}
	lacksTrace := func(text, shown string) {
		t.Helper()
		p.until(`document.querySelector(%s)`, shown)
		var found bool
		p.eval(&found, `[location.hash, JSON.stringify(sessionStorage), document.body.textContent,
			...[...document.querySelectorAll("input, textarea")].map((e) => e.value)].some((s) => s.includes(%s))`, text)
		if found {
			t.Errorf("the next user gets %q beside %s", text, shown)
		}
	}
	findsNoTraces := func(text string) {
		t.Helper()
		p.show("inbox/" + request)
		lacksTrace(text, "[name=reason]")
		p.show("policy/change")
		lacksTrace(text, "textarea")
		p.show(search)
		lacksTrace(text, ".answer .stay :checked")
	}

	leaveTraces("trace1")
	p.changeUser(c.token("bob"), "people")
	p.sees("bob")
	for range 2 {
		p.eval(nil, `new Promise((resolve) => { addEventListener("hashchange", () => resolve(), {once: true}); history.back() })`)
		p.until(`location.hash == "#events"`)
		lacksTrace("trace1", "[name=actor]")
	}
	findsNoTraces("trace1")

	// The token is refused. Its owner continues where they were, and another person doesn't.
	refuse := func() {
		t.Helper()
		p.eval(nil, `import("./session.js").then(({signIn}) => signIn(%s))`, c.token("bob")+"x")
		p.sees("Your token is not valid")
	}
	leaveTraces("trace2")
	refuse()
	p.fill("Token", c.token("bob"))
	p.press(kb.Enter)
	p.until(`!document.querySelector(".sign-in") && location.hash == "#events?actor=trace2"`)
	p.show(search)
	p.until(`document.querySelector("[name=reference]")?.value == "trace2"`)
	p.show("events?actor=trace2")
	refuse()
	p.signInAsOther(c.token("operator"))
	lacksTrace("trace2", "[name=actor]")
	p.changeUser(c.token("ann"), "inbox")
	findsNoTraces("trace2")

	p.fill("Reference", "trace3")
	p.show("events?actor=trace3")
	p.eval(nil, `window.stale = true`)
	p.click("Sign out")
	p.reloaded()
	lacksTrace("trace3", ".sign-in")
}
