package console

import (
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/test/kit/processes"
)

// openClinic starts a node with the files that `exonode init` writes for three people.
func openClinic(t *testing.T) *office {
	c := prepare(t, lab.Config{Nodes: 1, Principals: true})
	must(t, os.Remove(c.ClusterFile()))
	must(t, os.RemoveAll(c.Credentials()))
	program := processes.Binary(t)
	create := exec.CommandContext(t.Context(), program, "init", "--people", "ann,bob,cho", "--protect", "none", "--erasable-names=false")
	create.Dir = filepath.Dir(c.ClusterFile())
	create.Env = lab.Environment()
	if out, err := create.CombinedOutput(); err != nil {
		t.Fatalf("exonode init: %v\n%s", err, out)
	}
	must(t, c.StartAll(t.Context()))
	o := &office{c, newPage(t)}
	o.approveAll("bob", "ann", "catalog", "register", "chart.*", "login.*")
	o.importHistory("ci")
	return o
}

// approveAll runs a command, and approves the requests that it names.
func (o *office) approveAll(approver, who string, args ...string) {
	o.t.Helper()
	out, _ := o.command(who, args...).CombinedOutput() // it fails if a request waits
	approved := make(map[string]bool)
	for _, found := range requestNumber.FindAllStringSubmatch(string(out), -1) {
		if !approved[found[1]] {
			o.run(approver, "request", "approve", found[1], "--key-file", o.keyFile(approver), "--yes")
		}
		approved[found[1]] = true
	}
}

// importHistory records 24 events, one in every 30 days. Six name patient/1: as their subject, as their actor, or by name.
func (o *office) importHistory(who string) {
	events := []string{
		`"workspace":"north","kind":"chart.view","subject":"patient/1","data":{"note":"migraine"}`,
		`"workspace":"north","kind":"login.ok","extensions":{"authid":"patient/1"},"data":{"seconds":"slow"}`,
		`"workspace":"north","kind":"chart.letter","subject":"letter/4","data":{"to":"Ida Müller"}`,
		`"workspace":"north","kind":"chart.view","subject":"patient/10","data":{"note":"fracture"}`,
	}
	for i := range 4 {
		events = append(events, fmt.Sprintf(`"workspace":"south","kind":"chart.view","subject":"patient/2%d","data":{"note":"asthma"}`, i),
			`"workspace":"north","kind":"login.ok","extensions":{"authid":"nurse/3"},"data":{"seconds":2}`)
	}
	var lines strings.Builder
	for i := range 24 {
		at := time.Now().AddDate(0, 0, -30*(24-i))
		fmt.Fprintf(&lines, `{"time":%q,%s}`+"\n", at.Format(time.RFC3339), events[i%len(events)])
	}
	file := filepath.Join(o.t.TempDir(), "history.jsonl")
	must(o.t, os.WriteFile(file, []byte(lines.String()), 0o600))
	o.run(who, "submit", "--source", "practice", "--file", file)
}

// confirm gives a reason in the open dialog, ticks its boxes, and clicks a button.
func (p *page) confirm(button, reason string) {
	p.t.Helper()
	p.fill("Reason", reason)
	p.eval(nil, `document.querySelectorAll("dialog [type=checkbox]:not(:checked)").forEach((box) => box.click())`)
	p.click(button)
}

// lacks waits until the page doesn't show a text.
func (p *page) lacks(text string) {
	p.t.Helper()
	p.until(`!document.body.innerText.includes(%s)`, text)
}

// secondPerson opens the dialog's request as bob, and approves it once the page shows some texts.
func (o *office) secondPerson(name string, texts ...string) {
	o.t.Helper()
	o.p.sees("This needs approval")
	o.as("bob", "inbox/"+requestNumber.FindStringSubmatch(o.p.text("dialog"))[1])
	o.p.sees(texts...)
	o.p.until(`!document.querySelector(".pane .loading")`)
	o.p.looks(name)
	o.p.click("Approve")
	o.p.sees("You approved the request")
}

// TestOfficersYear does a compliance officer's work in the browser. Only the setup and the events come from commands.
func TestOfficersYear(t *testing.T) {
	t.Parallel()
	o := openClinic(t)
	o.as("bob", "people/bob")
	o.importKey(o.keyFile("bob"))
	o.p.sees("Remove key")
	o.as("ann", "records")
	o.p.sees("No holds and no retention periods are in force.", "You can erase chosen payloads")
	o.p.looks("records-empty")
	o.answerAccessRequest()
	o.holdOnePerson()
	o.eraseDespiteHold()
	o.releaseHold()
	o.proposeTwoPeriods()
	o.rejectRivalPeriod()
	o.eraseCustomer()
	o.lockOutColleague()
}

const ida = "patient/1; ida müller"

func (o *office) answerAccessRequest() {
	p := o.p
	p.click("Events")
	p.sees("24 entries")
	p.fill("Person", ida)
	p.sees("“patient/1” or “ida müller”", "Ida Müller")
	p.counts([]int{6})
	if text := p.text("body"); strings.Contains(text, "Agents") || strings.Contains(text, "Verdict") {
		o.t.Errorf("a cluster without agents and approval rules shows their words:\n%s", text)
	}
	p.looks("records-person")
	if file := p.downloadMatches("Download CSV"); strings.Count(file, "\r\n") != 7 || strings.Contains(file, "patient/10") {
		o.t.Errorf("want a header and the person's 6 entries:\n%s", file)
	}
}

func (o *office) holdOnePerson() {
	p := o.p
	visit := func() {
		o.run("ci", "submit", "--workspace", "north", "--kind", "chart.view", "--subject", "patient/1", "--data", `{"note":"migraine"}`)
	}
	p.click("Hold…")
	p.sees("The hold would cover 6 entries.")
	p.fill("Name of the hold", "case-7")
	p.looks("records-hold")
	p.confirm("Place the hold", planted)
	p.sees("Hold case-7 covers 6 entries")
	p.click("Close")
	p.click("Hold…")
	p.fill("Name of the hold", "case-7")
	p.confirm("Place the hold", "another case")
	p.sees("hold named case-7 already exists")
	p.looks("records-hold-name")

	visit()
	p.show("records")
	p.click("Add entries: hold case-7")
	p.fill("Person", ida)
	p.click("Preview")
	p.sees("7 entries, 1 of them new")
	p.looks("records-hold-add")
	p.click("Add 1 entry")
	p.sees("7 listed entries")
	p.click("Close")
	o.staysText()
	p.click("7 listed entries: hold case-7")
	p.sees("1 to 7 of 7 entries", "letter/4")
	p.looks("records-hold-entries")
	p.eval(nil, `document.querySelector("dialog td a").click()`)
	p.sees("On legal hold", "case-7", "Verified in this browser")
	p.looks("records-entry")
	// The hold doesn't know this ID of hers.
	o.run("ci", "submit", "--workspace", "north", "--kind", "chart.view", "--subject", "mrn/77", "--data", `{"note":"migraine"}`)
}

func (o *office) eraseDespiteHold() {
	p := o.p
	p.click("Records")
	p.click("Erase payloads…")
	p.fill("Person", ida+"; mrn/77")
	p.click("Preview")
	p.sees("1 of 8 entries to erase", "First choose what becomes of")
	p.looks("records-erase-choice")
	p.click("Erase them too")
	p.sees("1 of 8 entries to erase", `hold "case-7"`, "Without this erasure")
	p.looks("records-erase")
	p.confirm("Erase 1 payload", "ticket 12")
	o.secondPerson("records-erase-request", "Without this erasure", "whole selection of 8 entries")
	p.sees("The payload of 1 of 8 entries is erased")
}

func (o *office) releaseHold() {
	p := o.p
	o.as("ann", "records")
	p.sees("The payload of 1 of 8 entries is erased")
	p.click("Release: hold case-7")
	p.sees("Records offers that after the release")
	preview := p.text("dialog .report .report")
	p.looks("records-release")
	p.confirm("Release the hold", "the case is closed")
	o.secondPerson("records-release-request", preview)
	p.sees("had to leave 7 payloads")

	o.as("ann", "records")
	p.sees("No holds", "had to leave 7 payloads")
	p.looks("records-rest")
	p.click("Erase the rest…")
	p.confirm("Erase 7 payloads", "ticket 12")
	o.secondPerson("records-rest-request", "The payloads of 7 entries")
	p.sees("The payloads of 7 entries are erased")
	o.as("ann", "records")
	p.sees("The payloads of 8 entries are erased")
	p.eval(nil, `[...document.querySelectorAll(".actions button")].at(-1).click()`)
	p.sees("The payloads of 8 entries are erased", "A later request erased 7 of the entries")
	p.unfold()
	p.sees("erased by")
	p.looks("records-result")
	p.click("Close")
	if gone, kept := o.run("ann", "list", "--text", "migraine"), o.run("ann", "list", "--text", "fracture"); strings.Contains(gone, "patient/1") || strings.Count(kept, "patient/10") != 2 {
		o.t.Errorf("want only the other patient's payloads:\n%s%s", gone, kept)
	}
}

func (o *office) proposeTwoPeriods() {
	p := o.p
	p.click("Set a period…")
	p.fill("Kind", "login.*")
	p.fill("Keep for", "soon")
	p.click("Preview")
	p.sees("This period can't be proposed")
	p.fill("Keep for", "3m")
	p.click("Preview")
	p.sees("for 3 minutes")
	p.fill("Reason", "retention schedule")
	p.click("Propose")
	p.until(`document.activeElement.labels?.[0]?.textContent.includes("mean this period")`)
	p.lacks("Erase these…")
	p.looks("records-minutes")
	p.fill("Keep for", "3 months")
	p.lacks("Propose")
	p.press(kb.Enter)
	p.click("Add another period")
	p.fill("Kind", "chart.*")
	p.fill("Keep for", "7y")
	p.click("Preview")
	p.sees("login.* for 3 months", "chart.* for 7 years", "Erase these…")
	summary := p.text(".previewed .report .report > p")
	counts := p.text(".previewed table")
	p.looks("records-period")
	p.confirm("Propose", "retention schedule")
	o.secondPerson("records-period-request", summary, counts, "retain[login.*].for: 3 months")
	p.lacks("would have been different")
	o.as("ann", "records")
	p.sees("It is approved, and takes effect after")
	p.looks("records-waiting")
}

// rejectRivalPeriod proposes a misspelt period while the others still wait.
func (o *office) rejectRivalPeriod() {
	p := o.p
	p.click("Set a period…")
	p.fill("Kind", "chart.veiw")
	p.fill("Keep for", "1 year")
	p.click("Preview")
	p.sees("No payload was found for the period of chart.veiw")
	p.confirm("Propose", "retention schedule")
	p.sees("This needs approval", "Only one of these changes")
	p.lacks("takes effect after")
	o.as("bob", "inbox/"+requestNumber.FindStringSubmatch(p.text("dialog"))[1])
	p.sees("only one of the two can take effect", "check the spelling")
	p.fill("Reason", planted)
	p.click("Reject")
	p.sees("You rejected the request")
	o.as("ann", "records")
	p.sees("Requests that had no effect", "It was rejected by bob", "takes effect after")
	p.lacks("It was approved")
	o.staysText()
	p.looks("records-rejected")
}

func (o *office) eraseCustomer() {
	p := o.p
	p.click("Erase payloads…")
	p.fill("Workspace", "s")
	p.until(`[...target.list.options].some((option) => option.value == "south")`)
	p.fill("Workspace", "south")
	p.click("Preview")
	p.confirm("Erase 8 payloads", "the contract has ended")
	o.secondPerson("records-customer-request", "chart.view in south")
	p.sees("The payloads of 8 entries are erased")
	p.click("Show all entries")
	p.until(`document.querySelector("dialog").innerText.match(/patient\/2/g)?.length == 8`)
}

func (o *office) lockOutColleague() {
	p := o.p
	o.as("ann", "people/cho")
	p.click("Lock out cho")
	p.looks("records-lock-out")
	p.click("Lock out")
	p.sees("cho is locked out", "role operator")
	if out, err := o.command("cho", "principal", "show").CombinedOutput(); err == nil {
		o.t.Errorf("the cluster still accepts the leaver's token: %s", out)
	}
}

const clinicKinds = "environment: development\nkinds: {chart.*: {risk: low}, login.*: {risk: low}}\n"

// TestRecordsWithoutApproval uses an open cluster, in which changes take effect at once.
func TestRecordsWithoutApproval(t *testing.T) {
	t.Parallel()
	c := start(t, lab.Config{Nodes: 1, Policy: []byte(clinicKinds + "retain: [{what: chart.*, for: 7 years}, {what: north/chart.letter, for: forever}]\n")})
	o := &office{c, newPage(t)}
	p := o.p
	o.importHistory("")
	o.as("", "events?where="+url.QueryEscape("seconds > 1"))
	p.sees("8 entries", "The filters couldn't decide 2 entries")
	p.looks("records-undecided")
	p.click("Erase…")
	p.until(`document.querySelector("dialog").innerText.includes("couldn't decide 2 entries")`)
	p.show("events?subject=patient/*")
	p.until(`document.querySelector(".doubts")?.innerText.includes("*")`)
	p.show("events?person=" + strings.Repeat("x", 70_000))
	p.sees("The filter is too large", "Connected to n1")
	p.show("events?person=patient/1&person=patient/10")
	p.counts([]int{6})

	p.click("Records")
	p.click("Place a hold…")
	p.fill("Workspace", "south")
	p.click("Preview")
	p.fill("Name of the hold", "audit")
	p.confirm("Place the hold", "tax audit")
	p.sees("Workspace south. Later entries are covered too.")
	p.click("Close")
	p.click("Set a period…")
	p.fill("Kind", "login.*")
	p.fill("Keep for", "3 months")
	p.click("Preview")
	p.confirm("Propose", "retention schedule")
	p.sees("The change is in force", "1 hold and 3 retention periods are in force.")
	p.click("Close")
	p.looks("records")
	p.click("Erase these…")
	p.sees("Happened before")
	p.looks("records-old")
	p.confirm("Erase 8 payloads", "past their period")
	p.sees("The payloads of 8 entries are erased")
	p.click("Close")
	p.lacks("Erase these…")
	p.eval(nil, `import("./views/records-period.js").then(({resumeDialog}) => resumeDialog())`) // only a paused cluster has its button
	p.sees("Resume expiry")
	p.looks("records-resume")
	p.closeDialog()
	p.click("Remove: period of login.*")
	p.sees("Propose")
	p.looks("records-remove-period")
	p.confirm("Propose", "keep logins")
	p.sees("2 retention periods")

	p.show("policy")
	p.until(`document.querySelector(".sections")?.innerText.includes("7 years")`)
	p.click("Try a change")
	p.fill("Policy, in YAML", clinicKinds+"retain: [{what: chart.*, for: 120m}]\n")
	p.sees("What would be erased", "mean this period")
	p.fill("Reason", "ten years")
	p.click("Propose")
	p.until(`document.activeElement.type == "checkbox"`)
	p.looks("records-editor")

	// A preview that fails must not look like one that deletes nothing.
	p.click("Records")
	p.eval(nil, `{
		const real = fetch;
		window.fetch = (url, options) => url.includes("/v1/deletion-preview") ? Response.json({code: "unavailable", message: "the index is busy"}, {status: 503}) : real(url, options);
	}`)
	p.click("Release: hold audit")
	p.sees("This may erase payloads for good", "the index is busy", "I understand")
	p.confirm("Release the hold", "the audit is over")
	p.sees("The hold is released", "No holds")
}

// TestOpenPageDropsPayloads has an auditor, who sees sweeps, and a customer, who doesn't.
func TestOpenPageDropsPayloads(t *testing.T) {
	t.Parallel()
	c := start(t, lab.Config{Nodes: 1, Principals: true, Policy: []byte(clinicKinds + "retain: [{what: login.*, for: 1m}]\n")})
	o := &office{cluster: c}
	o.approveAll("approver", "operator", "grant", "add", "north-admin", "reader", "--scope", "workspace=north")
	o.approveAll("approver", "operator", "token", "issue", "north-admin", "--out", filepath.Join(c.Credentials(), "north-admin.token"))
	o.run("judge", "hold", "add", "--id", "logins", "--kind", "login.*", "--reason", "until the pages are open")
	o.importHistory("submitter")
	customer := c.open("north-admin", "events")
	pages := []*page{c.open("auditor", "events"), customer}
	for _, p := range pages {
		p.sees("migraine", "seconds: 2")
		p.eval(nil, `[...document.querySelectorAll(".entries tr")].find((tr) => tr.innerText.includes("migraine")).querySelector("a").click()`)
		p.sees("It includes the payload.", "Retention")
	}
	customer.eval(nil, `(window.target = document.querySelector("[name=workspace]")).focus()`)
	customer.until(`[...target.list.options].map((option) => option.value).join() == "north"`)

	o.approveAll("approver", "operator", "redact", "--subject", "patient/1", "--reason", "ticket 12", "--yes")
	for _, p := range pages {
		p.sees("The payload was erased", "The entry, without its payload")
		p.until(`!document.body.textContent.includes("migraine")`)
	}
	o.run("judge", "hold", "release", "logins", "--reason", "the pages are open")
	for _, p := range pages {
		p.lacks("seconds: 2")
		p.sees("(expired)", "fracture")
	}
	if refused := c.run("auditor", "list", "--kind", "auth.decision"); strings.Contains(refused, "north-admin") {
		t.Errorf("the page was refused:\n%s", refused)
	}
}

// TestOpenPageDropsArguments erases a call while each view that shows its command is open.
func TestOpenPageDropsArguments(t *testing.T) {
	t.Parallel()
	o := &office{start(t, lab.Config{Nodes: 1, Principals: true, Policy: []byte(agentPolicy)}), newPage(t)}
	for _, view := range []string{"inbox", "agents", "events"} {
		secret := "secret-of-" + view
		request := fmt.Sprint(o.call(view, "rm -r "+secret).Sequence)
		o.run("ann", "request", "reject", request, "--key-file", o.keyFile("ann"), "--reason", "no")
		o.as("auditor", strings.Replace(view, "inbox", "inbox/"+request, 1))
		o.p.sees(secret)
		o.run("operator", "redact", "--text", secret, "--reason", "ticket 12", "--yes")
		o.p.until(`!document.body.textContent.includes(%s)`, secret)
	}
}

func TestPeriodInSpeltMinutes(t *testing.T) {
	t.Parallel()
	p := start(t, lab.Config{Nodes: 1}).open("", "records")
	p.click("Set a period…")
	for _, row := range []struct {
		period string
		warns  bool
	}{{"2m", true}, {"2 minutes", false}} {
		p.fill("Keep for", row.period)
		p.click("Preview")
		p.sees("for 2 minutes", "Reason")
		if text := p.text("dialog"); strings.Contains(text, "erased after only") != row.warns || strings.Contains(text, "m is not months") != row.warns {
			t.Errorf("for %s, the dialog says:\n%s", row.period, text)
		}
	}
}
