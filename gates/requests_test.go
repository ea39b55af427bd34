package gates_test

import (
	"cmp"
	"crypto/ed25519"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// asks has a request for an event of sven's, by default of tool.execute in prod, wait
// at a sequence.
func asks(t testing.TB, s gates.State, seq uint64, change func(*catalog.GovernanceEscalate)) gates.State {
	t.Helper()
	p := catalog.GovernanceEscalate{
		Gate: catalog.GateToolExecute, Action: "shell.exec", Actor: "sven", RequestID: strconv.FormatUint(seq, 10),
		ExpiresAt: now + int64(time.Hour), Workspace: "prod", Source: "ci", ID: strconv.FormatUint(seq, 10), Kind: "shell.exec",
		Digest: hex.EncodeToString([]byte{byte(seq)}),
	}
	if change != nil {
		change(&p)
	}
	f := gates.Fact{
		ChainID: town, Sequence: seq, Hash: [32]byte{byte(seq)}, Time: now, Workspace: "system", Kind: catalog.KindGovernanceEscalate,
		Principal: p.Actor, Subject: p.Subject, OnBehalfOf: p.OnBehalfOf, Payload: marshal(t, p),
	}
	s, err := s.Fold(f)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// decides is a decision as it is to be, signed by the key of the one who decides.
type decides struct {
	by, key, branch, word string
	request               uint64
	// at is the entry's time; 0 is just after the request.
	at int64
	// message changes what is signed, payload what is said.
	message func(*gates.Request) (chain string, epoch uint64)
	payload func(*catalog.GovernanceReject)
}

func approves(by string, request uint64) decides {
	return decides{by: by, key: by, branch: "executive", word: gates.Approve, request: request}
}

func (d decides) on(t testing.TB, s gates.State) (gates.State, error) { return d.fold(t, s, false) }

func (d decides) fold(t testing.TB, s gates.State, isNew bool) (gates.State, error) {
	t.Helper()
	r, _ := s.Request(d.request)
	chain, epoch := town, uint64(0)
	if d.message != nil {
		chain, epoch = d.message(&r)
	}
	policy := s.PolicyHash()
	p := catalog.GovernanceReject{
		RequestID: strconv.FormatUint(d.request, 10), Approver: d.by, Branch: d.branch, Reason: "r", RequestSeq: int64(d.request),
		RequestHash: hexOf(r.Hash), Digest: r.Digest, PolicyHash: hexOf(policy), Decision: d.word, ExpiresAt: r.Expires, KeyID: keyID(d.key),
		Signature: hex.EncodeToString(ed25519.Sign(private(d.key), s.DecisionMessage(chain, epoch, &r, d.word))),
	}
	if d.payload != nil {
		d.payload(&p)
	}
	return s.Fold(gates.Fact{
		ChainID: town, Sequence: 90 + d.request, Time: cmp.Or(d.at, now+1), Workspace: "system", Kind: "governance." + d.word, Principal: d.by, Payload: marshal(t, p), New: isNew,
	})
}

// passed lets time pass by two final checkpoints.
func passed(t testing.TB, s gates.State, at int64) gates.State {
	t.Helper()
	for i, size := range []int64{1, 201} {
		var err error
		s, err = s.Fold(gates.Fact{
			Sequence: uint64(200 + i), Time: at, Workspace: "system", Kind: catalog.KindChainCheckpoint,
			Payload: marshal(t, catalog.ChainCheckpoint{TreeSize: size}),
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if s.Covered() != at {
		t.Fatalf("covered is %d, want %d", s.Covered(), at)
	}
	return s
}

// court has two approvers with keys, and requests 10 and 11.
func court(t testing.TB) gates.State {
	t.Helper()
	s := after(t, founded(t, gates.Staging),
		grant("olga", "sven", gates.Approver, ""), register("sven", "sven", "sven", ""))
	return asks(t, asks(t, s, 10, nil), 11, nil)
}

// TestDecisionsRefused: each thing that is wrong with a decision has its own error,
// and changes nothing.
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

// TestApprovalsStopCounting: what an approval rests on must still be so when the event
// is let in.
func TestApprovalsStopCounting(t *testing.T) {
	s := court(t)
	if err := s.Granted(10); !errors.Is(err, gates.ErrUnapproved) {
		t.Fatalf("without an approval: %v", err)
	}
	s, err := approves("anna", 10).on(t, s)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Granted(10); err != nil {
		t.Fatalf("approved: %v", err)
	}
	if err := s.Granted(11); !errors.Is(err, gates.ErrUnapproved) {
		t.Errorf("the other request: %v", err)
	}
	for name, then := range map[string]act{
		"suspended":   suspend("jane", "anna", "", "", 0),
		"revoked":     revoke("olga", "anna", gates.Approver, ""),
		"without key": disown("jane", "anna", "anna"),
	} {
		if err := after(t, s, then).Granted(10); !errors.Is(err, gates.ErrUnapproved) {
			t.Errorf("%s since: %v", name, err)
		}
	}
	// Another takes the place of who does not count any more.
	s, err = approves("abel", 10).on(t, after(t, s, suspend("jane", "anna", "", "", 0)))
	if err != nil || s.Granted(10) != nil {
		t.Errorf("approved by another: %v, %v", err, s.Granted(10))
	}
}

// TestRestoredDecidesAnew: an approval that stopped counting does not come back with what its
// giver had lost: nobody's word is to let an event in by what happens to somebody else. Who
// has it back approves once more, and so does who has a new key.
func TestRestoredDecidesAnew(t *testing.T) {
	s, err := approves("anna", 10).on(t, court(t))
	if err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct {
		then []act
		key  string
	}{
		"suspended": {[]act{suspend("jane", "anna", "", "", 0), restore("jane", "anna", "")}, "anna"},
		"revoked":   {[]act{revoke("olga", "anna", gates.Approver, ""), grant("olga", "anna", gates.Approver, "")}, "anna"},
		"new key":   {[]act{register("anna", "anna", "anna2", "anna"), disown("anna", "anna", "anna")}, "anna2"},
	} {
		s := after(t, s, test.then...)
		if err := s.Granted(10); !errors.Is(err, gates.ErrUnapproved) {
			t.Errorf("%s: the old approval: %v", name, err)
		}
		again := approves("anna", 10)
		again.key = test.key
		if s, err := again.on(t, s); err != nil || s.Granted(10) != nil {
			t.Errorf("%s: approved anew: %v, %v", name, err, s.Granted(10))
		}
	}
	// Nor does it with a policy that was in force when it was given, and is again.
	was, strict := *s.Policy(), *s.Policy()
	strict.Approvals = slices.Clone(was.Approvals)
	strict.Approvals[0].Count = 2
	back := after(t, s, enact(s, &strict), revoke("olga", "anna", gates.Approver, ""), grant("olga", "anna", gates.Approver, ""))
	back = after(t, back, enact(back, &was))
	if err := back.Granted(10); !errors.Is(err, gates.ErrUnapproved) {
		t.Errorf("revoked under another policy: the old approval: %v", err)
	}
	other := after(t, s, suspend("jane", "anna", "workspace=test", "", 0), restore("jane", "anna", "workspace=test"))
	if err := other.Granted(10); err != nil {
		t.Errorf("suspended elsewhere: %v", err)
	}
}

// enact puts a policy in force.
func enact(s gates.State, next *gates.Policy) act {
	return act{by: "lena", kind: catalog.KindGovernanceAmend, payload: s.AmendPayload(next, "")}
}

// TestAmendmentKeepsApprovals: an approval counts as long as policy asks the same of its
// request, and does not any more once that has changed.
func TestAmendmentKeepsApprovals(t *testing.T) {
	approved, err := approves("anna", 10).on(t, court(t))
	if err != nil {
		t.Fatal(err)
	}
	amend := func(s gates.State, change func(*gates.Policy)) gates.State {
		next := *s.Policy()
		next.Approvals = slices.Clone(next.Approvals)
		change(&next)
		next.SortGovernment()
		return after(t, s, enact(s, &next))
	}
	needs := func(change func(*gates.Needs)) func(*gates.Policy) {
		n := approved.Policy().NeedsOf(catalog.GateToolExecute, "prod", "shell.exec")
		change(&n)
		return func(p *gates.Policy) {
			p.Approvals = append(p.Approvals, gates.Approval{Gate: catalog.GateToolExecute, Needs: n})
		}
	}
	for name, test := range map[string]struct {
		change func(*gates.Policy)
		keeps  bool
	}{
		"thresholds":           {func(p *gates.Policy) { p.Norm-- }, true},
		"the same, by gate":    {needs(func(*gates.Needs) {}), true},
		"time for later ones":  {needs(func(n *gates.Needs) { n.TTL *= 2 }), true},
		"approvals of others":  {func(p *gates.Policy) { p.Approvals[len(p.Approvals)-1].Wait += time.Hour }, true},
		"more approvals":       {needs(func(n *gates.Needs) { n.Count = 2 }), false},
		"other roles":          {needs(func(n *gates.Needs) { n.Roles = []gates.Role{gates.Approver, gates.Judge} }), false},
		"a waiting period":     {needs(func(n *gates.Needs) { n.Wait = time.Hour }), false},
		"separation":           {func(p *gates.Policy) { p.Separation = gates.NoSeparation }, false},
		"what it asks for all": {func(p *gates.Policy) { p.Approvals[0].Count = 2 }, false},
	} {
		s := amend(approved, test.change)
		if got := s.Granted(10); (got == nil) != test.keeps {
			t.Errorf("%s: %v", name, got)
		}
		if approved.Granted(10) != nil {
			t.Fatalf("%s: the state before has changed", name)
		}
		// Once more, and what was void stays so.
		if got := amend(s, func(p *gates.Policy) { p.Reject[0]-- }).Granted(10); (got == nil) != test.keeps {
			t.Errorf("%s, amended again: %v", name, got)
		}
		if _, err := approves("anna", 10).on(t, s); errors.Is(err, gates.ErrDecidedTwice) != test.keeps {
			t.Errorf("%s, approved again: %v", name, err)
		}
	}
}

// TestDeadlines: a request expires, and a waiting period ends, only as final
// checkpoints let time pass; a veto stays, lapses, and has the period begin anew.
func TestDeadlines(t *testing.T) {
	amend := func(p *catalog.GovernanceEscalate) {
		p.Gate, p.Kind, p.Workspace, p.Actor, p.Subject = catalog.GateGovernanceAmend, catalog.KindGovernanceAmend, "system", "lena", gates.AmendSubject(1)
		p.ExpiresAt = now + int64(7*24*time.Hour)
	}
	s := asks(t, after(t, founded(t, gates.Staging), register("luis", "luis", "luis", "")), 10, amend)
	if d := s.Due(); len(d.Expired)+len(d.Release) > 0 || d.Next != now+int64(7*24*time.Hour) {
		t.Fatalf("%+v", d)
	}
	if s.WantsCheckpoint(300, now) || !s.WantsCheckpoint(300, now+int64(8*24*time.Hour)) {
		t.Error("which clock asks for a checkpoint")
	}
	if late := passed(t, s, now+int64(7*24*time.Hour)); len(late.Due().Expired) != 1 {
		t.Errorf("late: %+v", late.Due())
	}
	s, err := decides{by: "luis", key: "luis", branch: "legislative", word: gates.Approve, request: 10}.on(t, s)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Granted(10); !errors.Is(err, gates.ErrWaiting) {
		t.Fatalf("in the waiting period: %v", err)
	}
	over := passed(t, s, now+int64(time.Hour)+1)
	if d := over.Due(); over.Granted(10) != nil || len(d.Release) != 1 {
		t.Errorf("the waiting period is over: %v, %+v", over.Granted(10), d)
	}
	vetoed := asks(t, s, 20, func(p *catalog.GovernanceEscalate) {
		p.Gate, p.Kind, p.Workspace, p.Actor, p.Subject = catalog.GateGovernanceVeto, catalog.KindGovernanceVeto, "system", "jane", "10"
		p.ExpiresAt = now + int64(7*24*time.Hour)
	})
	for _, judge := range []string{"jane", "joel"} {
		if _, err := vetoed.Fold(gates.Fact{
			Sequence: 21, Time: now, Workspace: "system", Kind: catalog.KindGovernanceEscalate, Principal: judge, Subject: "10",
			Payload: marshal(t, catalog.GovernanceEscalate{
				Gate: catalog.GateGovernanceVeto, Kind: catalog.KindGovernanceVeto, Workspace: "system", Subject: "10", ExpiresAt: now + 1,
			}),
		}); !errors.Is(err, gates.ErrVeto) {
			t.Errorf("a second veto, by %s: %v", judge, err)
		}
	}
	vetoed = passed(t, vetoed, now+int64(2*time.Hour))
	if err := vetoed.Granted(10); !errors.Is(err, gates.ErrStayed) {
		t.Errorf("with a veto: %v", err)
	}
	vetoed = passed(t, vetoed, now+int64(7*24*time.Hour))
	lapsed, err := vetoed.Fold(gates.Fact{
		Sequence: 300, Time: now + int64(7*24*time.Hour) + 5, Workspace: "system", Kind: catalog.KindGovernanceExpire,
		Payload: marshal(t, catalog.GovernanceExpire{RequestID: "20", RequestSeq: 20}),
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := lapsed.Granted(10); !errors.Is(err, gates.ErrWaiting) {
		t.Errorf("once the veto lapsed the period begins anew: %v", err)
	}
	if _, err := s.Fold(gates.Fact{
		Sequence: 300, Time: now, Workspace: "system", Kind: catalog.KindGovernanceExpire, Payload: marshal(t, catalog.GovernanceExpire{RequestID: "10", RequestSeq: 10}),
	}); !errors.Is(err, gates.ErrFold) {
		t.Errorf("expired before its time: %v", err)
	}
}

// TestVetoOfNoRequest: a veto names a request that waits and is no veto, from the first.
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
		p.Gate, p.Workspace, p.Kind, p.Actor, p.Subject = catalog.GateAuthRevoke, "system", catalog.KindAuthRevoke, "olga", gates.RevokeSubject(gates.Judge, "jane")
	})
	if _, err := veto(own, 22, "jane", "21"); !errors.Is(err, gates.ErrVeto) {
		t.Errorf("against the end of his own office: %v", err)
	}
	if _, err := veto(own, 22, "joel", "21"); err != nil {
		t.Errorf("another judge's: %v", err)
	}
	// What it stays may end for another reason: then it is over, too.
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

// TestApprovedHasAnEnd: whoever leads, what is approved comes in before its time is over, or
// never; until then who may decide it can turn it down.
func TestApprovedHasAnEnd(t *testing.T) {
	s, err := approves("anna", 10).on(t, court(t))
	if err != nil {
		t.Fatal(err)
	}
	late := now + 1 + int64(time.Hour)
	if d := s.Due(); d.Next != now+int64(time.Hour) || !slices.Equal(d.Release, []uint64{10}) {
		t.Errorf("%+v", d)
	}
	if d := passed(t, s, late-1).Due(); !slices.Equal(d.Release, []uint64{10}) || !slices.Equal(d.Expired, []uint64{11}) || d.Next != late {
		t.Errorf("just in time: %+v", d)
	}
	over := passed(t, s, late)
	if d := over.Due(); !slices.Equal(d.Expired, []uint64{10, 11}) || len(d.Release) > 0 {
		t.Errorf("too late: %+v", d)
	}
	event := gates.Event{Workspace: "prod", Source: "ci", ID: "10", Kind: "shell.exec", Principal: "sven", Time: late}
	if _, err := over.Grant(event, 10); !errors.Is(err, gates.ErrExpired) {
		t.Errorf("let in too late: %v", err)
	}
	rejects := approves("abel", 10)
	rejects.word = gates.Reject
	if s, err := rejects.on(t, over); err != nil || len(s.Requests()) != 1 {
		t.Errorf("turned down: %v", err)
	}
}

// TestRoomForEachBranch: however many of one branch approve, the others that have to still can; and
// approvals that do not count any more keep nobody out.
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

// TestRevocationAsksAgain: a role that was revoked does not come back by what was approved
// before.
func TestRevocationAsksAgain(t *testing.T) {
	s := asks(t, after(t, court(t), grant("olga", "carl", gates.Auditor, "")), 12, func(p *catalog.GovernanceEscalate) {
		p.Gate, p.Workspace, p.Kind, p.Actor, p.Subject = catalog.GateAuthGrant, "system", catalog.KindAuthGrant, "olga", gates.RevokeSubject(gates.Auditor, "carl")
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

// TestRooms: whatever waits, there is room for what governs, and for vetoes before all; and
// nobody takes all of that.
func TestRooms(t *testing.T) {
	s := founded(t, gates.Staging)
	seq := uint64(10)
	ask := func(by, workspace, kind, subject string) error {
		if err := s.MayAsk(by, workspace, kind); err != nil {
			return err
		}
		seq++
		s = asks(t, s, seq, func(p *catalog.GovernanceEscalate) {
			p.Actor, p.Workspace, p.Kind, p.Subject = by, workspace, kind, subject
		})
		return nil
	}
	fill := func(by, workspace, kind string) (n int) {
		for ask(by, workspace, kind, gates.PermitSubject("prod", "shell.exec", "ci", "")) == nil {
			n++
		}
		return n
	}
	if n := fill("jane", "prod", "shell.exec"); n != gates.MaxOpenEach {
		t.Errorf("%d requests for events", n)
	}
	if err := ask("jane", "system", catalog.KindGovernancePermit, gates.PermitSubject("prod", "shell.exec", "ci", "")); !errors.Is(err, gates.ErrTooMany) {
		t.Errorf("one more, for a permit: %v", err)
	}
	if n := fill("jane", "system", catalog.KindAuthGrant); n != gates.MaxOpenEach {
		t.Errorf("%d requests for grants", n)
	}
	if err := ask("jane", "system", catalog.KindGovernanceAmend, gates.AmendSubject(1)); !errors.Is(err, gates.ErrTooMany) {
		t.Errorf("one more, for an amendment: %v", err)
	}
	if err := ask("lena", "system", catalog.KindGovernanceAmend, gates.AmendSubject(1)); err != nil {
		t.Errorf("another's amendment: %v", err)
	}
	if err := ask("jane", "system", catalog.KindGovernanceVeto, fmt.Sprint(seq)); err != nil {
		t.Errorf("a veto: %v", err)
	}
}

// TestRoomForEmergencies: permits that are left over keep nobody from what can't wait.
func TestRoomForEmergencies(t *testing.T) {
	s := after(t, founded(t, gates.Staging), grant("olga", "rosa", gates.Responder, ""))
	permit := func(seq uint64) (gates.State, error) {
		return s.Fold(gates.Fact{
			Sequence: seq, Time: now, Workspace: "system", Kind: catalog.KindGovernancePermit, Principal: "rosa", Subject: gates.PermitSubject("prod", "shell.exec", "ci", ""),
			Payload: marshal(t, catalog.GovernancePermit{Workspace: "prod", Source: "ci", Kind: "shell.exec", ExpiresAt: now + 1}),
		})
	}
	var err error
	for i := range uint64(gates.MaxOpenEach) {
		if s, err = permit(10 + i); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := permit(500); !errors.Is(err, gates.ErrTooMany) {
		t.Fatalf("one more permit: %v", err)
	}
	if _, err = s.Fold(gates.Fact{
		Sequence: 500, Time: now, Workspace: "system", Kind: catalog.KindChainEmergency, Principal: "rosa",
		Payload: marshal(t, catalog.ChainEmergency{
			Operation: "shell.exec", Reason: "fire", ReviewID: "a", ReviewDeadline: now + 1, Workspace: "prod", Source: "ci", ID: "1", Kind: "shell.exec",
		}),
	}); err != nil {
		t.Errorf("an emergency: %v", err)
	}
}

func TestDocketEncoding(t *testing.T) {
	s, err := approves("anna", 10).on(t, court(t))
	if err != nil {
		t.Fatal(err)
	}
	s = passed(t, s, now)
	b := encode(t, s)
	golden(t, "state_docket.bin", b)
	got, err := gates.DecodeState(b, hash)
	if err != nil || string(encode(t, got)) != string(b) || got.Granted(10) != nil || got.Covered() != now {
		t.Errorf("%v: %+v", err, got.Requests())
	}
}

// TestSelfApproved: where branches are not kept apart, who asks may approve, and the event's
// verdict says so.
func TestSelfApproved(t *testing.T) {
	s := founded(t, gates.Development)
	for name, test := range map[string]struct {
		request uint64
		actor   string
		behalf  string
		want    []string
	}{
		"by who asked":       {10, "anna", "", []string{"risk>elevate", gates.ReasonSelfApproved}},
		"by whom it is for":  {11, "sven", "anna", []string{"risk>elevate", gates.ReasonSelfApproved}},
		"by somebody else's": {12, "sven", "", []string{"risk>elevate"}},
	} {
		s := asks(t, s, test.request, func(p *catalog.GovernanceEscalate) { p.Actor, p.OnBehalfOf = test.actor, test.behalf })
		s, err := approves("anna", test.request).on(t, s)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		v, err := s.Grant(gates.Event{
			Workspace: "prod", Source: "ci", ID: strconv.FormatUint(test.request, 10), Kind: "shell.exec", Principal: test.actor, Declared: &chain.Effect{9900}, Time: now,
		}, test.request)
		if err != nil || v.Decision != chain.Permit || !slices.Equal(v.Reasons, test.want) {
			t.Errorf("%s: %+v, %v", name, v, err)
		}
	}
}
