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

// registers has olga register a kind, as she says it.
func registers(subject, kind, gate string) act {
	return act{by: "olga", kind: catalog.KindCatalogRegister, subject: subject, payload: catalog.CatalogRegister{Kind: kind, Gate: gate}}
}

// TestKindsKeepTheirGates checks that an operator alone can't move a kind from its gate, not even by
// retiring it first.
func TestKindsKeepTheirGates(t *testing.T) {
	const kind, gate, milder = "deploy.prod", catalog.GateChainEmergency, catalog.GateAssessRun
	gated := after(t, founded(t, gates.Staging), registers(kind, kind, gate), registers("my.note", "my.note", ""))
	retired := after(t, gated, act{by: "olga", kind: catalog.KindCatalogRetire, payload: catalog.CatalogRetire{Kind: kind}})
	free := *builtIn(t, gates.Staging)
	free.Separation = gates.NoSeparation
	for _, s := range []gates.State{gated, retired} {
		for _, test := range []struct {
			subject, kind, gate string
			want                string // "" where nobody is asked
		}{
			{kind, kind, gate, ""},
			{"my.note", "my.note", "", ""},
			{"my.note", "my.note", gate, ""},
			{kind, kind, "", "subject is"},
			{kind, kind, milder, "subject is"},
			{gates.RegisterSubject(kind, gate, milder), kind, "", "subject is"},
			{gates.RegisterSubject(kind, gate, ""), kind, "", gates.ErrBranch.Error()},
			{gates.RegisterSubject(kind, gate, milder), kind, milder, gates.ErrBranch.Error()},
			{catalog.KindToolExecute, catalog.KindToolExecute, "", "subject is"}, // by a leader who asks no catalog
		} {
			a := registers(test.subject, test.kind, test.gate)
			if err := a.try(t, s); test.want == "" && err != nil || test.want != "" && (err == nil || !strings.Contains(err.Error(), test.want)) {
				t.Errorf("%q with gate %q: %v, want %q", test.subject, test.gate, err, test.want)
			}
			e := gates.Event{Workspace: "system", Kind: a.kind, Subject: a.subject, Principal: a.by}
			v, _, err := s.Verdict(e, nil)
			asked := strings.Contains(test.subject, " ")
			if err != nil || slices.Contains(v.Reasons, gates.ReasonBranch) != asked || (v.Decision == chain.Escalate) != asked {
				t.Errorf("%q: %+v, %v", test.subject, v, err)
			}
			if needs := s.NeedsOf(v.Gate, e); slices.Contains(needs.Branches, gates.Legislative) != asked {
				t.Errorf("%q needs %+v", test.subject, needs)
			}
		}
		if err := registers(gates.RegisterSubject(kind, gate, ""), kind, "").try(t, s.Under(&free)); err != nil {
			t.Errorf("without separation: %v", err)
		}
	}
}

// TestOverridesNeedGates checks that a kind with an override can't be registered without a gate.
func TestOverridesNeedGates(t *testing.T) {
	norm := uint16(1)
	for _, test := range []struct {
		override gates.Override
		binds    bool
	}{
		{gates.Override{Kind: "deploy.prod", AtLeast: chain.Escalate}, true},
		{gates.Override{Kind: "deploy.prod", Workspace: "prod", Norm: &norm}, true},
		{gates.Override{Kind: "deploy.prod", Signed: true}, false},
		{gates.Override{Kind: "deploy.test", AtLeast: chain.Escalate}, false},
	} {
		p := *builtIn(t, gates.Development)
		p.Overrides = []gates.Override{test.override}
		s := founded(t, gates.Development).Under(&p)
		bare, gated := registers("deploy.prod", "deploy.prod", ""), registers("deploy.prod", "deploy.prod", catalog.GateAssessRun)
		if err := bare.try(t, s); errors.Is(err, gates.ErrNeedsGate) != test.binds {
			t.Errorf("%+v: %v", test.override, err)
		}
		if err := s.Admit("system", bare.kind, "", marshal(t, bare.payload)); errors.Is(err, gates.ErrNeedsGate) != test.binds {
			t.Errorf("%+v: admitted: %v", test.override, err)
		}
		for workspace, binds := range map[string]bool{"prod": test.binds, "other": test.binds && test.override.Workspace == ""} {
			if err := s.CheckGate(workspace, "deploy.prod"); errors.Is(err, gates.ErrNeedsGate) != binds { // nobody registered it
				t.Errorf("%+v: an event in workspace %s: %v", test.override, workspace, err)
			}
		}
		if err := gated.try(t, s); err != nil {
			t.Errorf("%+v, with a gate: %v", test.override, err)
		}
	}
}

// TestAmendmentsNeedGates checks that an amendment is refused if one of its overrides would have all
// events of a registered kind refused.
func TestAmendmentsNeedGates(t *testing.T) {
	const bare, gated = "refund.issue", "refund.check"
	s := founded(t, gates.Development)
	s = after(t, s, registers(bare, bare, ""), registers(gated, gated, catalog.GateAssessRun))
	for _, test := range []struct {
		override gates.Override
		approved string
		refused  bool
	}{
		{gates.Override{Kind: bare, AtLeast: chain.Escalate}, "", true},
		{gates.Override{Kind: bare, AtLeast: chain.Escalate}, bare, false},
		{gates.Override{Kind: bare, Signed: true}, "", false},
		{gates.Override{Kind: gated, AtLeast: chain.Escalate}, "", false},
		{gates.Override{Kind: "refund.later", AtLeast: chain.Escalate}, "", false},
	} {
		p := *builtIn(t, gates.Development)
		p.Overrides = []gates.Override{test.override}
		if test.approved != "" {
			p.Approvals = append(p.Approvals, gates.Approval{Kind: test.approved, Needs: p.Approvals[0].Needs})
			slices.SortFunc(p.Approvals, func(a, b gates.Approval) int {
				return gates.CompareOverrides(gates.Override{Gate: a.Gate, Kind: a.Kind}, gates.Override{Gate: b.Gate, Kind: b.Kind})
			})
		}
		err := s.CheckAmendment(catalog.KindGovernanceAmend, "lena", marshal(t, s.AmendPayload(&p, "")))
		if test.refused != (err != nil) || test.refused && !strings.Contains(err.Error(), "refund.issue has no gate") {
			t.Errorf("%+v, approval of %q: %v", test.override, test.approved, err)
		}
	}
}
