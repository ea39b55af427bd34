package console

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/test/kit/level"
	"github.com/exonode/exonode/test/kit/processes"
)

func TestSignIn(t *testing.T) {
	level.Smoke(t)
	t.Parallel()
	c := start(t, lab.Config{Principals: true})
	p := newPage(t)
	p.visit("http://" + c.Addrs()[0] + "/")
	p.sees("Paste your token")
	p.looks("sign-in")
	p.fill("Token", "secret")
	p.press(kb.Enter)
	p.sees("A token begins with exo_")
	p.fill("Token", c.token("operator")[:20])
	p.press(kb.Enter)
	p.sees("the token is incomplete or mistyped")
	p.fill("Token", c.token("operator")+"x")
	p.press(kb.Enter)
	p.sees("unknown or revoked")
	p.fill("Token", ` "Bearer `+c.token("operator")+`" `)
	p.press(kb.Enter)
	p.sees("Connected to n1", "operator")

	brief := regexp.MustCompile(`exo_\w+`).FindString(c.run("operator", "token", "issue", "operator", "--ttl", "15s"))
	p.show("token=" + brief + "&to=events")
	p.until(`location.hash == "#events" && sessionStorage.token == %s && localStorage.length == 0`, brief)
	p.sees("Your token has expired", "Signed out")
	p.until(`Object.keys(sessionStorage).join() == "owner"`)
	for _, r := range p.requests() {
		if referrer, _ := r.Headers["Referer"].(string); strings.Contains(r.URL+referrer, "exo_") {
			t.Errorf("a token is in the address or referrer of %s", r.URL)
		}
	}
}

// TestNewcomer starts without a token, as the address that `exonode dev` prints does.
func TestNewcomer(t *testing.T) {
	t.Parallel()
	c := dev(t, lab.Config{Nodes: 3, Policy: []byte(reviewedPolicy)})
	o := &office{c, c.open("", "inbox")}
	p := o.p
	request := o.ask("submitter", "submit", "--kind", "app.deploy", "--subject", "web", "--data", "{}")
	p.sees("app.deploy: web")
	p.click("Sign in")
	p.click("Cancel")
	p.sees("app.deploy: web")

	// Typed text survives a refused token, but not a change of user.
	p.show("policy/change")
	p.fill("Policy, in YAML", "# half typed")
	p.click("Sign in")
	p.signInAsOther(c.token("legislator"))
	p.show("policy/change")
	p.sees("Propose")
	p.until(`document.querySelector("textarea")?.value.includes("sre") && !document.querySelector("textarea").value.includes("half typed")`)
	p.changeUser(c.token("bob"), "inbox/"+request)
	p.sees("Import key")
	p.fill("Reason", "half typed")
	p.show("token=" + c.token("bob") + "x&to=inbox/" + request)
	p.sees("Your token is not valid")
	p.fill("Token", c.token("bob"))
	p.press(kb.Enter)
	p.until(`!document.querySelector(".sign-in") && document.querySelector("[name=reason]")?.value == "half typed"`)
	o.importKey(o.keyFile("bob"))
	p.click("Approve")
	p.sees("You approved the request")
}

// TestLinkToRequest follows the link that an agent gets from a trial cluster. The link has no token.
func TestLinkToRequest(t *testing.T) {
	t.Parallel()
	policy, approver := codingAgent(t)
	c := dev(t, lab.Config{Nodes: 1, Policy: policy})
	link := func(command string) string {
		hook := exec.Command(filepath.Join(filepath.Dir(processes.Binary(t)), "exoguard"), "hook", "claude-code", "--wait", "0s", "--timeout", "1m",
			"--addr", c.Addrs()[0], "--state", t.TempDir(), "--token-file", filepath.Join(c.Credentials(), "submitter.token"))
		hook.Env = lab.Environment()
		hook.Stdin = strings.NewReader(`{"hook_event_name":"PreToolUse","cwd":"/shop","tool_name":"Bash","tool_input":{"command":"` + command + `"}}`)
		out, err := hook.Output()
		must(t, err)
		return regexp.MustCompile(`http://\S+`).FindString(string(out))
	}
	p := newPage(t)
	o := &office{c, p}
	p.visit(link("rm -r src"))
	p.sees("What would run", "rm -r src", "You need the token of "+approver)
	if text := p.text("body"); strings.Contains(text, "Nothing waits for you") {
		t.Error(text)
	}
	p.looks("link")
	p.click("Sign in to approve")
	p.looks("link-sign-in")
	p.signInAsOther(c.token(approver))
	p.sees("rm -r src", "Import key")
	o.importKey(o.keyFile(approver))
	p.looks("link-signed-in")
	p.click("Approve")
	p.sees("You approved the request")

	// The next link opens in a new tab of the same browser.
	tab := &page{t: t}
	tab.ctx, _ = chromedp.NewContext(p.ctx)
	must(t, chromedp.Run(tab.ctx))
	tab.visit(link("git reset --hard"))
	tab.sees("git reset --hard", "Decisions are signed with your key")
	tab.click("Approve")
	tab.sees("You approved the request")
}

func TestLostNodes(t *testing.T) {
	t.Parallel()
	c := start(t, lab.Config{Principals: true})
	p := c.open("operator", "policy")
	p.sees("Connected to n1", "policy took effect")
	p.show("overview")
	p.sees("Events per second")

	var views []string
	p.eval(&views, `[...document.querySelectorAll(".top nav a")].map((a) => a.hash.slice(1))`)
	if !slices.Contains(views, "events") {
		t.Fatalf("the views are %q", views)
	}
	// The page loads all views soon after its start. Only the first node can serve them.
	p.until(`%s.every((view) => performance.getEntriesByName(new URL("views/" + view + ".js", location)).length)`, views)
	p.eval(nil, `Promise.all(%s.map((view) => import("./views/" + view + ".js"))).then(() => {})`, views)
	must(t, c.Kill("n1"))
	p.until(`/Connected to n[23]/.test(document.body.innerText)`)

	everywhere := func(name string, texts ...string) {
		t.Helper()
		for _, view := range views {
			p.show(view)
			p.until(`document.querySelector(".top [aria-current]").hash == location.hash`)
			p.sees(texts...)
			if text := p.text("body"); strings.Contains(text, "Connected to") || strings.Contains(text, "is healthy") {
				t.Errorf("%s, %s:\n%s", name, view, text)
			}
			if *shots != "" {
				p.looks(name + "-" + view)
			}
		}
	}
	p.show("events")
	p.sees("There are no events yet")
	must(t, c.Kill("n2"))
	must(t, c.Pause("n3"))
	p.sees("No node answers")
	p.looks("disconnected")
	everywhere("lost", "No node answers", "This page shows the cluster as of", "Disconnected")
	p.show("policy")
	p.sees("This loads when a node answers again")
	p.looks("lost-loading")

	must(t, c.Resume("n3"))
	everywhere("leaderless", "The cluster has no leader", "n3 has no leader")

	// Reading needs no quorum.
	p.show("policy")
	p.sees("policy took effect")
}

// TestSignOutWithoutNode signs out after the page's node has failed, and then after all have.
func TestSignOutWithoutNode(t *testing.T) {
	t.Parallel()
	c := start(t, lab.Config{Principals: true})
	p := c.open("operator", "people")
	p.sees("Connected to n1", "legislator2")
	must(t, c.Kill("n1"))
	p.until(`/Connected to n[23]/.test(document.body.innerText)`)
	p.eval(nil, `window.stale = true`)
	p.click("Sign out")
	p.reloaded()
	p.sees("Paste your token")
	p.fill("Token", c.token("auditor"))
	p.press(kb.Enter)
	p.sees("legislator2")

	must(t, c.Kill("n2"))
	must(t, c.Kill("n3"))
	p.sees("No node answers")
	p.click("Sign out")
	p.sees("Paste your token")
	p.until(`!document.body.textContent.includes("legislator2") && !sessionStorage.token`)
	must(t, c.StartAll(t.Context()))
	p.signInAsOther(c.token("auditor"))
	p.sees("legislator2")
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestStaleNode slows a follower's disk. The node still has a leader, but falls behind it.
func TestStaleNode(t *testing.T) {
	t.Parallel()
	c := dev(t, lab.Config{Nodes: 3})
	_ = c.command("", "chaos", "--dir", c.Dir(), "transfer", "n2").Run() // fails if n2 leads already
	c.run("", "chaos", "--dir", c.Dir(), "leads", "n2")
	p := c.open("operator", "events")
	p.sees("Connected to n1")
	p.eval(nil, `window.anywhere = fetch; window.fetch = (url, o) => String(url).startsWith(location.origin) ? anywhere(url, o) : Promise.reject(); 0`)
	c.run("", "chaos", "--dir", c.Dir(), "disk", "n1", "slow", "9s", "raft-log")
	for began := time.Now(); !strings.Contains(p.text(".banner"), "n1 is behind the cluster"); {
		if time.Since(began) > patience {
			t.Fatal("the page has no banner")
		}
		c.run("submitter", "--addr", c.Addrs()[1], "submit", "--kind", "app.note", "--data", "{}")
	}
	p.looks("stale")
	p.eval(nil, `window.fetch = anywhere; 0`)
	p.until(`/Connected to n[23]/.test(document.querySelector(".foot").textContent) && !document.querySelector(".banner").textContent`)
	c.run("", "chaos", "--dir", c.Dir(), "heal")
}
