package gates_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// TestKindsWait checks that events wait if an approval names their kind, with a gate or
// without, in the workspaces that the approval selects. Under policies of older releases, only
// the gate decides.
func TestKindsWait(t *testing.T) {
	needs := gates.Needs{Count: 2, Roles: []gates.Role{gates.Approver}, TTL: time.Hour}
	p := builtIn(t, gates.Production)
	p.Approvals = append(p.Approvals,
		gates.Approval{Kind: "app.start", Needs: needs}, gates.Approval{Kind: "artifact.store", Needs: needs},
		gates.Approval{Workspace: "pay", Kind: "app.stop", Needs: needs}, gates.Approval{Workspace: "pay", Kind: "agent.exit", Needs: needs},
		gates.Approval{Kind: catalog.KindChainRotate, Needs: needs},
	)
	p.SortGovernment()
	older := *p
	older.KindsWait = false
	for _, test := range []struct {
		workspace, kind, gate string
		decision              chain.Decision // 0: the kind passes no gate
	}{
		{"app", "app.start", catalog.GateToolExecute, chain.Escalate},
		{"app", "artifact.store", gates.GateEventSubmit, chain.Escalate},
		{"pay", "app.stop", catalog.GateToolExecute, chain.Escalate},
		{"app", "app.stop", catalog.GateToolExecute, chain.Permit},
		{"pay", "agent.exit", gates.GateEventSubmit, chain.Escalate},
		{"app", "agent.exit", "", 0},
		{"system", catalog.KindChainRotate, catalog.GateConfigMutate, chain.Escalate},
	} {
		e := gates.Event{Workspace: test.workspace, Kind: test.kind, Principal: "ann"}
		s := gates.NewState(hash).Under(p)
		v, gated, err := s.Verdict(e, nil)
		if err != nil || gated != (test.decision != 0) || v.Decision != test.decision || v.Gate != test.gate || s.GateOf(e) != test.gate ||
			(v.Decision == chain.Escalate) != slices.Contains(v.Reasons, gates.ReasonApproval) {
			t.Errorf("%s in %s: %+v, %v", test.kind, test.workspace, v, err)
		}
		if v.Decision == chain.Escalate && s.NeedsOf(v.Gate, e).TTL != time.Hour {
			t.Errorf("%s in %s needs %+v", test.kind, test.workspace, s.NeedsOf(v.Gate, e))
		}
		permit := gates.Event{
			Workspace: "system", Kind: catalog.KindGovernancePermit, Principal: "ann",
			Subject: gates.PermitSubject(test.workspace, test.kind, "source", "subject"),
		}
		if v, _, err := s.Verdict(permit, nil); err != nil || v.Decision != test.decision {
			t.Errorf("a permit for %s in %s: %+v, %v", test.kind, test.workspace, v, err)
		}
		if v, _, err = gates.NewState(hash).Under(&older).Verdict(e, nil); err != nil || v.Decision > chain.Permit {
			t.Errorf("%s in %s by an older policy: %+v, %v", test.kind, test.workspace, v, err)
		}
	}
}

// TestSuspendedAtNoGate checks that a suspension from GateEventSubmit applies to
// kinds without a gate.
func TestSuspendedAtNoGate(t *testing.T) {
	p := builtIn(t, gates.Development)
	p.Approvals = append(p.Approvals, gates.Approval{Kind: "artifact.store", Needs: p.Approvals[0].Needs})
	p.SortGovernment()
	s, err := gates.NewState(hash).Found(p, texts(t, gates.FirstGrant{Principal: "olga", Role: gates.Operator}, gates.FirstGrant{Principal: "abel", Role: gates.Approver}, gates.FirstGrant{Principal: "ann", Role: gates.Submitter}, gates.FirstGrant{Principal: "jane", Role: gates.Judge}), nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	s = s.Under(p)
	e := gates.Event{Workspace: "app", Kind: "artifact.store", Principal: "ann"}
	if err := s.Submitted(&e); err != nil {
		t.Fatal(err)
	}
	s, err = s.Fold(gates.Fact{
		Workspace: "system", Kind: catalog.KindAuthSuspend, Principal: "jane", Time: 1,
		Payload: marshal(t, catalog.AuthSuspend{Principal: "ann", Scope: "workspace=app gate=" + gates.GateEventSubmit}),
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Submitted(&e); !errors.Is(err, gates.ErrNotSubmitter) {
		t.Errorf("suspended there: %v", err)
	}
	e.Kind = "agent.exit"
	if err := s.Submitted(&e); err != nil {
		t.Errorf("of another kind: %v", err)
	}
}
