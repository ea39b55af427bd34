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
	"github.com/exonode/exonode/gates"
)

// try returns the error from folding a decision.
func (d decides) try(t testing.TB, s gates.State) error {
	_, err := d.on(t, s)
	return err
}

// TestOldSignatureIsNoNewOne checks that a voided approval needs a new signature. The old one is in
// the chain, so a token thief could repeat it.
func TestOldSignatureIsNoNewOne(t *testing.T) {
	s := court(t)
	s = asks(t, s, 12, func(p *catalog.GovernanceEscalate) {
		p.Gate, p.Workspace, p.Kind, p.Actor, p.Subject = catalog.GateAuthGrant, "system", catalog.KindAuthGrant, "olga", gates.RoleSubject(gates.Auditor, "carl")
	})
	signed := make(map[uint64]string)
	for _, request := range []uint64{10, 12} {
		r, _ := s.Request(request)
		signed[request] = hex.EncodeToString(ed25519.Sign(private("anna"), s.DecisionMessage(town, 0, &r, gates.Approve)))
		var err error
		if s, err = approves("anna", request).on(t, s); err != nil {
			t.Fatal(err)
		}
	}
	stopped := []act{suspend("jane", "anna", "", "", 0), restore("jane", "anna", "")}
	for name, test := range map[string]struct {
		request uint64
		then    []act
	}{
		"suspended":                {10, stopped},
		"suspended again":          {10, append(stopped, stopped...)},
		"her role revoked":         {10, []act{revoke("olga", "anna", gates.Approver, ""), grant("olga", "anna", gates.Approver, "")}},
		"what she approved, after": {12, []act{grant("olga", "carl", gates.Auditor, ""), revoke("olga", "carl", gates.Auditor, "")}},
	} {
		s := after(t, s, test.then...)
		replay := approves("anna", test.request)
		replay.payload = func(p *catalog.GovernanceReject) { p.Signature = signed[test.request] }
		if err := replay.try(t, s); !errors.Is(err, gates.ErrSignature) {
			t.Errorf("%s: the old signature: %v", name, err)
		}
		if err := approves("anna", test.request).try(t, s); err != nil {
			t.Errorf("%s: a new one: %v", name, err)
		}
		if s, err := approves("anna", test.request).on(t, s); err != nil || s.Granted(test.request) != nil {
			t.Errorf("%s: a new one: %v, %v", name, err, s.Granted(test.request))
		}
	}
}

// TestLateDecisions checks that the leader refuses decisions after the deadline by its own clock.
// The request stays until a checkpoint covers the deadline, in case that clock was wrong.
func TestLateDecisions(t *testing.T) {
	s := court(t)
	expires := now + int64(time.Hour)
	approved, err := approves("anna", 10).on(t, s)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		state gates.State
		word  string
		at    int64
		want  error
	}{
		{s, gates.Approve, expires - 1, nil},
		{s, gates.Reject, expires - 1, nil},
		{s, gates.Approve, expires, gates.ErrExpired},
		{s, gates.Reject, expires, gates.ErrExpired},
		{approved, gates.Approve, expires, gates.ErrExpired},
		{approved, gates.Reject, expires, nil}, // it waits to commit, and can be turned down until it does
	} {
		if err := c.state.Check("governance."+c.word, []byte(`{"request_seq":10}`), c.at); !errors.Is(err, c.want) {
			t.Errorf("%s %v before its end: %v, want %v", c.word, time.Duration(expires-c.at), err, c.want)
		}
	}
	d := approves("anna", 10)
	d.at = expires
	if err := d.try(t, s); err != nil || len(s.Due().Expired) > 0 {
		t.Errorf("the request ended by an entry's time: %v", err)
	}
}

// TestDecisionsRefused checks that each fault in a decision has its own error, and changes nothing.
func TestDecisionsRefused(t *testing.T) {
	s := court(t)
	with := func(d decides, change func(*decides)) decides { change(&d); return d }
	approved, err := approves("anna", 10).on(t, s)
	if err != nil {
		t.Fatal(err)
	}
	amended := after(t, s, act{by: "x", kind: catalog.KindCatalogRegister, payload: catalog.CatalogRegister{Kind: "a.b", Schema: []byte("{}"), Gate: ""}})
	for name, test := range map[string]struct {
		state gates.State
		decides
		want error
	}{
		"forged": {s, with(approves("anna", 10), func(d *decides) {
			d.payload = func(p *catalog.GovernanceReject) { p.Signature = hexOf([32]byte{1}) + hexOf([32]byte{}) }
		}), gates.ErrSignature},
		"another's key":    {s, with(approves("anna", 10), func(d *decides) { d.key = "abel" }), gates.ErrForeignKey},
		"by the requester": {s, approves("sven", 10), gates.ErrOwnRequest},
		"for another request": {s, with(approves("anna", 10), func(d *decides) {
			d.payload = func(p *catalog.GovernanceReject) { p.RequestID, p.RequestSeq = "11", 11 }
		}), gates.ErrOtherDecision},
		"of another chain":         {s, with(approves("anna", 10), func(d *decides) { d.message = func(*gates.Request) (string, uint64) { return "ff", 0 } }), gates.ErrSignature},
		"of another epoch":         {s, with(approves("anna", 10), func(d *decides) { d.message = func(*gates.Request) (string, uint64) { return town, 1 } }), gates.ErrSignature},
		"a rejection as approval":  {s, with(approves("anna", 10), func(d *decides) { d.payload = func(p *catalog.GovernanceReject) { p.Decision = gates.Reject } }), gates.ErrOtherDecision},
		"in another's name":        {s, with(approves("anna", 10), func(d *decides) { d.payload = func(p *catalog.GovernanceReject) { p.Approver = "abel" } }), gates.ErrOtherDecision},
		"twice":                    {approved, approves("anna", 10), gates.ErrDecidedTwice},
		"after it expired":         {passed(t, s, now+int64(time.Hour)), approves("anna", 10), gates.ErrExpired},
		"under another policy":     {amended, with(approves("anna", 10), func(d *decides) { d.payload = func(p *catalog.GovernanceReject) { p.PolicyHash = hexOf([32]byte{9}) } }), gates.ErrPolicyMoved},
		"by a suspended approver":  {after(t, s, suspend("jane", "anna", "", "", 0)), approves("anna", 10), gates.ErrSuspended},
		"with a revoked key":       {after(t, s, disown("jane", "anna", "anna")), approves("anna", 10), gates.ErrForeignKey},
		"by one without the role":  {s, with(approves("jane", 10), func(d *decides) { d.branch = "judicial" }), gates.ErrNotApprover},
		"for a branch not his own": {s, with(approves("anna", 10), func(d *decides) { d.branch = "judicial" }), gates.ErrNotApprover},
		"about nothing":            {s, approves("anna", 12), gates.ErrNoRequest},
	} {
		got, err := test.on(t, test.state)
		if !errors.Is(err, test.want) || !errors.Is(err, gates.ErrFold) {
			t.Errorf("%s: %v, want %v", name, err, test.want)
		}
		if got.Revision() != test.state.Revision() {
			t.Errorf("%s: the state has changed", name)
		}
	}
}

// TestRoomForEachBranch checks that neither the approvals of one branch nor void ones keep another
// branch from approving.
func TestRoomForEachBranch(t *testing.T) {
	s := founded(t, gates.Staging)
	next := *s.Policy()
	next.Approvals = append(slices.Clone(next.Approvals), gates.Approval{Kind: "shell.exec", Needs: gates.Needs{
		Count: 2, Roles: []gates.Role{gates.Approver, gates.Judge}, Branches: []gates.Branch{gates.Executive, gates.Judicial}, TTL: time.Hour,
	}})
	next.SortGovernment()
	s = asks(t, after(t, s, act{by: "lena", kind: catalog.KindGovernanceAmend, payload: s.AmendPayload(&next, "")}), 10, nil)
	approve := func(i int) error {
		who := fmt.Sprint("approver", i)
		s = after(t, s, grant("olga", who, gates.Approver, ""), register(who, who, who, ""))
		got, err := approves(who, 10).on(t, s)
		s = got
		return err
	}
	for i := range gates.MaxApprovals {
		if err := approve(i); err != nil {
			t.Fatal(err)
		}
	}
	if err := approve(20); !errors.Is(err, gates.ErrTooMany) {
		t.Errorf("one more: %v", err)
	}
	judge := approves("jane", 10)
	judge.branch = "judicial"
	if s, err := judge.on(t, s); err != nil || s.Granted(10) != nil {
		t.Errorf("a judge: %v, %v", err, s.Granted(10))
	} else if _, err := gates.DecodeState(encode(t, s), hash); err != nil {
		t.Error(err)
	}
	s = after(t, s, revoke("olga", "approver0", gates.Approver, ""))
	if err := approve(21); err != nil {
		t.Errorf("in the place of one that does not count any more: %v", err)
	}
}

// TestNoSayInOnesOwn checks that a principal can't approve or reject a request that affects it,
// while others can.
func TestNoSayInOnesOwn(t *testing.T) {
	s := after(t, founded(t, gates.Staging, gates.FirstGrant{Principal: "lena", Role: gates.Judge}),
		register("lena", "lena", "lena", ""), register("joel", "joel", "joel", ""), issue("olga", "janetoken", "jane", 0))
	ask := func(seq uint64, by, gate, kind, subject string) {
		s = asks(t, s, seq, func(p *catalog.GovernanceEscalate) {
			p.Actor, p.Gate, p.Workspace, p.Kind, p.Subject = by, gate, "system", kind, subject
		})
	}
	ask(10, "lena", catalog.GateGovernanceAmend, catalog.KindGovernanceAmend, gates.AmendSubject(1))
	ask(11, "jane", catalog.GateGovernanceVeto, catalog.KindGovernanceVeto, "10")
	ask(12, "olga", catalog.GateAuthRevoke, catalog.KindAuthTokenRevoke, gates.TokenSubject("janetoken"))
	ask(13, "olga", catalog.GateAuthRevoke, catalog.KindAuthRevoke, gates.RoleSubject(gates.Judge, "jane"))
	ask(14, "lena", catalog.GateGovernanceVeto, catalog.KindGovernanceVeto, "13")
	for _, test := range []struct {
		name    string
		request uint64
		who     string
	}{
		{"a veto of her amendment", 11, "lena"},
		{"the end of her token", 12, "jane"},
		{"the end of her role", 13, "jane"},
		{"a veto of that", 14, "jane"},
	} {
		for _, word := range []string{gates.Approve, gates.Reject} {
			d := decides{by: test.who, key: test.who, branch: "judicial", word: word, request: test.request}
			if err := d.try(t, s); !errors.Is(err, gates.ErrNotApprover) {
				t.Errorf("%s, %s: %v", test.name, word, err)
			}
			d.by, d.key = "joel", "joel"
			if err := d.try(t, s); err != nil {
				t.Errorf("%s, %s by another judge: %v", test.name, word, err)
			}
		}
	}
}
