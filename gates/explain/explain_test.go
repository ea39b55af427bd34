//level:full

package explain_test

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/explain"
	"github.com/exonode/exonode/gates/policyfile"
)

func sketch(t *testing.T) gates.State {
	t.Helper()
	p, err := policyfile.Parse([]byte(`
environment: production
protect:
  - {what: prod/app.deploy, by: sre}
  - {what: tool.execute, if: cost > 10, approvals: 2, by: sre}
kinds: {tool.execute: {facts: [cost]}}
teams: {sre: [ann, bob]}
overrides: [{gate: tool.execute, norm: 0.5}]
rules: [{id: tool.often, branch: executive, severity: warning, when: "gate == 'tool.execute' && rate(5) < 9"}]
`))
	if err != nil {
		t.Fatal(err)
	}
	return gates.Sketch(&p, catalog.Set{}, explain.Placeholder())
}

// TestRecorded checks the explanation of a verdict. Its norm is 0.50006: it must not look like the threshold.
func TestRecorded(t *testing.T) {
	s := sketch(t)
	e := gates.Event{Workspace: "prod", Kind: "tool.execute", Principal: "ci", Declared: &chain.Effect{4000, 0, 3001}}
	e.Facts = s.FactsOf(&e, []byte(`{"cost": 3}`))
	v := s.Foresee(e).Verdict
	want := explain.Verdict{
		Workspace: "prod", Kind: "tool.execute", Gate: "tool.execute", Decision: "escalate",
		Reasons: []string{"norm>elevate", "tool.often"}, Why: "the effect as a whole is above what passes without approval; rule tool.often",
		Limits: explain.Limits{Overridden: true, Scores: []explain.Score{
			{Name: "risk", Value: "0.4", Elevate: "0.55", Reject: "0.75"},
			{Name: "privacy", Value: "0.3001", Elevate: "0.45", Reject: "0.75"},
			{Name: "norm", Value: "0.5001", Elevate: "0.5"},
		}},
		Rules:   []explain.Rule{{ID: "tool.often", Severity: "warning", When: "gate == 'tool.execute' && rate(5) < 9"}},
		Protect: []explain.Item{{What: "tool.execute", If: "cost > 10", Needs: "2 approvals by sre", Applies: "no"}},
		Facts:   map[string]string{"cost": "3"}, Counts: map[string]uint64{"rate(1)": 0, "rate(5)": 0},
	}
	if diff := cmp.Diff(want, explain.Recorded(s.Policy(), e, &v)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// TestGates checks that a kind is listed even if it has a gate in one workspace only.
func TestGates(t *testing.T) {
	all := explain.Gates(sketch(t), "default", 0)
	i := slices.IndexFunc(all, func(g explain.Gate) bool { return g.Name == gates.GateEventSubmit })
	if i < 0 {
		t.Fatalf("%s is missing", gates.GateEventSubmit)
	}
	want := []explain.GatedKind{{Kind: "app.deploy", Cases: []explain.Case{
		{When: "in workspace prod", Decision: "escalate", Asks: []string{"1 approval by sre (ann, bob)"}, Why: []string{"protect: prod/app.deploy by sre"}},
		{When: "otherwise", Decision: "permit"},
	}}}
	if diff := cmp.Diff(want, all[i].Kinds); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if got := all[i].ProtectItems; !slices.Equal(got, want[0].Cases[0].Why) {
		t.Errorf("items of the protect list: %q", got)
	}
}
