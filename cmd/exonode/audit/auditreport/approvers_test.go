package auditreport

import (
	"crypto/sha256"
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/policyfile"
)

func TestReportDescribesItems(t *testing.T) {
	p, _, err := policyfile.Check([]byte(`
teams: {owners: [ann, bob]}
protect:
  - {what: payment.send, description: A large payment, if: amount > 1000, by: owners}
  - {what: payment.send, if: amount > 2000, by: owners}
`), nil)
	if err != nil {
		t.Fatal(err)
	}
	state := gates.NewState(sha256.Sum256).Under(&p)
	a := approvers{had: make(map[matter]map[string]string)}
	a.setDuties(dutiesOf(state))

	text, err := os.ReadFile("testdata/teams/report/report.json.want")
	if err != nil {
		t.Fatal(err)
	}
	var r Report
	if err := json.Unmarshal(text, &r); err != nil {
		t.Fatal(err)
	}
	r.Access.Approvals = a.approvals()
	if got := r.Access.Approvals[0].Condition; got != "amount > 1000" {
		t.Errorf("report.json has the condition %q", got)
	}
	f := formats[r.Format]
	var page strings.Builder
	if err := templates()[f].ExecuteTemplate(&page, f.page, &r); err != nil {
		t.Fatal(err)
	}
	for part, want := range map[string]bool{"described as `A large payment`": true, "amount > 1000": false, "amount > 2000": true} {
		if strings.Contains(page.String(), part) != want {
			t.Errorf("report.md has %q: %v", part, !want)
		}
	}
}
