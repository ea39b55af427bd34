package gates_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	gocmp "github.com/google/go-cmp/cmp"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// foldAt folds an entry of workspace system at a sequence.
func foldAt(t testing.TB, s gates.State, seq uint64, kind string, payload any) gates.State {
	t.Helper()
	next, err := s.Fold(gates.Fact{Sequence: seq, Workspace: "system", Kind: kind, Payload: marshal(t, payload)})
	if err != nil {
		t.Fatal(err)
	}
	return next
}

func checkPolicy(t *testing.T, s gates.State, want *gates.Policy, revision, sequence uint64) {
	t.Helper()
	if !gocmp.Equal(s.Policy(), want) || s.PolicyHash() != hash(want.Encode()) {
		t.Errorf("in force is %s", s.Policy().Encode())
	}
	if s.PolicyRevision() != revision || s.PolicySequence() != sequence {
		t.Errorf("revision %d of entry %d, want %d of %d", s.PolicyRevision(), s.PolicySequence(), revision, sequence)
	}
}

// TestAmend checks that each amendment or supersession puts its policy in force at its entry,
// including the environment, and that earlier verdicts become stale.
func TestAmend(t *testing.T) {
	staging, production, development := builtIn(t, gates.Staging), builtIn(t, gates.Production), builtIn(t, gates.Development)
	if s := gates.NewState(hash); s.PolicyRevision() != 0 {
		t.Errorf("the empty chain has policy revision %d", s.PolicyRevision())
	}
	first := genesis(t, gates.Staging)
	checkPolicy(t, first, staging, 1, 2)
	registered := foldAt(t, first, 7, catalog.KindCatalogRegister, catalog.CatalogRegister{Kind: "a.b", Gate: catalog.GateAuthGrant})
	checkPolicy(t, registered, staging, 1, 2)

	amended := foldAt(t, registered, 9, catalog.KindGovernanceAmend, registered.AmendPayload(production, "we go live"))
	checkPolicy(t, amended, production, 2, 9)
	checkPolicy(t, registered, staging, 1, 2)
	if amended.Revision() != registered.Revision()+1 {
		t.Errorf("governance revision %d after %d", amended.Revision(), registered.Revision())
	}
	for s, want := range map[*gates.State]chain.Decision{&registered: chain.Permit, &amended: chain.Escalate} {
		if v, _, err := s.Evaluate(gates.Event{Workspace: "w", Kind: "a.b"}); err != nil || v.Decision != want || v.PolicyHash != s.PolicyHash() {
			t.Errorf("%v, %v, want %s", v, err, want)
		}
	}

	superseded := foldAt(t, amended, 12, catalog.KindGovernanceSupersede, amended.SupersedePayload(development, "a new beginning"))
	checkPolicy(t, superseded, development, 3, 12)
	decoded, err := gates.DecodeState(encode(t, superseded), hash)
	if err != nil {
		t.Fatal(err)
	}
	checkPolicy(t, decoded, development, 3, 12)
	golden(t, "state_amended.bin", encode(t, superseded))
	if elsewhere := fold(t, amended, "w", catalog.KindGovernanceAmend, amended.AmendPayload(staging, "")); !bytes.Equal(encode(t, elsewhere), encode(t, amended)) {
		t.Error("an amendment outside workspace system was folded")
	}
}

// TestAmendRefuses checks invalid amendments. If the author can do something about the mistake,
// it has its own error.
func TestAmendRefuses(t *testing.T) {
	s := genesis(t, gates.Staging)
	next := builtIn(t, gates.Production)
	amend := func(change func(*catalog.GovernanceAmend)) catalog.GovernanceAmend {
		p := s.AmendPayload(next, "")
		change(&p)
		return p
	}
	supersede := func(change func(*catalog.GovernanceSupersede)) catalog.GovernanceSupersede {
		p := s.SupersedePayload(next, "")
		change(&p)
		return p
	}
	for name, test := range map[string]struct {
		state   gates.State
		kind    string
		payload any
		want    error
	}{
		"stale":        {s, catalog.KindGovernanceAmend, amend(func(p *catalog.GovernanceAmend) { p.FromRevision, p.ToRevision = 0, 1 }), gates.ErrPolicyRevision},
		"early":        {s, catalog.KindGovernanceAmend, amend(func(p *catalog.GovernanceAmend) { p.FromRevision, p.ToRevision = 2, 3 }), gates.ErrPolicyRevision},
		"leap":         {s, catalog.KindGovernanceAmend, amend(func(p *catalog.GovernanceAmend) { p.ToRevision = 3 }), gates.ErrFold},
		"negative":     {s, catalog.KindGovernanceAmend, amend(func(p *catalog.GovernanceAmend) { p.FromRevision = -1 }), gates.ErrFold},
		"hash":         {s, catalog.KindGovernanceAmend, amend(func(p *catalog.GovernanceAmend) { p.PolicyHash = fmt.Sprintf("%x", s.PolicyHash()) }), gates.ErrFold},
		"no policy":    {s, catalog.KindGovernanceAmend, amend(func(p *catalog.GovernanceAmend) { p.Policy = catalog.Object(`{}`) }), gates.ErrPolicy},
		"the same":     {s, catalog.KindGovernanceAmend, s.AmendPayload(s.Policy(), ""), gates.ErrSamePolicy},
		"first":        {gates.NewState(hash), catalog.KindGovernanceAmend, s.AmendPayload(next, ""), gates.ErrNoPolicy},
		"nothing":      {s, catalog.KindGovernanceAmend, map[string]int{}, gates.ErrFold},
		"other hash":   {s, catalog.KindGovernanceSupersede, supersede(func(p *catalog.GovernanceSupersede) { p.FromConstitution = p.ToConstitution }), gates.ErrPolicyRevision},
		"hash of none": {s, catalog.KindGovernanceSupersede, supersede(func(p *catalog.GovernanceSupersede) { p.ToConstitution = "" }), gates.ErrFold},
		"older form":   {s, catalog.KindGovernanceSupersede, map[string]any{"from_constitution": "a", "to_constitution": "b", "approvals": []string{}}, gates.ErrPolicyRevision},
	} {
		payload := marshal(t, test.payload)
		after, err := test.state.Fold(gates.Fact{Sequence: 42, Workspace: "system", Kind: test.kind, Payload: payload})
		if !errors.Is(err, test.want) || !errors.Is(err, gates.ErrFold) {
			t.Errorf("%s: %v, want %v", name, err, test.want)
		}
		if !bytes.Equal(encode(t, after), encode(t, test.state)) {
			t.Errorf("%s: the state changed", name)
		}
		if err := test.state.CheckAmendment(test.kind, "p", payload); err == nil || test.want != gates.ErrFold && !errors.Is(err, test.want) {
			t.Errorf("%s, checked beforehand: %v, want %v", name, err, test.want)
		}
	}
	if err := s.CheckAmendment(catalog.KindGovernanceAmend, "p", marshal(t, s.AmendPayload(next, ""))); err != nil {
		t.Errorf("a good one: %v", err)
	}
	if s.PolicyRevision() != 1 {
		t.Error("CheckAmendment changed the state")
	}
}

// TestOpenChainSignsNothing checks that no policy of an open chain can require signed events:
// nobody has a key there.
func TestOpenChainSignsNothing(t *testing.T) {
	p := builtIn(t, gates.Development)
	s := fold(t, gates.NewState(hash), "system", catalog.KindGovernanceGenesis, gates.GenesisPayload(p, hash))
	p.Overrides = []gates.Override{{Workspace: "w", Kind: "app.note", Signed: true}}
	if _, err := gates.NewState(hash).Found(p, nil, nil, nil); !errors.Is(err, gates.ErrOpen) {
		t.Errorf("the first policy: %v", err)
	}
	payload := marshal(t, s.AmendPayload(p, ""))
	if err := s.CheckAmendment(catalog.KindGovernanceAmend, "local", payload); !errors.Is(err, gates.ErrOpen) || !strings.Contains(err.Error(), "app.note") {
		t.Errorf("an amendment, checked beforehand: %v", err)
	}
	if _, err := s.Fold(gates.Fact{Sequence: 42, Workspace: "system", Kind: catalog.KindGovernanceAmend, Payload: payload}); !errors.Is(err, gates.ErrOpen) {
		t.Errorf("an amendment: %v", err)
	}
}

// TestAmendKeepsGovernable checks that a policy is rejected if the holders of roles could not
// meet its requirements. The amender doesn't count as an approver.
func TestAmendKeepsGovernable(t *testing.T) {
	needs := func(count int, branches []gates.Branch, roles ...gates.Role) gates.Needs {
		return gates.Needs{Count: count, Roles: roles, Branches: branches, TTL: time.Hour}
	}
	for name, test := range map[string]struct {
		environment gates.Environment // the policy before
		amender     string
		change      func(*gates.Policy)
		want        error
	}{
		"enough":   {gates.Production, "lena", func(p *gates.Policy) { p.Approvals[0].Needs = needs(1, nil, gates.Legislator) }, nil},
		"too many": {gates.Production, "lena", func(p *gates.Policy) { p.Approvals[0].Needs = needs(2, nil, gates.Legislator) }, gates.ErrHolders},
		"denies the next": {gates.Production, "lena", func(p *gates.Policy) {
			p.Overrides = append(p.Overrides, gates.Override{Kind: catalog.KindGovernanceAmend, AtLeast: chain.Deny})
			slices.SortFunc(p.Overrides, gates.CompareOverrides)
		}, gates.ErrLocked},
		"no time to approve": {gates.Production, "lena", func(p *gates.Policy) { p.Approvals[2].TTL = time.Second }, gates.ErrLocked},
		"a new critical rule": {gates.Production, "lena", func(p *gates.Policy) {
			p.Rules = append(p.Rules, gates.Rule{ID: "zz.new", Branch: gates.Judicial, Severity: gates.Critical, When: "true"})
		}, gates.ErrUntried},
		"by an operator":      {gates.Production, "olga", func(p *gates.Policy) { p.UnknownKinds = gates.AcceptUnknown }, gates.ErrNotAllowed},
		"nobody has the role": {gates.Production, "lena", func(p *gates.Policy) { p.Approvals[0].Needs = needs(1, nil, gates.Auditor) }, gates.ErrHolders},
		"nobody, unseparated": {gates.Production, "lena", func(p *gates.Policy) {
			p.Separation, p.Approvals[0].Needs = gates.NoSeparation, needs(1, nil, gates.Auditor)
		}, gates.ErrHolders},
		"as many as there are, unseparated": {gates.Production, "lena", func(p *gates.Policy) {
			p.Separation, p.Approvals[2].Needs = gates.NoSeparation, needs(2, nil, gates.Legislator)
		}, nil},
		"too many, unseparated": {gates.Production, "lena", func(p *gates.Policy) {
			p.Separation, p.Approvals[2].Needs = gates.NoSeparation, needs(3, nil, gates.Legislator)
		}, gates.ErrHolders},
		"one of them elsewhere": {gates.Production, "lena", func(p *gates.Policy) {
			p.Approvals[2].Needs = needs(2, nil, gates.Operator) // omar is an operator for workspace prod only
		}, gates.ErrHolders},
		"one in two branches": {gates.Staging, "luis", func(p *gates.Policy) { p.Separation = gates.StaticSeparation }, gates.ErrSeparation},
	} {
		var more []gates.FirstGrant
		if test.environment == gates.Staging {
			more = []gates.FirstGrant{{Principal: "lena", Role: gates.Judge}}
		}
		s := founded(t, test.environment, more...)
		next := *s.Policy()
		next.Approvals = slices.Clone(next.Approvals)
		test.change(&next)
		payload := marshal(t, s.AmendPayload(&next, ""))
		_, err := s.Fold(gates.Fact{Sequence: 9, Workspace: "system", Kind: catalog.KindGovernanceAmend, Principal: test.amender, Payload: payload})
		if !errors.Is(err, test.want) {
			t.Errorf("%s: %v, want %v", name, err, test.want)
		}
	}
}

// TestAmendKeepsVetoes checks that a policy is rejected if judges could never veto anything
// under it.
func TestAmendKeepsVetoes(t *testing.T) {
	s := founded(t, gates.Production)
	for name, test := range map[string]struct {
		change func(*gates.Policy)
		want   error
	}{
		"denied": {func(p *gates.Policy) {
			i := slices.IndexFunc(p.Overrides, func(o gates.Override) bool { return o.Gate == catalog.GateGovernanceVeto })
			p.Overrides[i] = gates.Override{Gate: catalog.GateGovernanceVeto, AtLeast: chain.Escalate} // the policy's own reject applies again
		}, gates.ErrUnchecked},
		"no time to confirm":         {func(p *gates.Policy) { p.Approvals[3].TTL = time.Second }, gates.ErrUnchecked},
		"nobody beside who files it": {func(p *gates.Policy) { p.Approvals[3].Count = 2 }, gates.ErrHolders}, // there are two judges
	} {
		next := *s.Policy()
		next.Overrides, next.Approvals = slices.Clone(next.Overrides), slices.Clone(next.Approvals)
		test.change(&next)
		payload := marshal(t, s.AmendPayload(&next, ""))
		if err := s.CheckAmendment(catalog.KindGovernanceAmend, "lena", payload); !errors.Is(err, test.want) {
			t.Errorf("%s, checked beforehand: %v, want %v", name, err, test.want)
		}
		f := gates.Fact{Sequence: 9, Workspace: "system", Kind: catalog.KindGovernanceAmend, Principal: "lena", Payload: payload}
		if _, err := s.Fold(f); !errors.Is(err, test.want) {
			t.Errorf("%s: %v, want %v", name, err, test.want)
		}
	}
}

// TestAmendAlone checks that the only principal of a development chain can amend its policy,
// but not in a way that makes the next amendment impossible.
func TestAmendAlone(t *testing.T) {
	p := builtIn(t, gates.Development)
	s, err := gates.NewState(hash).Found(p, texts(t, gates.FirstGrant{Principal: "olga", Role: gates.Operator}, gates.FirstGrant{Principal: "olga", Role: gates.Legislator}), nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	s = fold(t, s, "system", catalog.KindGovernanceGenesis, gates.GenesisPayload(p, hash))
	for count, want := range map[int]error{1: nil, 2: gates.ErrHolders} {
		next := *p
		next.Norm--
		next.Approvals = slices.Clone(p.Approvals)
		next.Approvals[2].Count = count
		if err := s.CheckAmendment(catalog.KindGovernanceAmend, "olga", marshal(t, s.AmendPayload(&next, ""))); !errors.Is(err, want) {
			t.Errorf("%d to approve: %v, want %v", count, err, want)
		}
	}
}

// TestSatisfies checks that each required branch needs a different holder.
func TestSatisfies(t *testing.T) {
	needs := gates.Needs{
		Count: 2, Roles: []gates.Role{gates.Judge, gates.Legislator}, Branches: []gates.Branch{gates.Judicial, gates.Legislative}, TTL: time.Hour,
	}
	p := builtIn(t, gates.Development)
	for name, test := range map[string]struct {
		judges, legislators []string
		ok                  bool
	}{
		"two":            {[]string{"a"}, []string{"b"}, true},
		"one has both":   {[]string{"a"}, []string{"a"}, false},
		"one, and a few": {[]string{"a", "b"}, []string{"a"}, true},
	} {
		grants := []gates.FirstGrant{{Principal: "o", Role: gates.Operator}}
		for _, name := range test.judges {
			grants = append(grants, gates.FirstGrant{Principal: name, Role: gates.Judge})
		}
		for _, name := range test.legislators {
			grants = append(grants, gates.FirstGrant{Principal: name, Role: gates.Legislator})
		}
		s, err := gates.NewState(hash).Found(p, texts(t, grants...), nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Satisfies(&gates.Approval{Needs: needs}); (err == nil) != test.ok {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestAmendChecksRules checks that conditions that this version can't evaluate are rejected before
// anyone is asked for approval. The fold accepts them, since they may come from a later version.
func TestAmendChecksRules(t *testing.T) {
	s := genesis(t, gates.Development)
	next := *s.Policy()
	next.Rules = []gates.Rule{{ID: "a.b", Branch: gates.Judicial, Severity: gates.Warning, When: "tomorrow()"}}
	payload := s.AmendPayload(&next, "")
	var bad *gates.RuleError
	if err := s.CheckAmendment(catalog.KindGovernanceAmend, "p", marshal(t, payload)); !errors.As(err, &bad) || bad.ID != "a.b" {
		t.Errorf("%v, want a RuleError", err)
	}
	foldAt(t, s, 9, catalog.KindGovernanceAmend, payload)

	// The same applies to a gate that this version doesn't have.
	next = *s.Policy()
	next.Overrides = []gates.Override{{Gate: "tool.exec", AtLeast: chain.Deny}}
	payload = s.AmendPayload(&next, "")
	if err := s.CheckAmendment(catalog.KindGovernanceAmend, "p", marshal(t, payload)); err == nil || !strings.Contains(err.Error(), "the nearest is tool.execute") {
		t.Errorf("a misspelt gate: %v", err)
	}
	foldAt(t, s, 9, catalog.KindGovernanceAmend, payload)

	// The same applies to an item that can never have an effect. Policies in force may have some.
	next.Overrides = []gates.Override{{Workspace: "payments", Kind: catalog.KindChainRedact, AtLeast: chain.Escalate}}
	payload = s.AmendPayload(&next, "")
	if err := s.CheckAmendment(catalog.KindGovernanceAmend, "p", marshal(t, payload)); err == nil || !strings.Contains(err.Error(), "leave workspace out") {
		t.Errorf("an override for redactions in a client's workspace: %v", err)
	}
	foldAt(t, s, 9, catalog.KindGovernanceAmend, payload)
}

// TestAmendmentsOvertake checks that a new policy ends the requests for amendments of
// the previous one.
func TestAmendmentsOvertake(t *testing.T) {
	s := genesis(t, gates.Development)
	s = foldAt(t, s, 5, catalog.KindGovernanceEscalate, map[string]any{
		"workspace": "system", "source": "s", "id": "i", "kind": catalog.KindGovernanceAmend, "gate": catalog.GateGovernanceAmend,
		"subject": gates.AmendSubject(1), "digest": "d", "expires_at": int64(time.Hour),
	})
	if due := s.Due(); due.Expired != nil || !errors.Is(s.Granted(5), gates.ErrUnapproved) {
		t.Errorf("before: %+v, %v", due, s.Granted(5))
	}
	s = foldAt(t, s, 6, catalog.KindGovernanceAmend, s.AmendPayload(builtIn(t, gates.Production), ""))
	if due := s.Due(); !slices.Equal(due.Expired, []uint64{5}) || !errors.Is(s.Granted(5), gates.ErrPolicyRevision) {
		t.Errorf("after: %+v, %v", due, s.Granted(5))
	}
}

// TestPolicyBecomesPrivate checks that an upgrade hides the policy only with the next amendment, and that a restart keeps that.
func TestPolicyBecomesPrivate(t *testing.T) {
	s, err := protected(t, guards).Raise(gates.PrivacyRules)
	if err != nil || s.PolicyIsPrivate() {
		t.Fatalf("before an amendment: private %t, %v", s.PolicyIsPrivate(), err)
	}
	s = after(t, s, enact(s, parsed(t, teams+"protect: [{what: app.deploy}]")))
	if s, err = gates.DecodeState(encode(t, s), hash); err != nil || !s.PolicyIsPrivate() {
		t.Errorf("after an amendment: private %t, %v", s.PolicyIsPrivate(), err)
	}
}
