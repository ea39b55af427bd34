package gates_test

import (
	"errors"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// TestPermits checks that a permit lets exactly one event through: the one that it was
// requested for, from the principal that requested it.
func TestPermits(t *testing.T) {
	for _, kind := range []string{catalog.KindGovernancePermit, catalog.KindGovernanceWarn} {
		t.Run(kind, func(t *testing.T) { testPermit(t, kind) })
	}
}

func testPermit(t *testing.T, kind string) {
	s, err := founded(t, gates.Staging).Fold(gates.Fact{
		Sequence: 10, Time: now, Workspace: "system", Kind: kind, Principal: "sven", Subject: gates.PermitSubject("prod", "shell.exec", "ci", "db"),
		Payload: marshal(t, catalog.GovernancePermit{
			Workspace: "prod", Source: "ci", Kind: "shell.exec", Subject: "db", ArgsHash: "aa", ExpiresAt: now + int64(time.Hour),
		}),
		Effective: chain.Effect{9000},
	})
	if err != nil {
		t.Fatal(err)
	}
	event := gates.Event{Workspace: "prod", Source: "ci", ID: "1", Kind: "shell.exec", Subject: "db", Principal: "sven", Declared: &chain.Effect{9000}, Time: now}
	v, _, err := judge(s, event, 10)
	if err != nil || v.Decision != chain.Permit || v.Permit != 10 || v.Profile != gates.PermitProfile {
		t.Fatalf("%+v, %v", v, err)
	}
	for name, change := range map[string]func(e *gates.Event){
		"another's":         func(e *gates.Event) { e.Principal = "rosa" },
		"another subject":   func(e *gates.Event) { e.Subject = "web" },
		"another kind":      func(e *gates.Event) { e.Kind = "tool.execute" },
		"another source":    func(e *gates.Event) { e.Source = "cd" },
		"more at stake":     func(e *gates.Event) { e.Declared = &chain.Effect{9001} },
		"another workspace": func(e *gates.Event) { e.Workspace = "test" },
	} {
		e := event
		change(&e)
		if v, _, err := judge(s, e, 10); err != nil || v.Decision != chain.Escalate || gates.BasisOf(&v) != (gates.Basis{}) {
			t.Errorf("%s: %+v, %v", name, v, err)
		}
	}
	for scope, cancelled := range map[string]bool{"": true, "workspace=prod gate=tool.execute": true, "workspace=test": false, "gate=agent.spawn": false} {
		back := after(t, s, suspend("jane", "sven", scope, "", 0), restore("jane", "sven", scope))
		if v, _, _ := judge(back, event, 10); cancelled != (v.Permit == 0) || cancelled != (len(back.Permits()) == 0) {
			t.Errorf("after a suspension for %q: %+v, permits %+v", scope, v, back.Permits())
		}
	}
	if v, _, _ := judge(passed(t, s, now+int64(time.Hour)), event, 10); v.Decision != chain.Warn {
		t.Errorf("reported late: %+v", v)
	}
	used := gates.Fact{Sequence: 11, Time: now, Workspace: "prod", Kind: "shell.exec", Principal: "sven", Basis: gates.Basis{Permit: 10}}
	s, err = s.Fold(used)
	if err != nil || len(s.Permits()) != 0 {
		t.Fatalf("used: %v, %v", err, s.Permits())
	}
	if _, err := s.Fold(used); !errors.Is(err, gates.ErrNoPermit) {
		t.Errorf("used twice: %v", err)
	}
}

// judge decides about an event that names a permit.
func judge(s gates.State, e gates.Event, permit uint64) (chain.Verdict, bool, error) {
	return s.Verdict(e, s.PermitOf(permit, &e))
}

// TestPermitsAreAboutTheirOperation checks that a permit needs the same approvals, by the same
// principals, as the operation itself.
func TestPermitsAreAboutTheirOperation(t *testing.T) {
	s := founded(t, gates.Staging, gates.FirstGrant{Principal: "amir", Role: gates.Approver, Scope: "workspace=prod kind=shell source=ci"})
	s = after(t, s, register("amir", "amir", "amir", ""))
	next := *s.Policy()
	needs := func(count int) gates.Needs {
		return gates.Needs{Count: count, Roles: []gates.Role{gates.Approver}, TTL: time.Hour}
	}
	next.Approvals = append(slices.Clone(next.Approvals),
		gates.Approval{Workspace: "prod", Kind: "shell.exec", Needs: needs(3)}, gates.Approval{Kind: "shell.exec", Needs: needs(2)})
	next.SortGovernment()
	s = after(t, s, act{by: "lena", kind: catalog.KindGovernanceAmend, payload: s.AmendPayload(&next, "")})
	permit := func(workspace string) func(*catalog.GovernanceEscalate) {
		return func(p *catalog.GovernanceEscalate) {
			p.Workspace, p.Source, p.Kind = "system", "exonode:api", catalog.KindGovernancePermit
			p.Subject = gates.PermitSubject(workspace, "shell.exec", "ci", "web 7.1")
		}
	}
	s = asks(t, asks(t, asks(t, s, 10, nil), 11, permit("prod")), 12, permit("test"))
	for request, want := range map[uint64]int{10: 3, 11: 3, 12: 2} {
		if r, _ := s.Request(request); s.Missing(&r).Approvals != want {
			t.Errorf("request %d lacks %+v, want %d", request, s.Missing(&r), want)
		}
	}
	if n := s.NeedsOf(catalog.GateToolExecute, gates.Event{
		Workspace: "system", Kind: catalog.KindGovernancePermit, Subject: gates.PermitSubject("prod", "shell.exec", "ci", ""),
	}); n.Count != 3 {
		t.Errorf("a permit would need %+v", n)
	}
	for name, test := range map[string]struct {
		state   gates.State
		request uint64
		by      string
		want    error
	}{
		"granted for its workspace":   {s, 11, "amir", nil},
		"granted for another":         {s, 12, "amir", gates.ErrNotApprover},
		"suspended for its workspace": {after(t, s, suspend("jane", "anna", "workspace=prod", "", now+1)), 11, "anna", gates.ErrSuspended},
		"suspended for another":       {after(t, s, suspend("jane", "anna", "workspace=prod", "", now+1)), 12, "anna", nil},
	} {
		if _, err := approves(test.by, test.request).on(t, test.state); !errors.Is(err, test.want) {
			t.Errorf("%s: %v, want %v", name, err, test.want)
		}
	}
}

// TestDanglingPermitsMakeRoom checks that permits whose outcome was never reported don't block
// new ones. No more of them are dropped than necessary, the oldest first.
func TestDanglingPermitsMakeRoom(t *testing.T) {
	permit := func(s gates.State, seq int, by string, at int64) (gates.State, error) {
		return s.Fold(gates.Fact{
			Sequence: uint64(seq), Time: at, Workspace: "system", Kind: catalog.KindGovernancePermit, Principal: by, Subject: gates.PermitSubject("prod", "shell.exec", "ci", ""),
			Payload: marshal(t, catalog.GovernancePermit{Workspace: "prod", Source: "ci", Kind: "shell.exec", ExpiresAt: at + int64(time.Minute)}),
		})
	}
	full := founded(t, gates.Production)
	for i := range gates.MaxOpen {
		var err error
		if full, err = permit(full, 1000+i, "agent"+strconv.Itoa(i/gates.MaxOpenEach), now); err != nil {
			t.Fatal(err)
		}
	}
	over := passed(t, full, now+int64(time.Hour))
	for by, gone := range map[string]int{"newcomer": 0, "agent1": gates.MaxOpenEach} {
		if _, err := permit(full, 9000, by, now); !errors.Is(err, gates.ErrTooMany) {
			t.Errorf("%s, before any is over: %v", by, err)
		}
		s, err := permit(over, 9000, by, now+int64(time.Hour))
		if err != nil {
			t.Errorf("%s: %v", by, err)
			continue
		}
		if got, want := s.Permits(), slices.Delete(slices.Clone(full.Permits()), gone, gone+1); !slices.Equal(got[:len(got)-1], want) {
			t.Errorf("%s: %d permits stay, want all but the one at %d", by, len(got)-1, gone)
		}
	}
}

// hired makes a principal a judge. If the policy separates the branches, jane approves that.
func hired(t testing.TB, s gates.State, by, who string) gates.State {
	t.Helper()
	a := grant(by, who, gates.Judge, "")
	if next, err := a.on(t, s); err == nil {
		return next
	}
	s = asks(t, s, 6, func(p *catalog.GovernanceEscalate) {
		p.Actor, p.Gate, p.Workspace, p.Kind, p.Subject = by, catalog.GateAuthGrant, "system", a.kind, a.subject
	})
	s, err := decides{by: "jane", key: "jane", branch: "judicial", word: gates.Approve, request: 6}.on(t, s)
	if err == nil {
		s, err = s.Fold(gates.Fact{
			ChainID: town, Sequence: 7, Time: now, Workspace: "system", Kind: a.kind, Subject: a.subject, Principal: by, Payload: marshal(t, a.payload),
			Basis: gates.Basis{Request: 6},
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	return s
}
