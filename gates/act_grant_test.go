package gates_test

import (
	"crypto/ed25519"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// TestRevokeOtherBranch checks that the judicial branch must approve when an operator
// revokes a judge's role.
func TestRevokeOtherBranch(t *testing.T) {
	s := founded(t, gates.Staging)
	e := gates.Event{
		Workspace: "system", Source: "x", ID: "1", Kind: catalog.KindAuthRevoke, Subject: gates.RoleSubject(gates.Judge, "joel"), Principal: "olga",
	}
	payload := marshal(t, revoke("olga", "joel", gates.Judge, "").payload)
	if v, _, err := s.Verdict(e, nil); err != nil || v.Decision != chain.Escalate || !slices.Equal(v.Reasons, []string{gates.ReasonBranch}) {
		t.Fatalf("verdict %+v, %v", v, err)
	}
	s, err := s.Fold(gates.Fact{
		ChainID: town, Sequence: 10, Hash: hash([]byte("escalate")), Time: now, Workspace: "system", Kind: catalog.KindGovernanceEscalate, Principal: "olga",
		Payload: marshal(t, catalog.GovernanceEscalate{
			Gate: catalog.GateAuthRevoke, Workspace: e.Workspace, Source: e.Source, ID: e.ID, Kind: e.Kind, Subject: e.Subject, Digest: "d",
			ExpiresAt: now + int64(time.Hour),
		}),
	})
	if err != nil {
		t.Fatal(err)
	}
	q, _ := s.Request(10)
	if m := s.Missing(&q); m.Approvals != 1 || !slices.Equal(m.Branches, []gates.Branch{gates.Judicial}) {
		t.Fatalf("the request lacks %+v", m)
	}
	approve := func(s gates.State, who string, branch gates.Branch) gates.State {
		t.Helper()
		return after(t, s, act{by: who, kind: catalog.KindGovernanceApprove, payload: catalog.GovernanceApprove{
			RequestID: "10", Approver: who, Branch: string(branch), RequestSeq: 10, RequestHash: hexOf(q.Hash), Digest: q.Digest,
			PolicyHash: hexOf(s.PolicyHash()), Decision: gates.Approve, ExpiresAt: q.Expires, KeyID: keyID(who),
			Signature: hex.EncodeToString(ed25519.Sign(private(who), s.DecisionMessage(town, 0, &q, gates.Approve))),
		}})
	}
	effect := gates.Fact{
		ChainID: town, Sequence: 12, Time: now, Workspace: "system", Kind: e.Kind, Subject: e.Subject, Principal: "olga", Payload: payload,
		Basis: gates.Basis{Request: 10},
	}
	one := approve(s, "anna", gates.Executive)
	if err := one.Granted(10); !errors.Is(err, gates.ErrUnapproved) {
		t.Errorf("approved by the executive alone: %v", err)
	}
	if _, err := one.Fold(effect); !errors.Is(err, gates.ErrBranch) {
		t.Errorf("revoked without the judiciary: %v", err)
	}
	both := approve(s, "jane", gates.Judicial)
	if err := both.Granted(10); err != nil {
		t.Error(err)
	}
	if done, err := both.Fold(effect); err != nil || done.Has("joel", gates.Judge) {
		t.Errorf("approved by the judiciary: %v", err)
	}
}

// TestRevocationAsksAgain checks that earlier approvals can't restore a revoked role.
func TestRevocationAsksAgain(t *testing.T) {
	s := asks(t, after(t, court(t), grant("olga", "carl", gates.Auditor, "")), 12, func(p *catalog.GovernanceEscalate) {
		p.Gate, p.Workspace, p.Kind, p.Actor, p.Subject = catalog.GateAuthGrant, "system", catalog.KindAuthGrant, "olga", gates.RoleSubject(gates.Auditor, "carl")
	})
	s, err := approves("anna", 12).on(t, s)
	if err != nil || s.Granted(12) != nil {
		t.Fatalf("%v, %v", err, s.Granted(12))
	}
	if err := after(t, s, grant("olga", "carl", gates.Submitter, ""), revoke("olga", "carl", gates.Submitter, "")).Granted(12); err != nil {
		t.Errorf("another role was revoked: %v", err)
	}
	s = after(t, s, revoke("olga", "carl", gates.Auditor, ""))
	if err := s.Granted(12); !errors.Is(err, gates.ErrUnapproved) {
		t.Errorf("the role was revoked: %v", err)
	}
	if s, err = approves("anna", 12).on(t, s); err != nil || s.Granted(12) != nil {
		t.Errorf("approved anew: %v, %v", err, s.Granted(12))
	}
}

// TestRoomForOthers checks that a restricted operator can't use up the limits that all share.
func TestRoomForOthers(t *testing.T) {
	s := founded(t, gates.Staging)
	fill := func(s gates.State, act func(i int) act) (int, error) {
		for i := 0; ; i++ {
			next, err := act(i).on(t, s)
			if err != nil {
				return i, err
			}
			s = next
		}
	}
	name := func(what string, i int) string { return fmt.Sprintf("%s%05d", what, i) }
	for what, test := range map[string]struct {
		act  func(i int) act
		most int
	}{
		"keys of one, which stay for ever": {func(i int) act { return register("anna", "anna", name("new", i), "anna") }, gates.MaxKeysEach - 1},
		"tokens by an operator of prod":    {func(i int) act { return issue("omar", name("token", i), name("p", i), 0) }, gates.MaxScoped},
		"grants by an operator of prod": {func(i int) act {
			return grant("omar", name("p", i), gates.Reader, "workspace=prod")
		}, gates.MaxScoped},
	} {
		if n, err := fill(s, test.act); n != test.most || !errors.Is(err, gates.ErrFull) {
			t.Errorf("%s: %d, then %v, want %d", what, n, err, test.most)
		}
	}
}
