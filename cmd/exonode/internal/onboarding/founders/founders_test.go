//level:full

package founders

import (
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/policyfile"
)

func compile(t *testing.T, document string) *gates.Policy {
	t.Helper()
	policy, err := policyfile.Parse([]byte(document))
	if err != nil {
		t.Fatalf("%v:\n%s", err, document)
	}
	return &policy
}

func names(all []Founder) (list []string) {
	for _, f := range all {
		list = append(list, f.Name)
	}
	return list
}

func TestOpenClusterHasNoFounders(t *testing.T) {
	if all := For(compile(t, "environment: production\n"), false, nil); len(all) > 0 {
		t.Errorf("founders: %v", names(all))
	}
}

// TestEnoughApprovers checks that the operator's requests can get the approvals that a policy demands,
// and that no founder can skip approval by declaring an emergency.
func TestEnoughApprovers(t *testing.T) {
	for _, document := range []string{
		"protect: [{what: app.deploy, approvals: 3}]\n",
		"protect: [{what: app.deploy, approvals: 2, by: sre}]\nteams: {sre: [ann, bob]}\n",
	} {
		policy := compile(t, document)
		all, item := For(policy, false, nil), policy.Protect[0]
		approvers := slices.DeleteFunc(slices.Clone(all), func(f Founder) bool { return f.Name == "operator" || !f.Approves(item) })
		if len(approvers) != item.Approvals {
			t.Errorf("%s: the approvers are %v", document, names(approvers))
		}
		if slices.ContainsFunc(all, func(f Founder) bool { return f.Has(gates.Responder) }) {
			t.Errorf("%s: one of %v can declare emergencies", document, names(all))
		}
	}
}

func TestParse(t *testing.T) {
	all, err := Parse("--principal", []string{"ann=operator, reader", "ci=submitter"})
	if err != nil || len(all) != 2 || RolesOf(all[0]) != "operator, reader" {
		t.Errorf("got %+v, %v", all, err)
	}
	for texts, want := range map[string]string{
		"ann": "want NAME=role,role", "Ann=reader": "want NAME=role,role", "ann=king": "king", "ann=reader ann=judge": "given twice",
	} {
		if _, err := Parse("--principal", strings.Fields(texts)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", texts, err, want)
		}
	}
}

func TestAddToGenesis(t *testing.T) {
	var g fsm.Genesis
	all, err := AddToGenesis(&g, []Founder{
		{Name: "ann", Roles: []gates.Role{gates.Reader, gates.TeamRole("sre")}},
		{Name: "job", Roles: []gates.Role{gates.Submitter}, SignsIn: true},
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(g.Grants) != 2 || len(g.Keys) != 1 || len(g.Tokens) != 1 {
		t.Errorf("%d grants, %d keys and %d tokens, want 2, 1 and 1", len(g.Grants), len(g.Keys), len(g.Tokens))
	}
	if all[0].Key == nil || all[1].Key != nil {
		t.Error("only the founder that doesn't sign in should have a key")
	}
}

// TestTeamPlan uses names to which YAML gives a meaning.
func TestTeamPlan(t *testing.T) {
	plan := TeamPlan{People: []string{"null", "true"}, Items: []gates.Protection{{What: "app.deploy", Approvals: 1}}, SharedToken: true}
	plan.Services, _ = ReadServices(Application)
	policy := compile(t, string(plan.Document()))
	if got := policy.Teams[0].Members; !slices.Equal(got, plan.People) {
		t.Errorf("the reviewers are %q", got)
	}
	if len(policy.Protect) != 2 || policy.Protect[1].Approvals != 2 {
		t.Errorf("the shared token doesn't need two approvals: %+v", policy.Protect)
	}
	if got := names(plan.Founders()); !slices.Equal(got, []string{"null", "true", Application}) {
		t.Errorf("the founders are %q", got)
	}
}
