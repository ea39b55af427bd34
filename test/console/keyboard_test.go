package console

import (
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/exonode/exonode/chaos/lab"
)

// tabTo waits for a control whose name starts with a text, and presses Tab until that has the focus, and shows it.
func (p *page) tabTo(name string) {
	p.t.Helper()
	const named = `(e) => e.checkVisibility() && !e.matches(":disabled") && e.matches("a, button, input, select, textarea, summary") &&
		(e.ariaLabel ?? e.labels?.[0]?.textContent ?? e.textContent).trim().startsWith(%s)`
	p.until(`[...(document.querySelector("dialog") ?? document).querySelectorAll("*")].some(`+named+`)`, name)
	for range 200 {
		var reached bool
		p.eval(&reached, `(`+named+`)(document.activeElement)`, name)
		if reached {
			p.until(`((e) => [e, ...e.labels ?? []].some((part) => getComputedStyle(part).outlineStyle != "none"))(document.activeElement)`)
			return
		}
		p.press(kb.Tab)
	}
	p.t.Fatalf("Tab never reaches %q. The page says:\n%s", name, p.text("body"))
}

// use reaches a control with Tab, and presses keys there.
func (p *page) use(name, keys string) {
	p.t.Helper()
	p.tabTo(name)
	p.press(keys)
}

// TestKeyboardAlone signs in, changes a person, finds and erases an event, and decides a request, all without the mouse.
func TestKeyboardAlone(t *testing.T) {
	t.Parallel()
	const policy = "environment: development\nteams: {sre: [ann, bob]}\nprotect: [{what: app.deploy, by: sre}]\n"
	c := start(t, lab.Config{Nodes: 1, Principals: true, Policy: []byte(policy)})
	o := &office{c, c.open("", "overview")}
	p := o.p
	o.run("submitter", "submit", "--kind", "app.view", "--subject", "customer/7", "--data", "{}")
	p.use("Token", c.token("operator")+kb.Enter)

	p.use("People", kb.Enter)
	p.use("reader", kb.Enter)
	p.use("Grant a role to reader", kb.Enter)
	p.use("Scope", "workspace=prod"+kb.Enter)
	p.sees("The role is granted")
	p.press(kb.Escape)
	p.until(`document.activeElement.ariaLabel == "Grant a role to reader"`)

	p.use("Events", kb.Enter)
	p.use("Subject", "customer/7"+kb.Enter)
	p.until(`location.hash.includes("customer") && ` + rows + `.length == 1`)
	p.use("Erase…", kb.Enter)
	p.use("Reason", "ticket 12")
	p.use("I understand", " ")
	p.use("Erase 1 payload", kb.Enter)
	p.sees("is erased from every node")
	p.use("Download confirmation", kb.Escape)
	p.until(`!document.querySelector("dialog") && document.activeElement.textContent == "Erase…"`)

	p.eval(nil, `window.stale = true`)
	p.use("Sign out", kb.Enter)
	p.reloaded()
	request := o.ask("submitter", "submit", "--kind", "app.deploy", "--subject", "web", "--data", "{}")
	p.use("Token", c.token("ann")+kb.Enter)
	p.use("Inbox", kb.Enter)
	p.tabTo("Import key")
	p.do(chromedp.SetUploadFiles("input[type=file]", []string{o.keyFile("ann")}, chromedp.ByQuery)) // the system's dialog
	p.use("Reason", "not today")
	p.use("Reject", kb.Enter)
	p.sees("Request " + request + " was rejected by ann: not today")
}
