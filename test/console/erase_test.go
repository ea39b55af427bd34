package console

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/exonode/exonode/chaos/lab"
)

// submitViews records events of customer/7 in an irregular pattern among those of customer/8.
func (o *office) submitViews(workspace string, n int) {
	var lines strings.Builder
	for i := range n {
		fmt.Fprintf(&lines, `{"kind":"app.view","source":"shop","id":"%d","subject":"customer/%d","data":{"note":%q}}`+"\n", i, 7+i%4/2, planted)
	}
	file := filepath.Join(o.t.TempDir(), "events.jsonl")
	must(o.t, os.WriteFile(file, []byte(lines.String()), 0o600))
	o.run("submitter", "submit", "--workspace", workspace, "--file", file)
}

func (o *office) payloadsOf(subject string) int {
	return strings.Count(o.run("auditor", "list", "--subject", subject, "--limit", "0", "-o", "json"), `"note":`)
}

// openShop starts a cluster with a policy to which it adds the kind app.view.
func openShop(t *testing.T, policy, who, view string) *office {
	c := start(t, lab.Config{Principals: true, Policy: []byte(policy + "kinds: {app.view: {risk: low}}\n")})
	return &office{c, c.open(who, view)}
}

func TestEraseWithApproval(t *testing.T) {
	t.Parallel()
	o := openShop(t, reviewedPolicy, "operator", "events")
	p := o.p
	o.submitViews("shop", 200)
	o.submitViews("trials", 1)
	o.run("judge", "hold", "add", "--workspace", "trials", "--id", "case-7", "--reason", "case 7")

	for _, view := range []string{"events", "events?all=true", "events?user_events=true", "events?clock=recorded"} { // these settings select nothing
		o.as("operator", view)
		p.click("Erase…")
		p.sees("Search first")
	}
	p.show("events?subject=" + url.QueryEscape(planted))
	p.until(`!document.querySelector("dialog")`)
	p.click("Erase…")
	p.sees("No event matches")
	o.staysText()
	p.press(kb.Escape)

	p.fill("Subject", "customer/7")
	p.sees("101 entries")
	p.looks("erase-search")
	p.click("Erase…")
	p.sees("100 of 101 entries to erase", `a legal hold covers the entry: hold "case-7"`)
	p.unfold()
	p.sees("101 entries: the subject")
	o.submitViews("later", 1)
	p.click("Erase 100 payloads")
	p.until(`document.activeElement.validity?.valueMissing && document.activeElement.type == "text"`)
	p.fill("Reason", planted)
	p.press(kb.Enter)
	p.click("Erase 100 payloads")
	p.until(`document.activeElement.type == "checkbox"`)
	p.press(" ")
	p.looks("erase-preview")
	p.click("Erase 100 payloads")
	p.sees("This needs approval")
	request := requestNumber.FindStringSubmatch(p.text("dialog"))[1]

	o.as("approver", "events/"+request)
	p.click("Show the summary")
	p.sees("What will be left")
	p.looks("erase-entry")
	p.show("inbox/" + request)
	p.sees("The payloads of 100 entries, on every node. This can't be undone.", "app.view in shop", `hold "case-7"`, "exonode list --erasure "+request)
	p.until(`document.querySelectorAll(".queue li").length == 1 && document.querySelectorAll(".sample .code").length == 3`)
	p.until(`!/[\d,*]{70}/.test(document.querySelector(".pane").textContent.replace(/[0-9a-f]{64}/, ""))`)
	o.staysText()
	o.importKey(o.keyFile("approver"))
	p.looks("erase-request")
	p.click("Approve")
	p.sees("The payloads of 100 of 101 entries are erased")
	p.unfold()
	p.sees("node n1: erased by", "copies that clients keep")
	p.looks("erase-result")
	p.eval(nil, `document.querySelector(".pane header a").click()`) // the erasure's entry
	p.until(`/entries: [\d,*]{60}…/.test(document.body.innerText)`)
	if held, others := o.payloadsOf("customer/7"), o.payloadsOf("customer/8"); held != 2 || others != 100 {
		t.Errorf("%d payloads of the subject remain, want the held and the later one; %d of the other, want 100", held, others)
	}
	o.as("approver", "events?subject=customer/7")
	p.sees("Download…")
	p.until(`!document.body.innerText.includes("Erase…")`)
}

// The console shows the operator's reason for an erasure across workspaces, and not the fixed one that its redactions have.
func TestReasonOfErasureAcrossWorkspaces(t *testing.T) {
	t.Parallel()
	o := openShop(t, reviewedPolicy, "approver", "inbox")
	p := o.p
	o.submitViews("shop", 2)
	o.submitViews("trials", 2)
	request := o.ask("operator", "redact", "--subject", "customer/7", "--reason", "ticket 12", "--yes")
	p.show("inbox/" + request)
	p.sees("asked: “ticket 12”")
	o.importKey(o.keyFile("approver"))
	p.click("Approve")
	p.sees("Reason: “ticket 12”")
	p.eval(nil, `document.querySelector(".pane header a").click()`) // the erasure's entry
	p.sees("started an erasure: “ticket 12”")
	p.show("events?workspace=system&kind=chain.erase")
	p.until(`[...document.querySelectorAll("td.summary")].some((td) => td.textContent == "ticket 12")`)
}

func TestEraseAtOnce(t *testing.T) {
	t.Parallel()
	o := openShop(t, "environment: development\n", "operator", "events?text=onerror&subject=customer/7")
	p := o.p
	o.submitViews("shop", 8)
	p.click("Erase…")
	p.fill("Reason", "remove OnError")
	p.eval(nil, `document.querySelector("dialog [type=checkbox]").click()`)
	p.click("Erase 4 payloads")
	p.sees("the reason contains a text that you search for")
	p.fill("Reason", "ticket 12")
	// Four entries are erased at once, so the first answer is changed to say that the erasure still runs.
	p.eval(nil, `{
		const [real, released] = [fetch, new Promise((resolve) => window.release = resolve)];
		window.fetch = async (url, options) => {
			if (url.includes("/v1/erasures/")) await released;
			const response = await real(url, options);
			return url.endsWith("/v1/erasures") ? Response.json({...await response.json(), state: "running", erased: 1}) : response;
		};
	}`)
	p.click("Erase 4 payloads")
	p.sees("Erasing: about 1 of 4 entries")
	p.eval(nil, `release()`)
	p.sees("The payloads of 4 entries are erased")
	p.unfold()
	p.sees("node n1: erased by")
	p.looks("erase-done")
	p.click("Close")
	p.until(`!document.querySelector(".list").innerText.includes("onerror")`)
}

func TestDownloadExtract(t *testing.T) {
	t.Parallel()
	o := openShop(t, reviewedPolicy, "auditor", "events?subject=customer/7")
	o.submitViews("shop", 8)
	o.p.click("Download…")
	extract, file := o.p.download("Download extract"), filepath.Join(t.TempDir(), "extract.jsonl")
	must(t, os.WriteFile(file, []byte(extract), 0o600))
	if out := o.run("auditor", "verify", "--file", file, "--details"); !strings.Contains(out, "customer/7") || !strings.Contains(out, " 4") {
		t.Errorf("verify says: %s", out)
	}
	o.p.looks("events-extract")

	// A stream that breaks saves nothing, and is not repeated.
	o.p.eval(nil, `{
		const real = fetch;
		window.fetch = (url, options) => {
			if (!url.includes("/v1/extract")) return real(url, options);
			const parts = [new TextEncoder().encode('{}\n{"error":{"code":"unavailable","message":"the archive is down"}}\n')];
			return new Response(new ReadableStream({pull: (c) => parts.length ? c.enqueue(parts.pop()) : c.error(new TypeError())}, {highWaterMark: 0}));
		};
	}`)
	o.p.click("Download extract")
	o.p.sees("The download didn't work", "the archive is down")
}

func TestDownloadCompleteExtract(t *testing.T) {
	t.Parallel()
	o := openShop(t, reviewedPolicy, "auditor", "overview")
	o.submitViews("shop", 8)
	o.p.sees("Busiest", "shop: 8 events")
	o.p.looks("overview-busiest")
	o.p.show("events?workspace=shop&subject=customer/7")
	o.p.click("Download…")
	o.p.click("Complete extract")
	o.p.sees("The 4 entries of this search", "The 8 entries of the whole workspace shop", "ignores “Subject”")
	o.p.download("Download extract")
	o.p.savedAs(`extract-customer-7-shop-DATE.jsonl`)

	// The wider file needs the reader's consent.
	o.p.click("Download complete extract")
	o.p.until(`document.activeElement.type == "checkbox"`)
	for _, r := range o.p.requests() {
		if strings.Contains(r.URL, "complete=") {
			t.Errorf("without consent, the page asked for %s", r.URL)
		}
	}
	o.p.press(" ")
	file := filepath.Join(t.TempDir(), "extract.jsonl")
	must(t, os.WriteFile(file, []byte(o.p.download("Download complete extract")), 0o600))
	o.p.savedAs(`complete-extract-all-of-shop-DATE.jsonl`)
	must(t, os.WriteFile(file+".trust", []byte(o.p.download("Download trust file")), 0o600))
	o.p.savedAs(`trust-[0-9a-f]{8}.txt`)
	out := o.run("auditor", "verify", "--file", file, "--trust", file+".trust")
	if !strings.HasPrefix(out, "The log of shop is genuine and complete") || !strings.Contains(out, "8 events") {
		t.Errorf("verify says: %s", out)
	}
	o.p.sees("It is complete up to")
	o.p.looks("events-complete-extract")
}
