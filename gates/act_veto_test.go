package gates_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
)

// TestWhoVetoes checks that suspended and restricted judges can't veto.
func TestWhoVetoes(t *testing.T) {
	s := after(t, court(t), suspend("joel", "jane", "", "", now+1), grant("olga", "nina", gates.Reader, ""))
	scoped := founded(t, gates.Staging, gates.FirstGrant{Principal: "jude", Role: gates.Judge, Scope: "workspace=prod"})
	for _, test := range []struct {
		state gates.State
		by    string
		may   bool
	}{
		{s, "joel", true},
		{s, "jane", false},
		{asks(t, scoped, 10, nil), "jude", false},
		{s, "nina", false},
	} {
		for _, f := range []gates.Fact{{
			Kind: catalog.KindGovernanceEscalate, Payload: marshal(t, catalog.GovernanceEscalate{
				Gate: catalog.GateGovernanceVeto, Kind: catalog.KindGovernanceVeto, Workspace: "system", Subject: "10", ExpiresAt: now + 1,
			}),
		}, {
			Kind: catalog.KindGovernanceVeto, Payload: marshal(t, catalog.GovernanceVeto{Target: "10", Judge: test.by}),
		}} {
			f.Sequence, f.Time, f.Workspace, f.Principal, f.Subject = 20, now, "system", test.by, "10"
			if _, err := test.state.Fold(f); (err == nil) != test.may {
				t.Errorf("%s, %s: %v", test.by, f.Kind, err)
			}
		}
	}
}

// TestVetoOfNoRequest checks that a veto must name a pending request that is not a veto itself.
func TestVetoOfNoRequest(t *testing.T) {
	veto := func(s gates.State, seq uint64, judge, target string) (gates.State, error) {
		return s.Fold(gates.Fact{
			Sequence: seq, Time: now, Workspace: "system", Kind: catalog.KindGovernanceEscalate, Principal: judge, Subject: target,
			Payload: marshal(t, catalog.GovernanceEscalate{
				Gate: catalog.GateGovernanceVeto, Kind: catalog.KindGovernanceVeto, Workspace: "system", Subject: target, ExpiresAt: now + int64(time.Hour),
			}),
		})
	}
	s, err := veto(court(t), 20, "jane", "10")
	if err != nil {
		t.Fatal(err)
	}
	for name, target := range map[string]string{"a veto": "20", "nothing that waits": "9", "itself": "21", "no number": "x"} {
		if _, err := veto(s, 21, "joel", target); !errors.Is(err, gates.ErrVeto) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := veto(s, 21, "joel", "11"); err != nil {
		t.Errorf("another request: %v", err)
	}
	for _, by := range []string{"olga", "node:n1"} {
		if _, err := veto(s, 21, by, "11"); !errors.Is(err, gates.ErrNotAllowed) {
			t.Errorf("filed by %s: %v", by, err)
		}
		if _, err := s.Fold(gates.Fact{
			Sequence: 21, Time: now, Workspace: "system", Kind: catalog.KindGovernanceVeto, Principal: by, Subject: "11",
			Payload: marshal(t, catalog.GovernanceVeto{Target: "11", Judge: by}),
		}); !errors.Is(err, gates.ErrNotAllowed) {
			t.Errorf("sealed for %s: %v", by, err)
		}
	}
	own := asks(t, s, 21, func(p *catalog.GovernanceEscalate) {
		p.Gate, p.Workspace, p.Kind, p.Actor, p.Subject = catalog.GateAuthRevoke, "system", catalog.KindAuthRevoke, "olga", gates.RoleSubject(gates.Judge, "jane")
	})
	if _, err := veto(own, 22, "jane", "21"); !errors.Is(err, gates.ErrVeto) {
		t.Errorf("against the end of his own office: %v", err)
	}
	if _, err := veto(own, 22, "joel", "21"); err != nil {
		t.Errorf("another judge's: %v", err)
	}
	// A veto expires when its target ends for another reason.
	if d := s.Due(); len(d.Expired) != 0 {
		t.Errorf("over before its target: %+v", d)
	}
	s, err = s.Fold(gates.Fact{
		Sequence: 22, Time: now, Workspace: "system", Kind: catalog.KindGovernanceWithdraw, Principal: "sven",
		Payload: marshal(t, catalog.GovernanceWithdraw{RequestID: "10", RequestSeq: 10}),
	})
	if d := s.Due(); err != nil || !slices.Equal(d.Expired, []uint64{20}) {
		t.Errorf("its target was withdrawn: %+v, %v", d, err)
	}
}
