package gates_test

import (
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
)

// asksForAct opens a request for an act.
func asksForAct(t *testing.T, s gates.State, seq uint64, by, kind, subject string) gates.State {
	t.Helper()
	return asks(t, s, seq, func(p *catalog.GovernanceEscalate) {
		p.Workspace = catalog.SystemWorkspace
		p.Gate = s.Gate(kind)
		p.Kind = kind
		p.Subject = subject
		p.Actor = by
	})
}

// approvedCourt returns a court whose requests 10 and 11 are approved.
func approvedCourt(t *testing.T) gates.State {
	t.Helper()
	s := court(t)
	for _, request := range []uint64{10, 11} {
		var err error
		if s, err = approves("anna", request).on(t, s); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// TestEveryStayCounts blocks two approved requests at once. The leader can neither commit them, nor end them early.
func TestEveryStayCounts(t *testing.T) {
	for kind, by := range map[string]string{catalog.KindGovernanceVeto: "jane", catalog.KindChainRedact: "olga"} {
		s := asksForAct(t, approvedCourt(t), 12, by, kind, "10")
		s = asksForAct(t, s, 13, by, kind, "11")
		for _, request := range []uint64{10, 11} {
			if err := s.Granted(request); !errors.Is(err, gates.ErrStayed) {
				t.Errorf("request %d, with a pending %s: %v", request, kind, err)
			}
		}
		for _, r := range s.Requests() {
			expiry := act{by: "node:n1", kind: catalog.KindGovernanceExpire, payload: catalog.GovernanceExpire{RequestSeq: int64(r.Sequence)}}
			if expiry.try(t, s) == nil {
				t.Errorf("request %d has expired before its time, with a pending %s", r.Sequence, kind)
			}
		}
	}
}

// TestWaitRestartsOnlyForTheVetoedRequest withdraws requests that name request 11.
func TestWaitRestartsOnlyForTheVetoedRequest(t *testing.T) {
	later := now + int64(time.Minute)
	for kind, restarts := range map[string]bool{catalog.KindGovernanceVeto: true, catalog.KindChainRedact: false} {
		s, err := asksForAct(t, approvedCourt(t), 12, "jane", kind, "11").Fold(gates.Fact{
			Sequence: 200, Time: later, Workspace: "system", Kind: catalog.KindGovernanceWithdraw, Principal: "jane",
			Payload: marshal(t, catalog.GovernanceWithdraw{RequestSeq: 12}),
		})
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range s.Requests() {
			if want := restarts && r.Sequence == 11; (r.Since == later) != want {
				t.Errorf("after a withdrawn %s, the wait of request %d restarts: %t", kind, r.Sequence, !want)
			}
		}
	}
}

// TestDecisionMatchesItsRequest changes each member that an auditor reads. The signature stays valid, since it covers
// the request itself.
func TestDecisionMatchesItsRequest(t *testing.T) {
	s := court(t)
	other, _ := s.Request(11)
	for member, change := range map[string]func(*catalog.GovernanceReject){
		"request_id":   func(p *catalog.GovernanceReject) { p.RequestID = strconv.FormatUint(other.Sequence, 10) },
		"request_hash": func(p *catalog.GovernanceReject) { p.RequestHash = hexOf(other.Hash) },
		"digest":       func(p *catalog.GovernanceReject) { p.Digest = other.Digest },
		"expires_at":   func(p *catalog.GovernanceReject) { p.ExpiresAt++ },
	} {
		for _, word := range []string{gates.Approve, gates.Reject} {
			d := approves("anna", 10)
			d.word = word
			d.payload = change
			if err := d.try(t, s); !errors.Is(err, gates.ErrOtherDecision) {
				t.Errorf("%s with another %s: %v", word, member, err)
			}
		}
	}
}

// TestRepeatedApprovalKeepsTheOthers lets an approver decide again after a suspension.
func TestRepeatedApprovalKeepsTheOthers(t *testing.T) {
	s := protected(t, guards)
	s = waits(t, s, submitted(s, "sven", "dev/payment.send", `{"amount":5000}`))
	approve := func(seq uint64, by string) {
		t.Helper()
		var payload catalog.GovernanceReject
		d := decides{by: by, key: by, word: gates.Approve, request: 10, payload: func(p *catalog.GovernanceReject) { payload = *p }}
		if err := d.try(t, s); err != nil {
			t.Fatal(err)
		}
		var err error
		s, err = s.Fold(gates.Fact{ // with a sequence of its own
			ChainID: town, Sequence: seq, Time: now, Workspace: "system", Kind: catalog.KindGovernanceApprove, Principal: by, Payload: marshal(t, payload),
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	approve(20, "eve")
	approve(21, "joe")
	s = after(t, s, suspend("jane", "eve", "", "", 0), restore("jane", "eve", ""))
	if got := strings.Join(s.Deciders(s.Requests()[0]), " "); got != "eve kim" {
		t.Errorf("the request awaits %q, want eve and kim", got)
	}
	approve(22, "eve")
	if err := s.Granted(10); err != nil {
		t.Error(err)
	}
	if approvals := s.Requests()[0].Approvals; len(approvals) != 2 {
		t.Errorf("the request has the approvals %+v, want one each of eve and joe", approvals)
	}
}

// TestSecondKeyGivesNoSecondApproval checks that approvals count per person.
func TestSecondKeyGivesNoSecondApproval(t *testing.T) {
	s := after(t, protected(t, guards), register("eve", "eve", "spare", "eve"))
	s, _ = approvedBy(t, waits(t, s, submitted(s, "sven", "dev/payment.send", `{"amount":5000}`)), "eve")
	again := decides{by: "eve", key: "spare", word: gates.Approve, request: 10}
	if err := again.try(t, s); !errors.Is(err, gates.ErrDecidedTwice) {
		t.Errorf("got %v, want %v", err, gates.ErrDecidedTwice)
	}
}

// TestConcernedPrincipalIsNoDecider checks BranchFor, since those who may decide a request also see it.
func TestConcernedPrincipalIsNoDecider(t *testing.T) {
	s := asks(t, court(t), 12, func(p *catalog.GovernanceEscalate) { p.Actor = "joel" })
	s = asksForAct(t, s, 13, "jane", catalog.KindGovernanceVeto, "12")
	s = asksForAct(t, s, 14, "olga", catalog.KindAuthRevoke, gates.RoleSubject(gates.Approver, "anna"))
	for request, principal := range map[uint64]string{13: "joel", 14: "anna"} {
		r, _ := s.Request(request)
		if _, err := s.BranchFor(&r, principal); !errors.Is(err, gates.ErrNotApprover) {
			t.Errorf("%s may decide the %s: %v", principal, r.Kind, err)
		}
	}
}
