package console

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"html"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chaos/lab"
)

const erasablePolicy = `environment: development
erasable_names: true
kinds:
  clinic.chart: {risk: low}
  clinic.bill: {risk: low, facts: [amount]}
`

// unfold opens the details of an erasure.
func (p *page) unfold() {
	p.t.Helper()
	p.until(`!!document.querySelector(".report > details")`)
	p.eval(nil, `document.querySelectorAll(".report > details").forEach((details) => details.open = true)`)
}

// display shows a downloaded page in a new tab.
func display(t *testing.T, source string) *page {
	p := newPage(t)
	p.visit("data:text/html," + url.PathEscape(source))
	return p
}

// chart records an event. Later flags replace earlier ones.
func (c *cluster) chart(flags ...string) {
	c.t.Helper()
	c.run("", append([]string{"submit", "--kind=clinic.chart", "--workspace=north-wing", "--source=desk", "--data={}"}, flags...)...)
}

// redact returns the output and the exit status of the command.
func (c *cluster) redact(flags ...string) (string, int) {
	cmd := c.command("", append([]string{"redact"}, flags...)...)
	out, _ := cmd.Output()
	return string(out), cmd.ProcessState.ExitCode()
}

func (c *cluster) getJSON(path string, answer any) {
	c.t.Helper()
	res, err := c.HTTP().Get("http://" + c.Addrs()[0] + path)
	must(c.t, err)
	defer res.Body.Close()
	must(c.t, json.NewDecoder(res.Body).Decode(answer))
}

// hideUploads waits for the first archived segment. It then makes the listing of unfinished uploads fail, with a name that isn't UTF-8.
func (c *cluster) hideUploads() {
	p := c.open("", "overview")
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); p.eval(nil, `new Promise(requestAnimationFrame)`) {
		if found, _ := filepath.Glob(filepath.Join(c.Archive(), "*", "segments", "*.payloads")); len(found) > 0 {
			must(c.t, os.MkdirAll(filepath.Join(c.Archive(), ".exonode", "\xff"), 0o700))
			return
		}
	}
	c.t.Fatal("nothing was archived")
}

// verdictCase is a row of TestErasureVerdicts.
type verdictCase struct {
	name string
	// prepare records the events, and flags select them. Without flags, the row looks at the previous erasure again.
	prepare func(*cluster)
	flags   []string

	title, remainders string
	status            int
}

const somethingLeft = "Done, with something left"

func person(name string, more ...string) []string { return append([]string{"--person", name}, more...) }

// TestErasureVerdicts checks one table against the command, the API, the console's list and dialog, and the printed page.
func TestErasureVerdicts(t *testing.T) {
	t.Parallel()
	forward := filepath.Join(t.TempDir(), "forward.yaml")
	must(t, os.WriteFile(forward, fmt.Appendf(nil, "siem: {directory: %q, filter: {}}", t.TempDir()), 0o600))
	policy := []byte(erasablePolicy)
	first := func(c *cluster) { c.chart("--subject=patient/1") }
	for _, group := range []struct {
		cfg   lab.Config
		cases []verdictCase
	}{
		{lab.Config{Policy: policy}, []verdictCase{
			{"complete", first, person("patient/1"), "Done", "", 0},
			{"held", func(c *cluster) {
				c.chart("--subject=patient/2")
				c.run("", "hold", "add", "--person=patient/2", "--source=desk", "--id=lawsuit", "--reason=lawsuit")
				c.chart("--subject=patient/2", "--source=web")
			}, person("patient/2"), somethingLeft, "payloads", 4},
			{"omitted", func(c *cluster) {
				c.chart("--actor=staff/3")
				c.chart("--actor=staff/3", "--subject=patient/30")
			}, person("staff/3", "--others=omit"), somethingLeft, "omitted", 0},
			{"undecided", func(c *cluster) {
				c.chart("--subject=王伟")
				c.chart(`--data={"note":"王伟明来了"}`)
			}, person("王伟"), somethingLeft, "undecided", 0},
			{"facts", func(c *cluster) {
				c.chart("--subject=patient/4", "--kind=clinic.bill", `--data={"amount":7}`)
			}, person("patient/4"), somethingLeft, "facts", 0},
			{"name-in-id", func(c *cluster) {
				c.chart("--subject=Ilka Quarz", "--id=visit-quarz-1")
			}, person("Ilka Quarz"), somethingLeft, "in_headers", 0},
			{"derived-id", func(c *cluster) {
				c.chart("--subject=patient/5", fmt.Sprintf("--id=%.16x", sha256.Sum256([]byte("{}"))))
			}, person("patient/5"), somethingLeft, "derived_id", 0},
			{"digest-like-uuid", func(c *cluster) {
				c.chart("--subject=patient/6", "--id=3f2b8c1d9e7a4b60a1c2d3e4f5061728")
			}, person("patient/6"), somethingLeft, "derived_id", 0},
			{"random-id", func(c *cluster) {
				c.chart("--subject=patient/7", "--source=python", "--id=3f2b8c1d9e7a4b60a1c2d3e4f5061728")
			}, person("patient/7"), "Done", "", 0},
			{"pending", func(c *cluster) {
				c.chart("--subject=patient/8")
				must(t, c.Stop(t.Context(), "n3"))
			}, person("patient/8"), "Pending", "unchecked", 4},
			{"removed-node", func(c *cluster) { c.run("", "cluster", "remove", "n3", "--yes") }, nil, somethingLeft, "disks", 0},
		}},
		{lab.Config{Nodes: 1, Policy: policy, Archive: true}, []verdictCase{{"uploads", func(c *cluster) {
			first(c)
			c.hideUploads()
		}, person("patient/1"), somethingLeft, "uploads", 0}}},
		{lab.Config{Nodes: 1}, []verdictCase{{"permanent-names", first, person("patient/1"), somethingLeft, "names", 0}}},
		{lab.Config{Nodes: 1, Policy: policy, Args: []string{"--forward", forward}}, []verdictCase{
			{"forwarded", first, person("patient/1"), somethingLeft, "forwarded", 0},
		}},
	} {
		c := start(t, group.cfg)
		p := c.open("", "overview")
		for _, row := range group.cases {
			row.prepare(c)
			row.checkViews(t, c, p)
		}
		p.looks("verdicts-" + group.cases[0].name)
	}
}

func (row *verdictCase) checkViews(t *testing.T, c *cluster, p *page) {
	views := make(map[string]string)
	command := func(name string, flags ...string) {
		out, status := c.redact(flags...)
		views[name] = out
		if status != row.status {
			t.Errorf("%s: %s has the status %d, want %d", row.name, name, status, row.status)
		}
	}
	if row.flags != nil {
		command("the erasing command", append(row.flags, "--reason=ticket", "--yes")...)
	}
	var list api.ErasureList
	c.getJSON(api.ErasuresPath, &list)
	number := fmt.Sprint(list.Erasures[0].Sequence)
	var e api.Erasure
	c.getJSON(api.ErasuresPath+"/"+number, &e)
	var codes []string
	texts := []string{e.Verdict.Summary}
	for _, r := range e.Remainders {
		codes = append(codes, r.Code)
		texts = append(texts, r.Text)
	}
	if e.Verdict.Title != row.title || strings.Join(codes, " ") != row.remainders {
		t.Fatalf("%s: the API says %+v, with %q", row.name, e.Verdict, codes)
	}
	if listed := list.Erasures[0].Verdict; listed == nil || *listed != *e.Verdict {
		t.Errorf("%s: the API's list says %+v, and its report %+v", row.name, listed, e.Verdict)
	}
	file := filepath.Join(t.TempDir(), "page.html")
	command("the later command", "--erasure", number, "--confirmation", file)
	written, err := os.ReadFile(file)
	must(t, err)

	p.show("overview")
	p.lacks("Legal holds")
	p.show("records")
	p.until(`document.querySelector("[aria-label=Erasures] tbody td")?.textContent == %s`, number)
	p.until(`document.querySelector("td .erased")?.textContent == %s`, row.title+e.Verdict.Summary)
	p.click("Show result: erasure " + number)
	downloaded := p.download("Download confirmation")
	views["the dialog"] = p.text("dialog > .report")
	p.looks("verdict-" + row.name)
	p.click("Close")

	for name, source := range map[string]string{"the command's page": string(written), "the console's page": downloaded} {
		_, views[name], _ = strings.Cut(html.UnescapeString(source), "<h1>")
		for _, private := range []string{"patient/", "staff/", "uarz", "lawsuit", "ticket", "north-wing", "siem", "n1", "n3", c.Dir()} {
			if strings.Contains(source, private) {
				t.Errorf("%s: %s names %q", row.name, name, private)
			}
		}
	}
	for name, text := range views {
		if end := strings.IndexAny(text, ".<\n"); end < 0 || text[:end] != row.title {
			t.Errorf("%s: %s doesn't begin with %q:\n%s", row.name, name, row.title, text)
		}
		for _, want := range texts {
			if !strings.Contains(text, want) {
				t.Errorf("%s: %s lacks %q:\n%s", row.name, name, want, text)
			}
		}
	}
}

// TestEraseTwoPeople erases a colleague and a patient, and saves the evidence, all in the browser.
func TestEraseTwoPeople(t *testing.T) {
	t.Parallel()
	c := start(t, lab.Config{Nodes: 1, Policy: []byte(erasablePolicy)})
	c.chart("--actor=staff/3")
	c.chart("--actor=STAFF/3")
	c.chart("--actor=staff/3", "--subject=patient/2")
	history := c.command("", "submit")
	const chart = `{"specversion":"1.0","type":"clinic.chart","source":"old",`
	history.Stdin = strings.NewReader(chart + `"id":"1","time":"2024-03-04T08:00:00Z","authid":"staff/3","subject":"patient/1","data":{}}` + "\n" +
		chart + `"id":"2","time":"2025-06-01T08:00:00Z","data":{"caller":"Mueller, Zoe"}}`)
	must(t, history.Run())
	p := c.open("", "events?person=staff/3")
	p.sees("2 of these have a subject that you didn't search for")
	p.show("records")
	preview := func(button, who string) {
		p.click(button)
		p.fill("Person", who)
		p.click("Preview")
	}

	preview("Erase payloads…", "staff/3")
	p.sees("3 entries to erase", "2 entries about someone or something else (2 other subjects)")
	p.looks("colleague-preview")
	p.click("Leave them out")
	p.sees("1 entry to erase", "leaves out 2 entries")
	p.click("Add “STAFF/3”")
	p.sees("2 entries to erase")
	p.until(`!!document.activeElement.closest("dialog .previewed")`)
	p.confirm("Erase 2 payloads", "ticket 7")
	p.sees(somethingLeft, "Download receipt")
	p.click("Close")

	preview("Place a hold…", "patient/1; Zoë Müller")
	p.click("Add “Mueller, Zoe”")
	p.sees("would cover 2 entries")
	p.confirm("Place the hold", "Müller v. North Clinic")
	p.sees("part of the searched name is in the reason")
	p.looks("patient-hold")
	p.click("Cancel")

	preview("Erase payloads…", "patient/1; Zoë Müller; Mueller, Zoe")
	p.sees("2 entries to erase") // the hold wasn't placed
	p.confirm("Erase 2 payloads", "Zoe asked")
	p.sees("Record it anyway")
	p.confirm("Erase 2 payloads", "ticket 8")
	p.until(`!!document.querySelector("dialog [data-outcome=done]")`)
	p.looks("patient-done")
	receipt := filepath.Join(t.TempDir(), "receipt")
	must(t, os.WriteFile(receipt, []byte(p.download("Download receipt")), 0o600))
	c.run("", "trust", "export", "--out", receipt+".trust")
	if out := c.run("", "receipt", "verify", receipt, "--trust", receipt+".trust"); !strings.Contains(out, "ticket 8") {
		t.Errorf("the receipt lacks the reason:\n%s", out)
	}
	p.fill("Title", strings.Repeat("ü", 201))
	p.click("Download confirmation")
	p.until(`document.activeElement.validationMessage == "Use at most 200 characters."`)
	p.fill("Title", "For Zoë $& "+planted)
	p.fill("Reference", "../DSR 8")
	printed := display(t, p.download("Download confirmation"))
	p.savedAs(`erasure-\d+-confirmation-dsr-8-DATE.html`)
	p.neverSent("DSR")
	printed.sees("For Zoë $& "+planted, "Reference: ../DSR 8")
	printed.sees("4 March 2024 to 1 June 2025", "2 of 2")
	printed.looks("patient-confirmation")
}
