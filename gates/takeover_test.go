package gates_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// withTakeovers returns a state under a policy and the rules that allow takeovers.
func withTakeovers(t *testing.T, p *gates.Policy) gates.State {
	t.Helper()
	s, err := founded(t, gates.Production).Under(p).Raise(gates.TakeoverRules)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// change folds a change of the catalog. It checks that legislators must approve it exactly if a kind leaves a gate,
// and that approvers see that gate.
func change(t *testing.T, s gates.State, payload any, leaves string) gates.State {
	t.Helper()
	a := act{by: "olga", kind: catalog.KindOf(payload), payload: payload}
	if err := s.Admit("system", a.kind, "application/json", marshal(t, payload)); err != nil {
		t.Fatal(err)
	}
	if leaves != "" && a.try(t, s) == nil {
		t.Errorf("%+v hides that it leaves gate %s", payload, leaves)
	}
	a.subject = s.Subject(a.kind, marshal(t, payload))
	_, named, _ := strings.Cut(a.subject, " from gate ")
	if err := a.try(t, s); leaves != "" && !(errors.Is(err, gates.ErrBranch) && strings.Contains(named, leaves)) || named == "" && err != nil {
		t.Errorf("%q, which leaves gate %q, without a legislator: %v", a.subject, leaves, err)
	}
	s, err := gates.DecodeState(encode(t, after(t, s, approved(a))), hash)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// TestTakeover takes over every built-in kind, by its name and by its family, and gives it back.
func TestTakeover(t *testing.T) {
	const schema, payload = `{"required":["user"]}`, `{"user":"u7"}`
	older, before := founded(t, gates.Production), withTakeovers(t, builtIn(t, gates.Production))
	admits := func(s gates.State, workspace, kind string) bool {
		return s.Admit(workspace, kind, "application/json", []byte(payload)) == nil
	}
	for _, k := range catalog.Kinds() {
		family, _, _ := strings.Cut(k.Name, ".")
		fixed := catalog.Reserved(k.Name) || slices.Contains([]string{"outbox.skip", "anchor.checkpoint"}, k.Name)
		for _, name := range []string{k.Name, family + ".*"} {
			err := before.Catalog().CheckRegister(name, "", []byte(schema))
			if refused := catalog.Reserved(name) || fixed && name == k.Name; refused != (err != nil) {
				t.Fatalf("register %s: %v", name, err)
			} else if refused {
				continue
			}
			s := change(t, before, catalog.CatalogRegister{Kind: name, Schema: catalog.Object(schema)}, k.Gate)
			if admits(s, "acme", k.Name) == fixed || s.GateIn("acme", k.Name) != "" {
				t.Errorf("with %s, %s admits the payload: %v, and has gate %q", name, k.Name, !fixed, s.GateIn("acme", k.Name))
			}
			own, _ := s.KindIn("system", k.Name)
			if own.Schema != nil || s.GateIn("system", k.Name) != k.Gate || admits(s, "system", k.Name) != admits(before, "system", k.Name) {
				t.Errorf("%s changes %s in workspace system", name, k.Name)
			}
			s = change(t, s, catalog.CatalogRetire{Kind: name}, "")
			if back, ok := s.Kind(k.Name); !ok || back.Schema != nil || s.GateIn("acme", k.Name) != k.Gate || s.Catalog().Retired(k.Name) {
				t.Errorf("retiring %s doesn't bring back %s", name, k.Name)
			}
			if err := older.Catalog().CheckRegister(name, "", []byte(schema)); !fixed && (err == nil || !strings.Contains(err.Error(), "upgrade")) {
				t.Errorf("register %s under older rules: %v", name, err)
			}
		}
	}
}

// TestRetiringKeepsGates checks that bringing back a built-in kind is no way around a legislator.
func TestRetiringKeepsGates(t *testing.T) {
	for _, name := range []string{"session.create", "session.*"} {
		s := withTakeovers(t, builtIn(t, gates.Production))
		s = change(t, s, catalog.CatalogRegister{Kind: name, Gate: catalog.GateAgentElevate}, "")
		change(t, s, catalog.CatalogRetire{Kind: name}, catalog.GateAgentElevate)
	}
}

func TestFamilyCoversRetiredTakeover(t *testing.T) {
	s := withTakeovers(t, builtIn(t, gates.Production))
	s = change(t, s, catalog.CatalogRegister{Kind: "session.create"}, "")
	s = change(t, s, catalog.CatalogRetire{Kind: "session.create"}, "")
	if k, _ := change(t, s, catalog.CatalogRegister{Kind: "session.*"}, "").Kind("session.create"); k.Schema == nil {
		t.Error("session.create is still built in")
	}
}

// TestPolicyOutlastsTakeover checks that only the built-in policy's demands end with the built-in kind.
func TestPolicyOutlastsTakeover(t *testing.T) {
	const kind = catalog.KindWorkspaceDelete
	for _, test := range []struct {
		policy string
		want   chain.Decision // 0 without a gate
	}{
		{"environment: production", 0},
		{"environment: staging\noverrides: [{kind: workspace.delete, at_least: escalate}]", chain.Escalate},
		{"environment: production\noverrides: [{kind: workspace.delete, at_least: deny}]", chain.Deny},
		{"environment: production\noverrides: [{workspace: acme, kind: workspace.delete, at_least: escalate}]", chain.Escalate},
		{"environment: production\napprovals: [{kind: workspace.delete, roles: [judge], ttl: 1h}]", chain.Escalate},
		{"environment: production\nkinds: {workspace.delete: {risk: high}}", chain.Escalate},
		{"environment: production\nkinds: {workspace.delete: {risk: low}}", chain.Permit},
		{"protect: [{what: workspace.*}]", chain.Escalate},
	} {
		for _, name := range []string{kind, "workspace.*"} {
			a := act{by: "olga", kind: catalog.KindCatalogRegister, payload: catalog.CatalogRegister{Kind: name}}
			s := withTakeovers(t, parsed(t, test.policy))
			a.subject = s.Subject(a.kind, marshal(t, a.payload))
			v, _, err := after(t, s, approved(a)).Evaluate(gates.Event{Workspace: "acme", Kind: kind})
			if err != nil || v.Decision != test.want {
				t.Errorf("%s under %q: %+v, %v", name, test.policy, v, err)
			}
		}
	}
}
