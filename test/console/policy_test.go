package console

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/exonode/exonode/chaos/lab"
)

const paymentsPolicy = `environment: production
protect:
  - {what: app.deploy, approvals: 1, by: sre}
  - {what: payment.send, if: amount > 1000, approvals: 2, by: finance}
  - {what: payment.send, if: "payee == '<b>Mallory</b>'", by: sre, ttl: 2h}
kinds: {payment.send: {facts: [amount, payee]}}
teams: {sre: [ann, bob], finance: [eve, joe, kim]}
overrides: [{kind: chain.release, at_least: escalate}]
rules:
  - {id: tool.marked, branch: executive, severity: warning, when: "subject == '<img src=x>'"}
approvals:
  - {gate: governance.amend, roles: [legislator], ttl: 7d}
`

// policyCluster is a cluster with paymentsPolicy, and one entry for each type of verdict.
type policyCluster struct {
	*cluster
	paid, held, warned, risky, denied int
}

func TestPolicy(t *testing.T) {
	t.Parallel()
	c := &policyCluster{cluster: start(t, lab.Config{Principals: true, Policy: []byte(paymentsPolicy)})}
	const tool = `"type": "tool.execute", "data": {"tool": "deploy", "args_hash": "00", "agent_id": "a1"}`
	c.paid = c.event(`"type": "payment.send", "data": {"amount": 700, "payee": "ACME"}`)
	c.held = c.event(`"type": "payment.send", "data": {"amount": 1500, "payee": "<b>Mallory</b>"}`)
	c.warned = c.event(tool + `, "subject": "<img src=x>"`)
	c.risky = c.event(tool + `, "effect": "risk=0.6"`)
	c.denied = c.event(tool + `, "effect": "risk=0.8"`)
	for range 4 {
		c.event(`"type": "payment.send", "data": {"amount": 800, "payee": "ACME"}`)
	}
	c.run("approver", "request", "approve", fmt.Sprint(c.risky), "--key-file", filepath.Join(c.Credentials(), "approver.key"), "--yes")
	p := c.open("legislator", "policy")
	c.inForce(p)
	c.verdicts(p)
	c.access()
	c.candidates(p)
	c.amend(p)
}

// TestPolicyOperations checks that the page doesn't claim more than the cluster enforces.
func TestPolicyOperations(t *testing.T) {
	t.Parallel()
	const policy = "environment: production\nteams: {sre: [ann, bob]}\nprotect: [{what: cluster.peer.keys, by: sre}, {what: cluster.transfer}]"
	c := start(t, lab.Config{Principals: true, Policy: []byte(policy)})
	p := c.open("legislator", "policy")
	p.sees("Policy 1 protects cluster.peer.keys.", "The item for cluster.transfer never applies")
	p.looks("policy-gaps")
	p.click("Operations of the cluster")
	p.sees("rotate a node's keys", "1 approval by sre (ann, bob)", "never waits: it must stop an attacker at once")
	p.eval(nil, `void (onresize = () => document.querySelector(".operations").scrollIntoView())`)
	p.looks("policy-operations")
	p.eval(nil, `onresize = null`)
	p.show("policy/change")
	p.click("What one person can do alone")
	p.sees("One person alone can rotate the cluster's secret")
}

// call sends a request to the second node, and returns the response's status and body.
func (c *policyCluster) call(who, method, path, contentType, body string) (int, string) {
	c.t.Helper()
	req, err := http.NewRequestWithContext(c.t.Context(), method, "http://"+c.Addrs()[1]+path, strings.NewReader(body))
	must(c.t, err)
	req.Header.Set("Authorization", "Bearer "+c.token(who))
	req.Header.Set("Content-Type", contentType)
	res, err := http.DefaultClient.Do(req)
	must(c.t, err)
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	must(c.t, err)
	return res.StatusCode, string(text)
}

// event submits an event, and returns its entry, or the one that holds or denies it.
func (c *policyCluster) event(fields string) int {
	c.t.Helper()
	_, text := c.call("submitter", "POST", "/v1/events", "application/cloudevents+json", fmt.Sprintf(`{"specversion": "1.0", "source": "shop", "id": %q, %s}`, rand.Text(), fields))
	var ack struct{ Sequence int }
	if err := json.Unmarshal([]byte(text), &ack); err != nil || ack.Sequence == 0 {
		c.t.Fatalf("%s: %s", fields, text)
	}
	return ack.Sequence
}

// mount shows a part that other views use, in place of the view.
func mount(p *page, part string, argument any) {
	p.t.Helper()
	p.eval(nil, `import("./" + %[1]s + ".js").then((module) => {
		window.part?.remove();
		document.querySelector(".view").hidden = true;
		window.part = document.querySelector("main").appendChild(document.createElement("div"));
		part.className = "page";
		part.append(module[%[1]s](%[2]s, new AbortController().signal));
	})`, part, argument)
}

func unmount(p *page) {
	p.t.Helper()
	p.eval(nil, `part.remove(); document.querySelector(".view").hidden = false`)
}

// noMarkup checks that no text of the policy or of an event has become an element.
func noMarkup(p *page) {
	p.t.Helper()
	p.until(`![...document.querySelectorAll("main img, main b")].some((e) => e.tagName == "IMG" || e.textContent == "Mallory")`)
}

func (c *policyCluster) inForce(p *page) {
	p.sees("Policy 1 protects app.deploy and payment.send.", "2 approvals by finance (eve, joe, kim)", "payee == '<b>Mallory</b>'", "within 2 hours", "subject == '<img src=x>'")
	noMarkup(p)
	if text := p.text(".sections"); strings.Contains(text, "agent.elevate") || !strings.Contains(text, "tool.marked") {
		c.t.Errorf("want the policy's own rules without the built-in gates, got:\n%s", text)
	}
	p.looks("policy")
	p.click("Built-in gates and rules")
	p.eval(nil, `void (onresize = () => document.querySelector(".built-in").scrollIntoView())`)
	p.looks("policy-rules")
	p.eval(nil, `onresize = null`)
	if got, want := p.download("Download"), c.run("legislator", "policy", "show"); got != want {
		c.t.Errorf("the page saves\n%s\nbut the command prints\n%s", got, want)
	}
	p.click("agent.elevate")
	p.sees("Capability elevation", "above 0.55", "Needs 1 approval by approver (approver")
	p.press(kb.ArrowDown + kb.Enter)
	p.until(`location.hash == "#policy/agent.kill"`)
	p.show("policy/event.submit")
	p.sees("If amount > 1000: needs 2 approvals by finance (eve, joe, kim).", "Otherwise: permitted.")
	p.show("policy/config.mutate")
	p.sees("Runtime config change")
	p.looks("policy-gate")
	p.show("policy/<img src=x>")
	p.sees("No kind passes a gate named <img src=x>")
	p.show("policy")
}

func (c *policyCluster) verdicts(p *page) {
	var granted struct{ Entries []struct{ Sequence int } }
	_, text := c.call("auditor", "GET", "/v1/entries?kind=tool.execute&reverse&limit=1", "", "")
	must(c.t, json.Unmarshal([]byte(text), &granted))
	for _, test := range []struct {
		name     string
		sequence int
		want     []string
	}{
		{"permitted", c.paid, []string{"allowed this event", "amount > 1000, which was false", "amount was 700"}},
		{"held", c.held, []string{"Needed approval", "amount > 1000, which was true: 2 approvals by finance", `payee was "<b>Mallory</b>"`}},
		{"warned", c.warned, []string{"Permitted, with a warning", "tool.marked warns", "subject == '<img src=x>'", "below 0.55"}},
		{"denied", c.denied, []string{"Denied", "denies an event if the risk is above 0.75. Here it was 0.80."}},
		{"approved", granted.Entries[0].Sequence, []string{"Permitted, after approval", "requires approval if the risk is above 0.55. Here it was 0.60.", "0.61"}},
		{"none", 0, []string{"entry 0 has no verdict"}},
	} {
		mount(p, "verdict", test.sequence)
		p.sees(test.want...)
		noMarkup(p)
		p.looks("verdict-" + test.name)
	}
	unmount(p)
}

// access checks that the routes show each caller only what it may read.
func (c *policyCluster) access() {
	for _, who := range []string{"approver", "submitter"} { // eve has no role
		c.run(who, "grant", "revoke", who, "reader")
	}
	stricter := strings.Replace(paymentsPolicy, "1000", "500", 1)
	verdict := func(sequence int) string { return fmt.Sprintf("/v1/entries/%d/verdict", sequence) }
	for _, test := range []struct {
		who, method, path, body string
		status                  int
		has, lacks              string
	}{
		{"eve", "GET", verdict(c.held), "", 200, "1500", "error"}, // she decides this request
		{"eve", "GET", verdict(c.paid), "", 403, "not allowed", "700"},
		{"submitter", "GET", "/v1/policy", "", 200, `"1 approval by approver"`, "by approver ("},
		{"legislator", "POST", "/v1/policy/try", stricter, 200, `"differ":5`, "restricted"},
		{"auditor", "POST", fmt.Sprint("/v1/policy/try?to=", c.held), stricter, 200, `"differ":1`, "restricted"},
		{"approver", "POST", "/v1/policy/try", stricter, 200, `"restricted":true`, "payment.send"},
		{"auditor", "POST", "/v1/policy/try", "environment: moon", 400, "line 1", "result"},
		{"auditor", "POST", "/v1/policy/check?canonical", stricter, 400, "canonical", `"ok"`},
		{"auditor", "POST", "/v1/policy/check", strings.Repeat("#", 1<<20+1), 413, "larger than", `"ok"`},
	} {
		status, text := c.call(test.who, test.method, test.path, "application/yaml", test.body)
		if status != test.status || !strings.Contains(text, test.has) || strings.Contains(text, test.lacks) {
			c.t.Errorf("%s as %s: %d %.2000s\nwant %d with %q and without %q", test.path, test.who, status, text, test.status, test.has, test.lacks)
		}
	}
}

func (c *policyCluster) candidates(p *page) {
	p.click("Try a change")
	p.sees("Nothing would change")
	p.fill("Policy", "environment: production\nprotect:\n\t- {what: app.deploy}\n")
	p.sees("This policy has 1 problem", "is indented with a tab")
	p.click("Line 3")
	p.until(`getSelection().toString() == "\t- {what: app.deploy}"`)
	p.fill("Policy", "environment: production\n<img src=x>: 1\nprotect:\n  - {what: app.deploy, by: sri}\nteams: {sre: [ann]}\n")
	p.sees("This policy has 2 problems", "Line 2", "<img src=x>", "Line 4")
	p.until(`document.querySelector("button.main").matches(":disabled")`)
	noMarkup(p)
	p.looks("policy-problems")

	windows := "\ufeff" + strings.NewReplacer("\n", " \r\n", ": ", ":\t").Replace(paymentsPolicy)
	p.fill("Policy", windows)
	p.sees("Nothing would change")

	var wide []byte
	for _, unit := range utf16.Encode([]rune(windows + "norm: 0.7\r\n")) {
		wide = append(wide, byte(unit), byte(unit>>8))
	}
	for _, file := range []struct{ content, want string }{{"# caf\xe9\n", "is not text in UTF-8 or UTF-16"}, {string(wide), "+ norm: 0.7"}} {
		path := filepath.Join(c.t.TempDir(), "policy.yaml")
		must(c.t, os.WriteFile(path, []byte(file.content), 0o600))
		p.do(chromedp.SetUploadFiles("input[type=file]", []string{path}, chromedp.ByQuery))
		p.sees(file.want)
	}
}

func (c *policyCluster) amend(p *page) {
	first := c.run("legislator", "policy", "show")
	p.fill("Policy", strings.Replace(first, "1000", "500", 1)+"elevate: 0.65\n")
	changes := []string{
		"− protect[payment.send if amount > 1000 by finance]: 2 approvals", "+ elevate.risk: 0.65", "6 would have been different",
		"payment.send waiting for 2 approvals by finance, instead of permitted", "tool.execute permitted, instead of waiting for approval",
	}
	p.sees(changes...)
	p.click(fmt.Sprint(c.paid))
	p.until(`location.hash == %s`, fmt.Sprint("#events/", c.paid))
	p.show("policy/change") // the draft is still there
	p.sees(changes...)
	p.fill("Reason", "<img src=x> smaller payments")
	p.looks("policy-change")
	p.click("Propose")
	p.sees("It waits for approval as request", "“<img src=x> smaller payments”", "legislator has proposed a change")
	noMarkup(p)
	p.looks("policy-proposed")
	request := regexp.MustCompile(`\d+`).FindString(p.text(`form a[href^="#inbox/"]`))

	var checked struct{ Canonical string }
	_, text := c.call("legislator", "POST", "/v1/policy/check", "application/yaml", strings.Replace(first, "1000", "500", 1)+"elevate: 0.65\n")
	must(c.t, json.Unmarshal([]byte(text), &checked))
	p.show("policy")
	p.sees("Policy 1 protects")
	mount(p, "amendment", base64.StdEncoding.EncodeToString([]byte(checked.Canonical)))
	p.sees(changes...)
	p.looks("amendment")
	unmount(p)

	c.run("legislator2", "request", "approve", request, "--key-file", filepath.Join(c.Credentials(), "legislator2.key"), "--yes")
	p.sees("Policy 2 protects", "amount > 500")
	p.click("policy 1")
	p.sees("Policy 1 protected", "It is no longer in force.", "amount > 1000")
	mount(p, "verdict", c.risky)
	p.sees("Under policy 1", "above 0.55")
	unmount(p)
	p.show("policy/change")
	p.until(`document.querySelector("textarea")?.value.includes("amount > 500")`)
	p.fill("Policy", "\ufeff"+first)
	p.sees("was made from policy 1, and would undo later changes")

	p.changeUser(c.token("submitter"), "policy/change")
	p.sees("To propose a policy, you need the role legislator")
	p.until(`document.querySelector("textarea")?.value && !document.body.innerText.includes("was made from policy 1")`)
	p.fill("Policy", paymentsPolicy)
	p.sees("What would change", "To compare past verdicts, you need the role")
}
