package console

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/exonode/exonode/chaos/lab"
)

// openPractice starts a node with a year of events. Ottilie is patient/71. Five staff have viewed her chart 12 times, a reminder
// spells her name differently, a list has her among other patients, and her son's chart names her.
func openPractice(t *testing.T, view string) (*cluster, *page) {
	c := start(t, lab.Config{Nodes: 1, Policy: []byte(erasablePolicy + "  clinic.reminder: {}\n  clinic.list: {}\n")})
	var lines strings.Builder
	n := 0
	add := func(kind, names, data string) {
		n++
		fmt.Fprintf(&lines, `{"specversion":"1.0","source":"emr","id":"e%d","time":"2025-%02d-%02dT09:%02d:00Z","type":"clinic.%s",%s"data":%s}`+"\n",
			n, 1+n*5%12, 1+n%28, n%60, kind, names, data)
	}
	for i := range 12 {
		names := fmt.Sprintf(`"authid":%q,"subject":"patient/71",`, []string{"dr.okafor", "nurse.lind", "dr.okafor", "desk.rao", "dr.weiss", "lab.kim"}[i%6])
		add("chart", names, fmt.Sprintf(`{"patient_name":"Ottilie Ravenscroft","purpose":%q,"device":{"ward":"B%d","address":"10.0.0.%[2]d"}}`,
			[]string{"Treatment", "Billing", "Review of laboratory results"}[i%3], i))
	}
	add("reminder", "", `{"to":"Ravenscroft, Ottilie","channel":"letter"}`)
	add("list", `"authid":"desk.rao",`, `{"waiting":["Ottilie Ravenscroft","Hugo Brandt"]}`)
	add("chart", `"authid":"dr.weiss","subject":"patient/72",`, `{"patient_name":"Emil Ravenscroft","mother":"Ottilie Ravenscroft","purpose":"Asthma"}`)
	for i := range 40 {
		add("chart", fmt.Sprintf(`"authid":"dr.weiss","subject":"patient/%d",`, 100+i), `{"patient_name":"Hugo Brandt","purpose":"Treatment"}`)
	}
	submit := c.command("", "submit")
	submit.Stdin = strings.NewReader(lines.String())
	if out, err := submit.CombinedOutput(); err != nil {
		t.Fatalf("submit: %v\n%s", err, out)
	}
	return c, c.open("", view)
}

// answer reads the rows, downloads the page for the person, and checks that it has some texts and lacks others.
func (p *page) answer(entries string, has, lacks []string) string {
	p.t.Helper()
	p.sees("Download page with " + entries)
	p.readRows()
	return p.saves("Download page with "+entries, has, lacks)
}

// saves clicks a control, and checks that the file has some texts and lacks others.
func (p *page) saves(label string, has, lacks []string) string {
	p.t.Helper()
	file := p.download(label)
	for _, text := range has {
		if !strings.Contains(file, text) {
			p.t.Errorf("the page lacks %q:\n%s", text, file)
		}
	}
	for _, text := range lacks {
		if strings.Contains(file, text) {
			p.t.Errorf("the page has %q:\n%s", text, file)
		}
	}
	return file
}

// readRows scrolls through the rows of an access request. Observers hear of a frame in the order of their creation, so the page's
// own has noted each row before this one does.
func (p *page) readRows() {
	p.t.Helper()
	p.eval(nil, `(async () => {
		for (const row of document.querySelectorAll(".groups tbody tr")) {
			row.scrollIntoView({block: "end"});
			await new Promise((resolve) => new IntersectionObserver((_, observer) => resolve(observer.disconnect())).observe(row));
		}
	})()`)
}

// showAllRows adds the rows for the rest of each group.
func (p *page) showAllRows() {
	p.t.Helper()
	p.eval(nil, `for (let more; more = document.querySelector(".groups section > p > button"); ) more.click()`)
}

// tick clicks the checkbox whose label starts with a text.
func (p *page) tick(label string) {
	p.t.Helper()
	p.until(`window.target = [...document.querySelectorAll("label.stay")].find((e) => e.checkVisibility() && e.textContent.startsWith(%s))`, label)
	p.eval(nil, `target.click()`)
}

func TestAnswerAccessRequest(t *testing.T) {
	t.Parallel()
	c, p := openPractice(t, "records")
	p.click("Answer an access request…")
	p.fill("Person", " Ottilie Ravenscroft; ")
	p.click("Search")
	p.sees("14 entries with", "The search misses 1 similar spelling", "Download page with 1 entry")
	p.until(`document.querySelector(".groups section").ariaLabel == "With another subject"`)
	p.looks("access-by-name")
	p.click("Add “patient/71” (12 entries)")
	p.sees("About this person: 12 entries")
	p.click("Add “Ravenscroft, Ottilie” (1 entry)")
	p.sees("15 entries with")
	p.until(`document.activeElement.matches(".workbench h2")`)
	p.showAllRows()
	p.fill("Title", "Ihre Auskunft "+planted)
	p.fill("Reference", "DSR-2026/7")
	p.looks("access")

	// By default, nothing about other people is on the page.
	others := []string{"Hugo", "Emil", "Asthma", "patient/72"}
	p.answer("14 entries", []string{"Ihre Auskunft &lt;", "DSR-2026/7", "dr.okafor", "Review of laboratory results", "Device › ward", "Clinic reminder",
		"1 entry is left out", "2 entries are listed without", "Europe/Berlin"}, append(others, planted))
	p.savedAs(`access-request-dsr-2026-7-ottilie-ravenscroft-.*DATE.html`)

	p.fill("Title", "Your access request")
	p.fill("With another subject: all", "brief")
	p.click("Choose payload fields")
	p.tick("Device")
	p.click("Reword the kinds")
	p.fill("clinic.chart", "Chart viewed")
	p.looks("access-choices")
	printed := display(t, p.answer("15 entries", []string{"Chart viewed"}, append(others, "10.0.0.", "is left out")))
	printed.until(`[...document.querySelectorAll("td:first-child")].every((td, i, all) => !i || Date.parse(all[i - 1].innerText) <= Date.parse(td.innerText))`)
	printed.looks("access-page")

	p.fill("With another subject: all", "full")
	p.tick("Say who acted")
	p.answer("15 entries", []string{"Asthma", "patient/72", "“By whom” is left out"}, []string{"dr.okafor", "Hugo"})
	p.neverSent("DSR")

	// The last day counts, and the page says that it covers a period.
	p.fill("First day", "2025-06-02")
	p.lacks("Download page")
	p.fill("Last day", "2025-06-02")
	p.click("Search")
	p.answer("1 entry", []string{"from 2 June 2025 up to and including 2 June 2025", "2 Jun 2025, 11:01:00"}, nil)

	// A colleague's page lists what she did, but not whose chart it was.
	p.show("access?person=nurse.lind")
	p.sees("Done by this person: 2 entries")
	p.lacks("Add “patient")
	p.answer("2 entries", []string{"Chart viewed"}, []string{"patient/71", "Ottilie"})

	// The next person starts with no choices, and the open view drops what is erased.
	p.show("access?person=patient/72")
	p.answer("1 entry", []string{"Asthma", "dr.weiss"}, []string{"DSR"})
	c.run("", "redact", "--subject", "patient/72", "--reason", "ticket 9", "--yes")
	p.answer("0 entries", []string{"lists 0 entries"}, []string{"Asthma", "<table"})
}

func TestAccessRequestLimits(t *testing.T) {
	t.Parallel()
	c, p := openPractice(t, "access?person=patient/71&from=soon")
	p.sees("The search didn't work", `"soon"`)

	// A long payload is folded on screen, but whole on the page.
	long := strings.Repeat("word ", 2000) + planted
	c.chart("--subject=patient/5", fmt.Sprintf(`--data={"note":%q,"large":12345678901234567890,"lines":"one\r\ntwo\u202e","a":[[[[[[[[[[{"b":"deep"}]]]]]]]]]]}`, long))
	p.show("access?person=patient/5")
	p.sees("About this person: 1 entry")
	p.looks("access-long")
	p.click("Download page with 1 entry")
	display(t, p.download("Download with it")).sees(long, "12345678901234567890", "deep", "one\ntwo\\u{202e}")

	c.chart("--subject=patient/6", "--actor=dr.who", `--data={"note":"seen by dr.who"}`)
	c.chart("--subject=patient/6/mother", `--data={"note":"hers"}`)
	p.show("access?person=patient/6")
	p.tick("Say who acted")
	p.sees("still has the actor “dr.who”")
	p.answer("1 entry", nil, []string{"hers"})

	p.eval(nil, `{
		const real = fetch;
		window.fetch = async (url, options) => !url.includes("/v1/histogram") ? real(url, options) :
			Response.json({buckets: [{start: "2020-01-01T00:00:00Z", count: 20001}], from: 0, to: 30000, complete: true});
	}`)
	p.click("Search")
	p.sees("A page has at most 20,000 entries")
}

// Nothing about another person reaches the page unless the officer has seen it.
func TestAccessRequestAboutOthers(t *testing.T) {
	t.Parallel()
	c, p := openPractice(t, "access")
	c.chart("--subject=patient/71", `--data={"note":"merged with patient/7, who has diabetes"}`)
	c.chart("--subject=patient/71", `--data={"note":"see patient/71."}`)
	c.chart("--subject=patient/71", `--data={"carer":"Hugo Brandt"}`)
	p.show("access?person=patient/71")
	p.sees("Perhaps about two people: 1 entry", "About this person: 14 entries", "Hugo Brandt", "Show the other 2", "Add the name above")
	p.click("Download page with 15 entries")
	p.saves("Download without them", []string{"Patient name"}, []string{"Hugo"}) // his row is below the window
	p.looks("access-shared")
	p.click("Show the other 2")
	p.answer("15 entries", []string{"see patient/71.", "Not shown"}, []string{"diabetes"})

	p.fill("Person", "patient/71; patient/72; Ottilie Ravenscroft")
	p.click("Search")
	p.sees("“patient/71” and “patient/72” may be two people", "Add “Ravenscroft, Ottilie”")
	p.lacks("Add the name above")

	// After an erasure, the view drops the erased spelling, and takes in no newer entry.
	c.chart("--subject=patient/71", `--data={"note":"unreviewed"}`)
	c.run("", "redact", "--person", "patient/72", "--person", "Ravenscroft, Ottilie", "--reason", "ticket 9", "--yes")
	p.until(`!/Asthma|Ravenscroft, Ottilie/.test(document.body.innerText)`)
	p.answer("16 entries", nil, []string{"unreviewed", "Asthma"})
}

func TestWhoViewedAChart(t *testing.T) {
	t.Parallel()
	_, p := openPractice(t, "events?person="+url.QueryEscape("Ottilie Ravenscroft"))
	p.sees("13 of these have a subject that you didn't search for")
	p.looks("events-by-name")
	p.click("Add “Ravenscroft, Ottilie” (1 entry)")
	p.counts([]int{15})
	p.click("Add “patient/71” (12 entries)")
	p.sees("1 of these has a subject", "none stated: 1")
	p.lacks("similar spelling")

	p.show("events?subject=patient/71")
	p.until(`[...document.querySelectorAll("[aria-label='Matches by actor'] [data-key]")].map((b) => b.textContent).join() == %s`,
		"dr.okafor 4,desk.rao 2,dr.weiss 2,lab.kim 2,nurse.lind 2")
	p.click("Columns…")
	p.tick("purpose")
	p.tick("device.ward")
	p.looks("events-choose-columns")
	p.click("Show columns")
	p.until(`[...document.querySelectorAll("tbody tr:first-child .chosen")].map((td) => td.textContent).join() == "Review of laboratory results,B11"`)
	p.sees("dr.okafor")
	p.looks("events-columns")
	p.click("dr.okafor 4")
	p.until(rows + `.length == 4 && document.querySelectorAll("td.chosen").length == 8 && document.activeElement.dataset.key == "dr.okafor"`)
	if got := len(cells(t, p.downloadMatches("Download CSV"))); got != 5 {
		t.Errorf("the file has %d lines, want the header and 4 entries", got)
	}
	p.savedAs(`entries-patient-71-by-dr-okafor-DATE.csv`)

	p.show("events?last=9999d")
	p.sees("55 entries in the last 9,999 days")

	// A wide search counts actors only on request.
	p.eval(nil, `{
		const real = fetch;
		window.fetch = async (url, options) => {
			const response = await real(url, options);
			if (!url.includes("top=")) return response;
			return Response.json({...await response.json(), buckets: [{start: "2020-01-01T00:00:00Z", count: 20001}]});
		};
	}`)
	p.show("events")
	p.click("Count by actor")
	p.click("dr.weiss 43")
}

func TestAccessRequestAfterErasure(t *testing.T) {
	t.Parallel()
	c := start(t, lab.Config{Nodes: 1})
	c.chart("--actor=staff/3", `--data={"note":"migraine"}`)
	c.run("", "redact", "--actor=staff/3", "--reason=ticket", "--yes")
	p := c.open("", "access?person=staff/3&from=2026-03-05&until=2026-03-01")
	p.sees("The first day, 5 March 2026, is after the last day, 1 March 2026.")
	p.looks("access-reversed")
	p.show("access?person=staff/3")
	p.sees("Done by this person", "Erased")
	p.lacks("Not yet on screen")
	if page := p.download("Download page with 1 entry"); !strings.Contains(page, "<i>Erased</i>") || strings.Contains(page, "Not shown") || strings.Contains(page, "listed without") {
		t.Errorf("the page for the person is:\n%s", page)
	}
}
