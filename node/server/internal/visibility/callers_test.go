package visibility_test

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/policyfile"
	"github.com/exonode/exonode/node/server/internal/visibility"
)

// This file has the callers on whom the tables of the other tests try each rule.

// callerGrants has a role and a scope per caller.
var callerGrants = map[string]string{
	"reader":     "reader",
	"auditor":    "auditor",
	"operator":   "operator",
	"approver":   "approver",
	"legislator": "legislator",
	"judge":      "judge",
	"submitter":  "submitter",

	"shop-reader":     "reader workspace=shop",
	"shop-auditor":    "auditor workspace=shop",
	"shop-operator":   "operator workspace=shop",
	"shop-approver":   "approver workspace=shop",
	"shop-legislator": "legislator workspace=shop",
	"shop-judge":      "judge workspace=shop",

	"system-auditor":   "auditor workspace=system",
	"system-submitter": "submitter workspace=system",

	"curbed-auditor":  "auditor",
	"curbed-operator": "operator",
}

// cluster is a state in which each caller has its grant. The curbed callers are suspended from workspace clinic.
type cluster struct {
	t *testing.T
	gates.State
}

func newCluster(t *testing.T, policyText string) *cluster {
	t.Helper()
	var grants []gates.Grant
	for name, text := range callerGrants {
		grants = append(grants, grantOf(t, name, text))
	}
	c := clusterWith(t, policyText, grants)
	c.suspend("curbed-auditor", "workspace=clinic")
	c.suspend("curbed-operator", "workspace=clinic")
	return c
}

func clusterWith(t *testing.T, policyText string, grants []gates.Grant) *cluster {
	t.Helper()
	policy, err := policyfile.Parse([]byte("environment: development\n" + policyText))
	if err != nil {
		t.Fatal(err)
	}
	state, err := gates.Sketch(&policy, catalog.Set{}, grants).Raise(gates.NewestRules)
	if err != nil {
		t.Fatal(err)
	}
	return &cluster{t, state}
}

// grantOf parses a role, which a scope may follow.
func grantOf(t *testing.T, principal, text string) gates.Grant {
	t.Helper()
	role, scopeText, _ := strings.Cut(text, " ")
	scope, err := gates.ParseScope(scopeText)
	if err != nil {
		t.Fatal(err)
	}
	return gates.Grant{Principal: principal, Role: gates.Role(role), Scope: scope}
}

// act folds an entry of workspace system, with a payload of package catalog.
func (c *cluster) act(sequence uint64, by string, payload any) {
	c.t.Helper()
	text, err := json.Marshal(payload)
	if err != nil {
		c.t.Fatal(err)
	}
	c.State, err = c.Fold(gates.Fact{
		Sequence: sequence, Workspace: catalog.SystemWorkspace, Kind: catalog.KindOf(payload), Principal: by, Payload: text,
	})
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) suspend(principal, scope string) {
	c.t.Helper()
	c.act(1, "judge", catalog.AuthSuspend{Principal: principal, Scope: scope})
}

func (c *cluster) of(caller string) visibility.Visibility { return visibility.New(caller, c.State) }

// allows checks that a rule is true for exactly the listed callers, and for everyone in an open cluster.
func (c *cluster) allows(what, callers string, rule func(visibility.Visibility) bool) {
	c.t.Helper()
	if !rule(visibility.New("local", nil)) {
		c.t.Errorf("%s: refused in an open cluster", what)
	}
	want := strings.Fields(callers)
	slices.Sort(want)
	got := slices.DeleteFunc(slices.Sorted(maps.Keys(callerGrants)), func(name string) bool { return !rule(c.of(name)) })
	if !slices.Equal(got, want) {
		c.t.Errorf("%s: allowed for %q, want %q", what, got, want)
	}
}
