package gates_test

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// TestEmergency checks that the role lets one event through and opens a review, but can't be
// used to change how the chain is governed.
func TestEmergency(t *testing.T) {
	s := after(t, founded(t, gates.Staging), grant("olga", "rosa", gates.Responder, ""))
	declare := func(s gates.State, seq uint64, by, workspace, kind string) (gates.State, error) {
		return s.Fold(gates.Fact{
			Sequence: seq, Time: now, Workspace: "system", Kind: catalog.KindChainEmergency, Subject: kind, Principal: by,
			Payload: marshal(t, catalog.ChainEmergency{
				Operation: kind, Reason: "fire", ReviewID: strconv.FormatUint(seq, 10), ReviewDeadline: now + int64(time.Hour),
				Workspace: workspace, Source: "ci", ID: "1", Kind: kind, Digest: "aa",
			}),
		})
	}
	for name, test := range map[string]struct{ by, workspace, kind string }{
		"without the role": {"sven", "prod", "shell.exec"},
		"an amendment":     {"rosa", "system", catalog.KindGovernanceAmend},
		"a grant":          {"rosa", "system", catalog.KindAuthGrant},
		"a redaction":      {"rosa", "system", catalog.KindChainRedact},
		"a member":         {"rosa", "system", catalog.KindClusterPeerAdd},
		"what has no gate": {"rosa", "prod", "agent.exit"},
		"a credential":     {"rosa", "prod", "auth.credential.rotate"},
		"an environment":   {"rosa", "prod", "env.switch"},
		"a kind":           {"rosa", "prod", catalog.KindCatalogRegister},
		"a voter":          {"rosa", "prod", catalog.KindClusterPeerRemove},
	} {
		if _, err := declare(s, 10, test.by, test.workspace, test.kind); !errors.Is(err, gates.ErrNoEmergency) {
			t.Errorf("%s: %v", name, err)
		}
	}
	s, err := declare(s, 10, "rosa", "prod", "shell.exec")
	if err != nil {
		t.Fatal(err)
	}
	event := gates.Event{Workspace: "prod", Source: "ci", ID: "1", Kind: "shell.exec", Principal: "rosa", Declared: &chain.Effect{9000}, Time: now}
	if v, _, err := judge(s, event, 10); err != nil || v.Decision != chain.Emergency || v.Emergency != 10 {
		t.Errorf("%+v, %v", v, err)
	}
	event.Declared = &chain.Effect{9900}
	if v, _, err := judge(s, event, 10); err != nil || v.Decision != chain.Deny {
		t.Errorf("what is denied stays denied: %+v, %v", v, err)
	}
	second, err := declare(s, 11, "rosa", "prod", "shell.exec")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := declare(second, 12, "rosa", "prod", "shell.exec"); !errors.Is(err, gates.ErrNoEmergency) {
		t.Errorf("with two reviews open: %v", err)
	}
	again, err := s.Fold(gates.Fact{
		Sequence: 12, Time: now, Workspace: "system", Kind: catalog.KindChainEmergency, Subject: "shell.exec", Principal: "rosa",
		Payload: marshal(t, catalog.ChainEmergency{
			Operation: "shell.exec", Reason: "fire", ReviewID: "10", ReviewDeadline: now + 1, Workspace: "prod", Source: "ci", ID: "1", Kind: "shell.exec", Digest: "aa",
		}),
	})
	if err != nil || len(again.Reviews()) != 1 || len(again.Permits()) != 1 || again.Permits()[0].Sequence != 12 {
		t.Errorf("declared again: %+v, %+v, %v", again.Reviews(), again.Permits(), err)
	}
	closes := func(s gates.State, by string) (gates.State, error) {
		return s.Fold(gates.Fact{
			Sequence: 20, Time: now, Workspace: "system", Kind: catalog.KindGovernanceReviewClose, Principal: by,
			Payload: marshal(t, catalog.GovernanceReviewClose{ReviewID: "10", Verdict: "justified", Reviewer: by}),
		})
	}
	if _, err := closes(s, "rosa"); !errors.Is(err, gates.ErrNotJudge) {
		t.Errorf("closed by who declared it: %v", err)
	}
	event.Declared = &chain.Effect{9000}
	if s, err := closes(s, "jane"); err != nil || len(s.Reviews()) != 0 {
		t.Errorf("closed: %v, %v", err, s.Reviews())
	} else if v, _, err := judge(s, event, 10); err != nil || v.Decision != chain.Escalate || len(s.Permits()) != 0 {
		t.Errorf("its event comes after it was reviewed: %+v, %v", v, err)
	}
	used, err := s.Fold(gates.Fact{Sequence: 11, Time: now, Workspace: "prod", Kind: "shell.exec", Principal: "rosa", Basis: gates.Basis{Emergency: 10}})
	if err != nil {
		t.Fatal(err)
	}
	if used, err = closes(used, "jane"); err != nil || len(used.Reviews()) != 0 {
		t.Errorf("closed after its event: %v, %v", err, used.Reviews())
	}
	overdue := gates.Fact{
		Sequence: 21, Time: now, Workspace: "system", Kind: catalog.KindGovernanceReviewOverdue,
		Payload: marshal(t, catalog.GovernanceReviewOverdue{ReviewID: "10", SubjectSeq: 10}),
	}
	if _, err := s.Fold(overdue); !errors.Is(err, gates.ErrFold) {
		t.Errorf("overdue before its time: %v", err)
	}
	late, err := passed(t, s, now+int64(time.Hour)).Fold(overdue)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := declare(late, 30, "rosa", "prod", "shell.exec"); !errors.Is(err, gates.ErrNoEmergency) {
		t.Errorf("with a review overdue: %v", err)
	}
}

// TestEmergencySaysForWhat checks that an emergency names its operation, so that reviewers see
// it, and the digest of its event. In older chains, some emergencies have neither.
func TestEmergencySaysForWhat(t *testing.T) {
	s := after(t, founded(t, gates.Staging), grant("olga", "rosa", gates.Responder, ""))
	for name, test := range map[string]struct {
		subject, operation, digest string
		good                       bool
	}{
		"as it is":          {"shell.exec", "shell.exec", "aa", true},
		"no digest":         {"shell.exec", "shell.exec", "", false},
		"another operation": {"shell.exec", "agent.exit", "aa", false},
		"another subject":   {"agent.exit", "shell.exec", "aa", false},
	} {
		declared := gates.Fact{
			Sequence: 10, Time: now, Workspace: "system", Kind: catalog.KindChainEmergency, Principal: "rosa", Subject: test.subject,
			Payload: marshal(t, catalog.ChainEmergency{
				Operation: test.operation, Reason: "fire", ReviewID: "a", ReviewDeadline: now + 1,
				Workspace: "prod", Source: "ci", ID: "1", Kind: "shell.exec", Digest: test.digest,
			}),
		}
		if _, err := s.Fold(declared); (err == nil) != test.good {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestSuccessorsCloseReviews checks that those who were judges before an emergency close its
// review. If none of them is left, their successors do, except for judges whom the declarer
// appointed alone.
func TestSuccessorsCloseReviews(t *testing.T) {
	left := []act{revoke("jane", "jane", gates.Judge, ""), revoke("joel", "joel", gates.Judge, "")}
	olive := gates.FirstGrant{Principal: "olive", Role: gates.Operator}
	for _, test := range []struct {
		name        string
		environment gates.Environment
		by, made    string // by declares the emergency, and made then makes nina a judge
		since       []act
		closes      string
		error       string // "" means none
	}{
		{"who was judge before", gates.Staging, "rosa", "olga", nil, "jane", ""},
		{"beside them", gates.Staging, "rosa", "olga", nil, "nina", "these can: jane, joel"},
		{"beside one", gates.Staging, "rosa", "olga", left[:1], "nina", "these can: joel"},
		{"beside one who is suspended for an hour", gates.Staging, "rosa", "olga", []act{left[0], suspend("nina", "joel", "", "", now+int64(time.Hour))}, "nina", "these can: joel"},
		{"beside one who is suspended for good", gates.Staging, "rosa", "olga", []act{left[0], suspend("nina", "joel", "", "", 0)}, "nina", ""},
		{"after them", gates.Staging, "rosa", "olga", left, "nina", ""},
		{"after them, by the declarer and a judge", gates.Staging, "olga", "olga", left, "nina", ""},
		{"after them, by the declarer alone", gates.Development, "olga", "olga", left, "nina", "until an operator other than olga appoints a judge"},
		{"after them, by another operator", gates.Development, "olga", "olive", left, "nina", ""},
		{"the declarer, after them", gates.Development, "olga", "", []act{left[0], grant("olive", "olga", gates.Judge, ""), left[1]}, "olga", "nobody can"},
		{"who came back", gates.Development, "rosa", "", []act{left[0], grant("olga", "jane", gates.Judge, ""), left[1]}, "jane", ""},
		{"who is no judge any more", gates.Staging, "rosa", "", left[:1], "jane", "these can: joel"},
	} {
		s := after(t, founded(t, test.environment, olive), grant("olive", test.by, gates.Responder, ""))
		s, err := s.Fold(gates.Fact{
			Sequence: 5, Time: now, Workspace: "system", Kind: catalog.KindChainEmergency, Subject: "shell.exec", Principal: test.by,
			Payload: marshal(t, catalog.ChainEmergency{
				Operation: "shell.exec", Reason: "fire", ReviewID: "5", ReviewDeadline: now + 1, Workspace: "prod", Source: "ci", ID: "1", Kind: "shell.exec", Digest: "aa",
			}),
		})
		if err != nil {
			t.Fatal(err)
		}
		if test.made != "" {
			s = hired(t, s, test.made, "nina")
		}
		s = after(t, s, test.since...)
		_, err = s.Fold(gates.Fact{
			Sequence: 20, Time: now, Workspace: "system", Kind: catalog.KindGovernanceReviewClose, Principal: test.closes,
			Payload: marshal(t, catalog.GovernanceReviewClose{ReviewID: "5", Verdict: "justified", Reviewer: test.closes}),
		})
		if test.error == "" && err != nil || test.error != "" && (!errors.Is(err, gates.ErrNotJudge) || !strings.Contains(err.Error(), test.error)) {
			t.Errorf("%s: %v, want %q", test.name, err, test.error)
		}
	}
}

// TestRecoveryIsReviewed checks that a judge reviews a recovery afterwards, since nobody could
// approve it before. Until then, emergencies can be declared as usual, even if an older chain
// has many recoveries without a review.
func TestRecoveryIsReviewed(t *testing.T) {
	s := after(t, founded(t, gates.Production), grant("olga", "rosa", gates.Responder, ""))
	for epoch := range uint64(gates.MaxReviews) {
		var err error
		s, err = s.Fold(gates.Fact{
			Sequence: 10 + epoch, Time: now - int64(300*24*time.Hour), Workspace: "system", Kind: catalog.KindChainRecover,
			ID: fmt.Sprint("recover-", epoch), Principal: "cluster", Payload: []byte("{}"),
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	s, err := passed(t, s, now).Fold(gates.Fact{
		Sequence: 30, Time: now, Workspace: "system", Kind: catalog.KindGovernanceReviewOverdue,
		Payload: marshal(t, catalog.GovernanceReviewOverdue{ReviewID: "recover-0", SubjectSeq: 10}),
	})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Fold(gates.Fact{
		Sequence: 31, Time: now, Workspace: "system", Kind: catalog.KindChainEmergency, Principal: "rosa", Subject: "shell.exec",
		Payload: marshal(t, catalog.ChainEmergency{
			Operation: "shell.exec", Reason: "fire", ReviewID: "fire", ReviewDeadline: now + int64(time.Hour),
			Workspace: "prod", Source: "ci", ID: "1", Kind: "shell.exec", Digest: "aa",
		}),
	}); err != nil {
		t.Errorf("an emergency: %v", err)
	}
	for _, test := range []struct {
		by   string
		want error
	}{{"rosa", gates.ErrNotJudge}, {"jane", nil}} {
		closed, err := s.Fold(gates.Fact{
			Sequence: 40, Time: now, Workspace: "system", Kind: catalog.KindGovernanceReviewClose, Principal: test.by,
			Payload: marshal(t, catalog.GovernanceReviewClose{ReviewID: "recover-1", Verdict: "justified", Reviewer: test.by}),
		})
		if !errors.Is(err, test.want) || err == nil && len(closed.Reviews()) != len(s.Reviews())-1 {
			t.Errorf("closed by %s: %v, %v", test.by, err, closed.Reviews())
		}
	}
}

// TestRoomForEmergencies checks that unused permits don't block an emergency.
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
		Sequence: 500, Time: now, Workspace: "system", Kind: catalog.KindChainEmergency, Subject: "shell.exec", Principal: "rosa",
		Payload: marshal(t, catalog.ChainEmergency{
			Operation: "shell.exec", Reason: "fire", ReviewID: "a", ReviewDeadline: now + 1, Workspace: "prod", Source: "ci", ID: "1", Kind: "shell.exec", Digest: "aa",
		}),
	}); err != nil {
		t.Errorf("an emergency: %v", err)
	}
}
