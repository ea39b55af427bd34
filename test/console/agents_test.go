package console

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chaos/lab"
)

const agentPolicy = `environment: development
teams: {sre: [ann, bob]}
protect:
  - {what: agent.tool, if: "has(command) && command.matches('rm -|push')", by: sre}
  - {what: agent.tool, if: "has(command) && command.contains('settings.json')", deny: Leave the guard's settings alone}
  - {what: payment.send, if: amount > 1000, by: sre}
`

// answer has the members of a permit and of an error.
type answer struct{ Permit, Call, Sequence uint64 }

func (o *office) post(path string, body any) (a answer) {
	o.t.Helper()
	text, err := json.Marshal(body)
	must(o.t, err)
	req, err := http.NewRequestWithContext(o.t.Context(), http.MethodPost, "http://"+o.Addrs()[0]+path, strings.NewReader(string(text)))
	must(o.t, err)
	req.Header = http.Header{"Authorization": {"Bearer " + o.token("submitter")}, "Content-Type": {"application/json"}}
	res, err := http.DefaultClient.Do(req)
	must(o.t, err)
	defer res.Body.Close()
	must(o.t, json.NewDecoder(res.Body).Decode(&a))
	return a
}

// call asks for a shell command, as exoguard does.
func (o *office) call(attempt, command string) answer {
	o.t.Helper()
	arguments, err := json.Marshal(map[string]any{"tool": "Bash", "action": "shell", "cwd": "/home/ann/shop", "command": command, "paths": []string{}})
	must(o.t, err)
	return o.post(api.PermitsPath, api.Call{Source: "exoguard:claude-code", Kind: "agent.tool", Subject: "Bash", Session: "3f2a/9c", Attempt: attempt, Arguments: arguments})
}

func (o *office) report(permit uint64, outcome api.Outcome) {
	o.t.Helper()
	o.post(fmt.Sprintf("%s/%d/outcome", api.PermitsPath, permit), api.CallReport{Outcome: outcome})
}

// onScreen is a script's function that reports whether nothing hides a corner of an element.
const onScreen = `((e) => {
	const box = e?.getBoundingClientRect();
	return box && [[box.left + 4, box.top + 4], [box.right - 4, box.bottom - 4]].every(([x, y]) => e.contains(document.elementFromPoint(x, y)));
})`

func TestReasonAndRetraction(t *testing.T) {
	t.Parallel()
	policy := strings.Replace(agentPolicy, "by: sre}", "by: sre, description: Removing <b>folders</b>}", 1)
	c := start(t, lab.Config{Nodes: 1, Principals: true, Policy: []byte(policy)})
	o := &office{c, c.open("ann", "inbox")}
	p := o.p
	request := o.call("a", "rm -rf src").Sequence
	for _, view := range []string{"policy", fmt.Sprint("inbox/", request)} {
		p.eval(nil, `void (window.previous = document.querySelector("main > .view"))`)
		p.show(view)
		p.until(`!window.previous?.isConnected`) // both views have the same texts
		p.sees("Removing <b>folders</b>", "Condition")
		const fold = `[...document.querySelectorAll("summary")].find((s) => s.innerText == "Condition")`
		const shown = fold + `.closest("section").innerText.includes("command.matches('rm -|push')")`
		p.until("!" + shown)
		p.eval(nil, fold+".click()")
		p.until(shown)
	}
	o.run("ann", "request", "reject", fmt.Sprint(request), "--key-file", o.keyFile("ann"), "--reason", "not yet")
	p.sees("The same call is refused until")
	p.click("Take back")
	p.sees("The rejection was taken back")
	p.show(fmt.Sprint("inbox/", o.call("b", "rm -rf src").Sequence))
	p.sees("Still needs")
}

// Programs may compare the API's "(redacted)", so only the console says "erased".
func TestErasedCall(t *testing.T) {
	t.Parallel()
	c := start(t, lab.Config{Nodes: 1, Principals: true, Policy: []byte(agentPolicy)})
	o := &office{c, c.open("auditor", "overview")}
	permitted := o.call("a", "go test ./...")
	o.report(permitted.Permit, api.Succeeded)
	c.run("operator", "redact", fmt.Sprint(permitted.Call), "--reason", "ticket 9", "--yes")
	o.p.show("agents")
	o.p.sees("(erased)")
	var summary string
	o.p.eval(&summary, `import("./api.js").then(({get}) => get("/v1/calls", {})).then(({calls}) => calls[0].summary)`)
	if summary != "(redacted)" {
		t.Errorf("the API's summary is %q, want (redacted)", summary)
	}
}

// TestApproverOnPhone follows links to requests, decides them, and then reads the agent's session.
func TestApproverOnPhone(t *testing.T) {
	t.Parallel()
	o := &office{start(t, lab.Config{Nodes: 1, Principals: true, Policy: []byte(agentPolicy)}), newPage(t)}
	p, phone := o.p, chromedp.EmulateViewport(390, 664)
	const short = "rm -rf build " + planted
	long := "git push --force origin main\n" + strings.Repeat("echo one of many harmless lines\n", 40) + "echo the end"
	o.report(o.call("a", "go test ./...").Permit, api.Succeeded)
	o.call("b", "echo {} > ~/.claude/settings.json")
	first, second := o.call("c", short).Sequence, o.call("d", long).Sequence
	o.ask("submitter", "submit", "--kind", "payment.send", "--data", `{"payee":"ACME","amount":1500,"currency":"EUR"}`)

	p.do(phone)
	p.visit(address(o.Addrs()[0], "", fmt.Sprint("inbox/", first)))
	p.fill("Token", o.token("ann"))
	p.eval(nil, `document.querySelector("[name=stay]").click()`)
	p.press(kb.Enter)
	o.importKey(o.keyFile("ann"))
	p.sees("never leaves this browser", "within 1h of the approval", "command.matches('rm -|push')")
	p.until(`[".runs", "button.main"].every((s) => ` + onScreen + `(document.querySelector(s))) && document.querySelector(".more").hidden`)
	p.shoot("phone-short")
	p.click("Approve")
	p.sees("You approved", "waits for the caller")
	permit := o.call("e", short).Permit
	o.report(permit, api.Failed)
	p.sees("The operation failed", "rm -rf build")
	o.staysText()
	p.shoot("phone-decided")

	// Without its session storage, the tab is like a new one.
	p.eval(nil, `sessionStorage.clear()`)
	p.visit("about:blank")
	p.visit(address(o.Addrs()[0], "", fmt.Sprint("inbox/", second)))
	p.sees("never leaves this browser", "There is more below")
	p.until(onScreen + `(document.querySelector("button.main:enabled"))`)
	p.shoot("phone-long")
	p.click("There is more below. Show the end")
	p.until(`document.querySelector(".more").hidden && document.querySelector(".runs").getBoundingClientRect().bottom <= document.querySelector(".decide").getBoundingClientRect().top`)
	p.show("inbox")
	p.until(`["git push --force", "amount: 1500 EUR, payee: ACME"].every((text) => document.querySelector(".queue")?.innerText.includes(text)) && document.querySelector(".queue [name=stay]").checked`)
	p.looks("inbox-rows")

	const kept = `import("./device.js").then((d) => d.stored("readonly", (s) => s.getAll()))`
	var readable bool
	p.eval(&readable, kept+`.then((all) => all.length != 2 || localStorage.length > 0 || all.some((x) => x.key.extractable || (JSON.stringify(x) + new TextDecoder().decode(x.sealed)).includes("exo_")))`)
	if readable {
		t.Error("the device doesn't hold just a key and a token that scripts can't read")
	}
	p.eval(nil, `window.stale = true`)
	p.click("Sign out")
	p.reloaded()
	p.sees("Paste your token")
	var left int
	p.eval(&left, kept+`.then((all) => all.length)`)
	if left > 0 {
		t.Errorf("%d secrets are left after signing out", left)
	}

	o.as("auditor", "overview")
	p.click("Agents")
	p.sees("submitter, 4 calls, 1 waiting")
	p.until(`/succeeded.*go test.*denied.*Leave the guard's.*failed.*rm -rf.*Approved by ann.*waits for approval.*git push/s.test(document.querySelector(".calls")?.innerText)`)
	o.staysText()
	o.run("bob", "request", "reject", fmt.Sprint(second), "--key-file", o.keyFile("bob"), "--reason", "never force")
	o.call("f", "git status")
	p.sees("Rejected by bob: “never force”", "git status", "started")
	p.eval(nil, `document.querySelector(".queue a").click()`)
	p.looks("agents")
	p.show("policy")
	p.sees("denied: “Leave the guard's settings alone”")
	p.show(fmt.Sprint("events/", first))
	p.sees("which was true: 1 approval by sre", "which was false")
}
