package console

import (
	"bufio"
	"bytes"
	"context"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	cdppage "github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/test/kit/level"
)

const reviewedPolicy = `environment: production
teams: {sre: [ann, bob]}
protect:
  - {what: app.deploy, approvals: 1, by: sre}
  - {what: payment.send, if: amount > 1000, approvals: 2, by: sre}
`

// planted is markup that leaves an image in the page if it is parsed.
const planted = `<img src=x onerror="alert(1)">`

// office is a cluster with principals, and one tab in which they take turns.
type office struct {
	*cluster
	p *page
}

func openOffice(t *testing.T, who, view string) *office {
	c := start(t, lab.Config{Principals: true, Policy: []byte(reviewedPolicy)})
	return &office{c, c.open(who, view)}
}

// as signs in as a principal, and opens a view.
func (o *office) as(who, view string) {
	o.t.Helper()
	o.p.visit("about:blank")
	o.p.visit(address(o.Addrs()[0], o.token(who), view))
}

func (o *office) keyFile(who string) string { return filepath.Join(o.Credentials(), who+".key") }

func (o *office) importKey(file string) {
	o.t.Helper()
	o.p.sees("Import key")
	o.p.do(chromedp.SetUploadFiles("input[type=file]", []string{file}, chromedp.ByQuery))
}

var requestNumber = regexp.MustCompile(`request(?: approve| show|ed by entry)? (\d+)`)

// ask runs a command that opens a request, and returns the request's number.
func (o *office) ask(who string, args ...string) string {
	o.t.Helper()
	cmd := o.command(who, args...)
	pipe, err := cmd.StdoutPipe()
	must(o.t, err)
	cmd.Stderr = cmd.Stdout
	must(o.t, cmd.Start())
	defer func() { _, _ = cmd.Process.Kill(), cmd.Wait() }() // exec would wait for the decision
	var out string
	for lines := bufio.NewScanner(pipe); lines.Scan(); out += lines.Text() + "\n" {
		if found := requestNumber.FindStringSubmatch(lines.Text()); found != nil {
			return found[1]
		}
	}
	o.t.Fatalf("exonode %q opened no request: %s", args, out)
	return ""
}

// staysText fails if planted became an element.
func (o *office) staysText() {
	o.t.Helper()
	o.p.until(`document.body.innerText.includes("<img src=x") && !document.querySelector("img")`)
}

func (o *office) disabled(button string) {
	o.t.Helper()
	o.p.until(`[...document.querySelectorAll("button:disabled")].some((b) => b.textContent == %s)`, button)
}

func TestInbox(t *testing.T) {
	level.Smoke(t)
	t.Parallel()
	o := openOffice(t, "ann", "inbox")
	o.p.sees("Requests appear here")
	o.p.looks("inbox-empty")
	o.approveDeployment()
	o.keyStaysInBrowser()
	o.rejectPayment()
	o.refuseOtherTexts()
	o.withdraw()
	o.vetoAmendment()
	o.closeReview()
	o.showRedaction()
	o.lackWebCrypto()
	o.computeDigests()
}

func (o *office) approveDeployment() {
	t, p := o.t, o.p
	deploy := o.command("submitter", "exec", "--kind", "app.deploy", "--workspace", "prod", "--source", "ci", "--subject", "billing 2.30",
		"--data", `{"service":"billing","version":"2.30"}`, "--", "echo", "deployed", "--region", "eu west")
	var out bytes.Buffer
	deploy.Stdout = &out
	stderr, err := deploy.StderrPipe()
	must(t, err)
	must(t, deploy.Start())
	waits, err := bufio.NewReader(stderr).ReadString('\n')
	must(t, err)
	request := requestNumber.FindStringSubmatch(waits)[1]

	p.sees("app.deploy: billing 2.30", "echo deployed --region 'eu west'", `"version": "2.30"`, "the policy protects this event", "1 approval by sre (ann, bob)")
	p.until(`document.querySelector(".count")?.firstChild.data == "1"`)
	o.disabled("Approve")
	o.importKey(filepath.Join(o.Credentials(), "ann.token"))
	p.sees("ann.token contains a token, not a key")
	o.importKey(o.keyFile("bob"))
	p.sees("The key in bob.key is not registered to ann")
	p.looks("inbox-key")
	o.importKey(o.keyFile("ann"))
	p.sees("never leaves this browser")

	// Neither Enter nor another request disturbs what was typed.
	p.fill("Reason", "matches ticket 7")
	p.press(kb.Enter)
	o.ask("ann", "submit", "--kind", "app.deploy", "--subject", "ledger 9.2", "--data", "{}")
	p.sees("app.deploy: ledger 9.2", "You asked")
	p.until(`document.activeElement.value == "matches ticket 7"`)
	p.looks("inbox-run")
	p.click("Approve")
	p.sees("You approved the request", "Request "+request+" was approved")
	_, _ = io.Copy(io.Discard, stderr)
	if err := deploy.Wait(); err != nil || out.String() != "deployed --region eu west\n" {
		t.Fatalf("exec printed %q: %v", &out, err)
	}
	if got := o.run("auditor", "list", "--workspace", "system", "--kind", "governance.approve", "-o", "json"); !strings.Contains(got, "matches ticket 7") {
		t.Errorf("the reason is not on record: %s", got)
	}
}

func (o *office) keyStaysInBrowser() {
	t, p := o.t, o.p
	var refusal string
	p.eval(&refusal, `import("./keys.js").then((keys) => keys.loadKey()).then(({key}) => crypto.subtle.exportKey("pkcs8", key)).then(() => "exported", (e) => e.name)`)
	if refusal != "InvalidAccessError" {
		t.Errorf("exporting the key: %s", refusal)
	}
	file, err := os.ReadFile(o.keyFile("ann"))
	must(t, err)
	block, _ := pem.Decode(file)
	seed, signed := block.Bytes[len(block.Bytes)-32:], false
	for _, r := range p.requests() {
		sent := fmt.Sprint(r.URL, r.Headers)
		for _, part := range r.PostDataEntries {
			body, err := base64.StdEncoding.DecodeString(part.Bytes)
			must(t, err)
			sent += string(body)
		}
		signed = signed || strings.Contains(sent, `"signature"`)
		for _, form := range []string{base64.StdEncoding.EncodeToString(block.Bytes), base64.StdEncoding.EncodeToString(seed), base64.RawURLEncoding.EncodeToString(seed), hex.EncodeToString(seed)} {
			if strings.Contains(sent, form) {
				t.Errorf("the key was sent to %s", r.URL)
			}
		}
	}
	if !signed {
		t.Error("no recorded request has a signature, so the test didn't see their bodies")
	}
}

func (o *office) rejectPayment() {
	p := o.p
	data := `{"amount":12345678901234567890.50,"payee":` + fmt.Sprintf("%q", planted) + `,"iban":"DE` + "\u202e21\u3164" + `","payee":"again"}`
	request := o.ask("submitter", "submit", "--kind", "payment.send", "--source", "shop", "--subject", planted, "--data", data, "--extension", "route=sepa")
	o.run("bob", "request", "approve", request, "--key-file", o.keyFile("bob"), "--reason", planted+" fine")
	o.as("ann", "inbox/"+request) // the key outlasts the page
	p.sees("12345678901234567890.50", `DE\u{202e}21\u{3164}`, `"payee": "again"`, `route = "sepa"`, "bob: “"+planted+" fine”", "1 approval by sre (ann)")
	o.staysText()
	p.looks("inbox-event")
	p.click("Reject")
	p.sees("Reject needs a reason")
	p.fill("Reason", planted)
	p.click("Reject")
	p.sees("was rejected by ann")
	o.as("submitter", "inbox/"+request)
	p.sees("was rejected by ann", "12345678901234567890.50")
	o.staysText()
	p.looks("inbox-ended")
	p.show("inbox/99999")
	p.sees("There is no request 99999")
}

// refuseOtherTexts changes the node's answers inside the page, which must then sign nothing.
func (o *office) refuseOtherTexts() {
	p := o.p
	request := o.ask("submitter", "exec", "--kind", "app.deploy", "--subject", "web", "--", "echo", planted, "a\nb\x1b[8m")
	o.as("ann", "inbox/"+request)
	p.sees(`'a\nb\u{1b}[8m'`)
	o.staysText()
	p.eval(nil, `window.real = fetch; window.fetch = async (url, options) => {
		const response = await real(url, options);
		return url.endsWith(change.call) ? new Response((await response.text()).replace(new RegExp(change.from), change.to)) : response;
	}; window.change = {}`)
	for _, c := range []struct{ from, to, want string }{
		{`nchain \w+`, "nchain 00", "cluster"},
		{`nrequest \d+`, "nrequest 1", "request"},
		{`nevent \w+`, "nevent 00", "event"},
		{"decision approve", "decision reject", "decision"},
		{`nexpires \d+`, "nexpires 1", "deadline"},
	} {
		p.eval(nil, `change = {call: "/GetRequest", from: %s, to: %s}`, c.from, c.to)
		p.click("Approve")
		p.sees("names another " + c.want + " than this page")
	}
	p.show("inbox/99999")
	p.sees("There is no request")
	p.eval(nil, `change = {call: "/DescribeRequest", from: '"data": ?"[^"]+"', to: '"data":"e30="'}`)
	p.show("inbox/" + request)
	p.sees("does not match the request")
	o.disabled("Approve")
	o.run("auditor", "request", "show", request) // it still waits

	p.click("Remove key")
	p.sees("Import key")
	p.until(`document.querySelector(".key-line input")`)
	var kept bool
	p.eval(&kept, `import("./keys.js").then((keys) => keys.loadKey()).then(Boolean)`)
	if kept {
		o.t.Error("the removed key is still stored")
	}
}

func (o *office) withdraw() {
	request := o.ask("ann", "submit", "--kind", "app.deploy", "--subject", "search 1.4", "--data", "{}")
	o.as("ann", "inbox/"+request)
	o.p.sees("requesters cannot approve their own requests")
	o.p.click("Withdraw")
	o.p.sees("Request " + request + " was withdrawn")
}

func (o *office) vetoAmendment() {
	p := o.p
	file := filepath.Join(o.t.TempDir(), "policy.yaml")
	must(o.t, os.WriteFile(file, []byte(strings.Replace(reviewedPolicy, "approvals: 2", "approvals: 1", 1)), 0o600))
	request := o.ask("legislator", "policy", "amend", file, "--yes", "--reason", "Payments wait too long for a second approver")
	o.as("legislator2", "inbox/"+request)
	o.importKey(o.keyFile("legislator2"))
	p.sees("Amend the policy", "Payments wait too long", "during which a judge can veto it", "never leaves this browser")
	p.until(`document.querySelector(".pane .diff ins")?.innerText.includes("payment.send")`)
	p.looks("inbox-amendment")
	p.click("Approve")
	p.sees("Approved. It commits after")

	o.as("judge", "inbox/"+request)
	p.fill("Reason", "Large payments need four eyes")
	p.click("Veto")
	p.sees("until another judge confirms", "Blocked until")
	o.as("judge2", "inbox")
	p.sees("Veto request "+request, "Large payments need four eyes")
	o.importKey(o.keyFile("judge2"))
	p.sees("never leaves this browser")
	p.looks("inbox-veto")
	p.click("Approve")
	p.sees("was approved")
	p.click("Show request " + request)
	p.sees("Request " + request + " was vetoed")
}

func (o *office) closeReview() {
	p := o.p
	p.click("Inbox") // before the review adds a count to the link
	o.run("responder", "submit", "--kind", "app.deploy", "--source", "pager", "--subject", "payments 4.1", "--data", `{"version":"4.1"}`, "--emergency", "Checkout is down "+planted)
	p.sees("responder skipped approval", "Checkout is down", `"version": "4.1"`)
	o.staysText()
	p.fill("Verdict", "justified")
	p.fill("Reason", "The outage is confirmed")
	p.looks("inbox-review")
	p.click("Close review")
	p.sees("You closed the review")
	if open := o.run("judge", "review", "list"); strings.Contains(open, "responder") {
		o.t.Errorf("the review is open: %s", open)
	}

	// The command that asked for this permit was killed, so nothing reports an outcome.
	for _, r := range strings.Split(o.run("bob", "request", "list"), "\n") {
		if strings.Contains(r, "web") {
			o.run("bob", "request", "approve", strings.Fields(r)[0], "--key-file", o.keyFile("bob"))
		}
	}
	p.until(`window.permit = document.querySelector("a[href*=permit]")`)
	p.eval(nil, `permit.click()`)
	p.sees("has not yet reported the outcome", `b\u{1b}[8m'`)
	p.looks("inbox-permit")
}

func (o *office) showRedaction() {
	var sealed struct{ Sequence uint64 }
	out := o.run("submitter", "submit", "--kind", "payment.send", "--data", `{"amount":5,"payee":"Zoë"}`, "-o", "json")
	must(o.t, json.Unmarshal([]byte(out), &sealed))
	request := o.ask("operator", "redact", fmt.Sprint(sealed.Sequence), "--reason", "Erasure request 12", "--yes")
	o.as("approver", "inbox/"+request)
	o.p.sees(fmt.Sprint("Erase the payload of entry ", sealed.Sequence), "Erasure request 12", `"payee": "Zoë"`)
	o.p.until(`/Can approve\s+you\n/.test(document.body.innerText)`)
	o.p.looks("inbox-redaction")
	o.as("bob", "inbox/"+request)
	o.p.sees("There is no request " + request + " that you may see")
}

// lackWebCrypto removes what browsers withhold from pages that come over plain HTTP.
func (o *office) lackWebCrypto() {
	o.p.do(chromedp.ActionFunc(func(ctx context.Context) error {
		_, err := cdppage.AddScriptToEvaluateOnNewDocument("delete Crypto.prototype.subtle").Do(ctx)
		return err
	}))
	o.as("bob", "inbox")
	o.p.sees("app.deploy: ledger 9.2", "This page can't sign", "only over HTTPS or on localhost")
	o.disabled("Approve")
}

// computeDigests compares the page's digests with those of package chain, around the sizes at which CBOR and BLAKE3
// change their form.
func (o *office) computeDigests() {
	id, salt := chain.ID{1, 0xfe}, [chain.SaltSize]byte{7}
	base := chain.Event{Workspace: "w", Source: "é", ID: "1", Kind: "a.b", Salt: &salt}
	full := base
	full.Subject, full.ContentType, full.DataSchema, full.ClientKeyID = "𝄞", "text/plain", "urn:x", "key"
	full.DeclaredEffect, full.Causes, full.Priority, full.ClientTime = &chain.Effect{0, 10000}, []uint64{0, 300, 1 << 60}, 1, 1<<62+1
	full.Extensions = []chain.Extension{{Name: "10", Value: ""}, {Name: "9", Value: false}, {Name: "aa", Value: int64(-1 << 31)}, {Name: "b", Value: int64(0)}}
	events := []chain.Event{full}
	sizes := []int{0, 23, 24, 255, 256, 2048, 3072, 5000, 65535, 65536, 1 << 20}
	for n := 940; n < 1010; n++ { // the input has one chunk, and then two
		sizes = append(sizes, n)
	}
	for _, n := range sizes {
		base.Payload = bytes.Repeat([]byte{0xff, 0, 'a'}, n)[:n]
		events = append(events, base)
	}
	for i, e := range events {
		want, err := chain.EventDigest(id, uint64(i), &e)
		must(o.t, err)
		text, err := protojson.Marshal(api.EventToProto(&e))
		must(o.t, err)
		var got string
		o.p.eval(&got, `import("./views/inbox-digest.js").then((m) => m.digest(%s, %s, %s))`, id.String(), fmt.Sprint(i), json.RawMessage(text))
		if got != want.String() {
			o.t.Errorf("event %d, with %d bytes: got %s, want %s", i, len(e.Payload), got, want)
		}
	}
}

func TestInboxOfOpenCluster(t *testing.T) {
	t.Parallel()
	c := start(t, lab.Config{Environment: "production"})
	o := &office{c, c.open("", "people")}
	o.p.sees("This cluster has no principals")
	request := o.ask("", "exec", "--effect", "risk=0.6", "--", "true")
	o.p.until(`document.querySelector(".count")?.firstChild.data == "1"`) // also outside the Inbox
	o.p.show("inbox")
	o.p.sees("risk is above what passes without approval")
	o.p.click("Approve")
	o.p.sees("Request " + request + " was approved")
}
