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

func TestPatternsKeepTheirGates(t *testing.T) {
	const strict, mild = catalog.GateChainEmergency, catalog.GateAssessRun
	retire := func(kind string) act {
		return act{by: "olga", kind: catalog.KindCatalogRetire, payload: catalog.CatalogRetire{Kind: kind}}
	}
	s := after(t, founded(t, gates.Staging),
		registers("shop.order.*", "shop.order.*", strict), registers("shop.*", "shop.*", mild), registers("tool.*", "tool.*", mild))
	for kind, want := range map[string]string{
		"shop.order.paid": strict, "shop.order.eu.paid": strict, "shop.order": mild, "shop.orders.paid": mild, "shops.open": "",
		catalog.KindToolExecute: catalog.GateToolExecute, // even if a leader let the pattern through
	} {
		if got := s.Gate(kind); got != want {
			t.Errorf("%s has gate %q, want %q", kind, got, want)
		}
	}
	retired := after(t, s, retire("shop.order.*"))
	if err := retired.Admit("w", "shop.order.paid", "", nil); !errors.Is(err, catalog.ErrRetiredKind) {
		t.Errorf("a kind under a retired pattern: %v", err)
	}
	if err := s.Admit("w", "shop.*", "", nil); !errors.Is(err, catalog.ErrBadName) {
		t.Errorf("an event whose kind is a pattern: %v", err)
	}
	for _, s := range []gates.State{s, retired} {
		for _, kind := range []string{"shop.order.paid", "shop.order.eu.*", "shop.order.*"} {
			if err := registers(kind, kind, strict).try(t, s); err != nil {
				t.Errorf("%s with the same gate: %v", kind, err)
			}
			for _, gate := range []string{"", mild} {
				if err := registers(kind, kind, gate).try(t, s); err == nil || !strings.Contains(err.Error(), "subject is") {
					t.Errorf("%s hides its move to gate %q: %v", kind, gate, err)
				}
				if err := registers(gates.RegisterSubject(kind, strict, gate), kind, gate).try(t, s); !errors.Is(err, gates.ErrBranch) {
					t.Errorf("%s moves to gate %q without a legislator: %v", kind, gate, err)
				}
			}
		}
	}
}

func TestRefusedPatterns(t *testing.T) {
	for _, pattern := range []string{"*", ".*", "order*", "order.*.paid", "order.*.*", "Order.*", "chain.*", "governance.x.*", "agent.*"} {
		if (catalog.Set{}).CheckRegister(pattern, "", []byte("{}")) == nil {
			t.Errorf("%s can be registered", pattern)
		}
	}
}

func TestPatternsInPolicy(t *testing.T) {
	s := under(parsed(t, `
environment: production
kinds:
  order.*: {risk: high, facts: [shop]}
  order.refund: {facts: [amount]}
  order.view.*: {risk: low}
`))
	for kind, waits := range map[string]bool{"order.paid": true, "order.refund": true, "order.view.page": false} {
		if err := s.Admit("w", kind, "application/json", []byte("{}")); err != nil {
			t.Errorf("%s: %v", kind, err)
		}
		if v, _, err := s.Evaluate(gates.Event{Workspace: "w", Kind: kind}); err != nil || (v.Decision == chain.Escalate) != waits {
			t.Errorf("%s: %+v, %v", kind, v, err)
		}
	}
	if err := s.Admit("w", "orders.paid", "", nil); !errors.Is(err, catalog.ErrUnknownKind) {
		t.Errorf("a kind outside the pattern: %v", err)
	}
	for kind, want := range map[string]string{"order.refund": "amount", "order.view.page": "shop"} {
		if got := s.Policy().FactNames("w", kind); !slices.Equal(got, []string{want}) {
			t.Errorf("the facts of %s are %v", kind, got)
		}
	}
}
