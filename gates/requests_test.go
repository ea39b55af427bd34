package gates_test

import (
	"cmp"
	"crypto/ed25519"
	"encoding/hex"
	"errors"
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
		Principal: p.Actor, Subject: p.Subject, Payload: marshal(t, p),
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

func (d decides) on(t testing.TB, s gates.State) (gates.State, error) {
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
		ChainID: town, Sequence: 90 + d.request, Time: cmp.Or(d.at, now+1), Workspace: "system", Kind: "governance." + d.word, Principal: d.by, Payload: marshal(t, p),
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

// TestApprovalsStopCounting checks that an approval's conditions must still hold when the event
// commits.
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

// enact puts a policy in force.
func enact(s gates.State, next *gates.Policy) act {
	return act{by: "lena", kind: catalog.KindGovernanceAmend, payload: s.AmendPayload(next, "")}
}

// TestAmendmentKeepsApprovals checks that an approval counts only while the policy has the same
// requirements for its request.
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

// TestSelfApproved checks that without separation, requesters may approve their own requests, and
// that the verdict says so.
func TestSelfApproved(t *testing.T) {
	s := founded(t, gates.Development)
	for name, test := range map[string]struct {
		request uint64
		actor   string
		want    []string
	}{
		"by who asked":       {10, "anna", []string{"risk>elevate", gates.ReasonSelfApproved}},
		"by somebody else's": {12, "sven", []string{"risk>elevate"}},
	} {
		s := asks(t, s, test.request, func(p *catalog.GovernanceEscalate) { p.Actor = test.actor })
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
