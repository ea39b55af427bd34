package console

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/chaos/lab"
)

// importVisits starts a node, and imports a year of a table's rows: 60 in workspace north, and one in each of 60 others.
func importVisits(t *testing.T) *cluster {
	policy := "environment: production\nkinds: {visit.book: {}, visit.cancel: {}, chart.view: {}}\n"
	c := start(t, lab.Config{Nodes: 1, Principals: true, Policy: []byte(policy)})
	notes := []string{
		"Called twice about the results of last week, left a message at the front desk, and then reached Ann Lee at home",
		"Ann Leeds (sister) will come too", "Routine check", "Moved to the afternoon",
	}
	var lines strings.Builder
	for i := range 120 {
		workspace := "north"
		if i%2 == 1 {
			workspace = fmt.Sprint("clinic-", i)
		}
		kind := []string{"visit.book", "visit.cancel", "chart.view"}[i%3]
		at := time.Date(2020, 1, 1+i*i/40, 9, i, 7, 0, time.UTC)
		local := at.Add(time.Hour).Format([]string{time.DateTime, "02/01/2006 15:04:05"}[i%2])
		fmt.Fprintf(&lines, `{"id":"%d","workspace":%q,"kind":%q,"subject":"patient/%d","time":%q,"extensions":{"authid":"desk"},"data":`+
			`{"paid":%[1]d,"id":%[1]d,"time":%[6]q,"action":%[3]q,"site":%[2]q,"user":"desk","patient":"patient/%[4]d","note":%[7]q}}`+"\n",
			i, workspace, kind, i%13, at.Format(time.RFC3339), local, notes[i%4])
	}
	file := filepath.Join(t.TempDir(), "visits.jsonl")
	must(t, os.WriteFile(file, []byte(lines.String()), 0o600))
	c.run("submitter", "submit", "--source", "clinic", "--file", file)
	return c
}

func TestSummaries(t *testing.T) {
	t.Parallel()
	c := importVisits(t)
	p := c.open("auditor", "events")
	for _, want := range []string{"paid: 119, note: Moved to the afternoon", "paid: 118, note: Routine check"} {
		p.until(`[...document.querySelectorAll("td.summary")].some((td) => td.textContent == %s)`, want)
	}
	marks := func(filter, value, want string) {
		t.Helper()
		p.show("events?" + filter + "=" + url.QueryEscape(value))
		p.until(`[...new Set([...document.querySelectorAll(".entries mark")].map((m) => m.textContent))].sort().join() == %s`, want)
		p.until(`[...document.querySelectorAll(".entries mark")].every((m) => m.getBoundingClientRect().left < m.closest("td").getBoundingClientRect().right)`)
	}
	marks("person", "ann lee\npatient/1", "Ann Lee,patient/1")
	p.until(`![...document.querySelectorAll("td:has(mark)")].some((td) => /Leeds|patient.1\d/.test(td.textContent))`)
	p.looks("summary-person")
	marks("text", "(SISTER", "(sister")
	marks("text", `"paid":118`, `"paid":118`)
	marks("where", "data.paid == 7", "7")
	c.run("submitter", "submit", "--kind", "chart.view", "--data", fmt.Sprintf(`{"note":%q}`, planted))
	marks("text", planted, planted)
	p.until(`!document.querySelector("main img")`)

	p.show("events?time_from=2020-01-01T00:00:00Z&time_to=2021-01-01T00:00:00Z")
	p.sees("Imported events count on the day of the import")
	p.looks("imported-year")
	p.click("Search by when they happened")
	p.counts([]int{120})
}

func TestCountsNarrowTheSearch(t *testing.T) {
	t.Parallel()
	c := importVisits(t)
	p := c.open("auditor", "events")
	p.counts([]int{120})
	p.looks("counts")
	p.click("More workspaces")
	p.sees("Narrow the search to see others")
	p.looks("counts-more")
	p.click("north 60")
	p.click("visit.book 20")
	p.until(rows + `.length == 20`)
	p.until(`document.activeElement.title == "visit.book: 20 entries"`)
	p.looks("counts-chosen")
	c.run("submitter", "submit", "--workspace", "north", "--kind", "visit.book", "--data", "{}")
	p.click("north 21")
	p.counts([]int{41})

	// Pages add up. The older one leaves out some workspaces.
	p.eval(nil, `{
		const real = fetch;
		window.fetch = async (url, options) => {
			if (!url.includes("/v1/histogram")) return real(url.replace(/others=\w+/, ""), options);
			const older = new URL(url).searchParams.has("to");
			const workspaces = [{name: "north", count: 6}, {name: "south", count: 4}].slice(0, older ? 1 : 2);
			return Response.json({interval_seconds: 1, buckets: [{start: "2020-01-01T00:00:00Z", count: 10}], others: 3,
				top: {kinds: [{name: "visit.book", count: 10}], workspaces, actors: [], complete: true}, from: older ? 0 : 500, to: older ? 500 : 900, complete: older});
		};
	}`)
	for label, value := range map[string]string{"Leave them out": "omit", "Show only them": "only"} {
		p.show("events?person=desk")
		p.sees("3 of these have")
		p.click("Count the rest")
		p.sees("6 of these have a subject that you didn't search for")
		p.until(`[...document.querySelectorAll(".breakdown .nums")].map((n) => n.textContent).join() == "20,12,4+"`)
		p.looks("counts-others")
		p.click(label)
		p.sees("At least 10 entries")
		p.until(`location.hash == %s && !document.querySelector(".about-others").innerText`, "#events?person=desk&others="+value)
	}
}
