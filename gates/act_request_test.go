package gates_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
)

// TestDeadlines checks that requests expire and waiting periods end only by final checkpoints, and
// that a lapsed veto restarts the waiting period.
func TestDeadlines(t *testing.T) {
	amend := func(p *catalog.GovernanceEscalate) {
		p.Gate, p.Kind, p.Workspace, p.Actor, p.Subject = catalog.GateGovernanceAmend, catalog.KindGovernanceAmend, "system", "lena", gates.AmendSubject(1)
		p.ExpiresAt = now + int64(7*24*time.Hour)
	}
	s := asks(t, after(t, founded(t, gates.Staging), register("luis", "luis", "luis", "")), 10, amend)
	if d := s.Due(); len(d.Expired)+len(d.Release) > 0 || d.Next != now+int64(7*24*time.Hour) {
		t.Fatalf("%+v", d)
	}
	if s.WantsCheckpoint(s.Due().Next, 300, now) || !s.WantsCheckpoint(s.Due().Next, 300, now+int64(8*24*time.Hour)) {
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

// TestApprovedHasAnEnd checks that an approved event commits before its deadline or never, and can
// be rejected until then.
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

// TestRooms checks that pending requests never block acts or vetoes, and that one principal can't
// fill a room.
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
