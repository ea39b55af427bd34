package gates_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
)

// TestWhoseApprovalCounts also checks that a request lists exactly the people who can still approve it.
func TestWhoseApprovalCounts(t *testing.T) {
	s := protected(t, teams+`protect:
  - {what: app.deploy}
  - {what: app.migrate, by: sre}
  - {what: app.migrate, by: finance}
  - {what: app.drop, by: sre}
approvals: [{kind: app.drop, roles: [judge], ttl: 1d}]`)
	s = after(t, s, grant("olga", "dan", gates.Approver, "workspace=prod"), grant("olga", "anna", gates.TeamRole("finance"), ""))
	for _, test := range []struct {
		requester, event, approved string
		// awaited is empty if the request is granted.
		awaited string
	}{
		{"sven", "prod/app.deploy", "", "abel ann anna bob dan eve joe kim"},
		{"sven", "prod/app.deploy", "dan", ""},
		{"ann", "test/app.deploy", "", "abel anna bob eve joe kim"},
		{"sven", "prod/app.migrate", "ann", "anna eve joe kim"},
		{"sven", "prod/app.migrate", "ann eve", ""},
		{"sven", "prod/app.drop", "ann", "jane joel"},
		{"sven", "prod/app.drop", "jane", "ann bob"},
		{"sven", "prod/app.drop", "ann jane", ""},
	} {
		waiting := waits(t, s, submitted(s, test.requester, test.event, "{}"))
		waiting, err := approvedBy(t, waiting, strings.Fields(test.approved)...)
		if test.awaited == "" && err != nil || test.awaited != "" && !errors.Is(err, gates.ErrUnapproved) {
			t.Errorf("%+v: %v", test, err)
		}
		if got := strings.Join(waiting.Deciders(waiting.Requests()[0]), " "); got != test.awaited {
			t.Errorf("%+v: it awaits %q", test, got)
		}
	}

	waiting := waits(t, s, submitted(s, "ann", "test/app.deploy", "{}"))
	for _, outsider := range []string{"dan", "jane", "ann"} {
		rejection := decides{by: outsider, key: outsider, word: gates.Reject, request: 10}
		if rejection.try(t, waiting) == nil {
			t.Errorf("%s has rejected ann's request in workspace test", outsider)
		}
	}
	forBranch := decides{by: "bob", key: "bob", branch: string(gates.Judicial), word: gates.Approve, request: 10}
	if err := forBranch.try(t, waiting); !errors.Is(err, gates.ErrNotApprover) {
		t.Errorf("a member of a team approves for a branch: %v", err)
	}
}

// TestEachItemAddsItsNeed checks that a wider item of the protect list doesn't take the place of a narrower one.
func TestEachItemAddsItsNeed(t *testing.T) {
	for items, want := range map[string]string{
		"{what: app.deploy, by: sre}, {what: 'app.*'}":                            "from=sre:1",
		"{what: app.deploy}, {what: 'app.*', by: sre}":                            "from=sre:1",
		"{what: app.deploy, by: [sre, finance]}, {what: 'app.*', by: sre}":        "from=sre:1",
		"{what: app.deploy, by: sre}, {what: 'app.*', approvals: 2}":              "from=*:2 from=sre:1",
		"{what: app.deploy, by: sre}, {what: 'app.*', by: sre, approvals: 2}":     "from=sre:2",
		"{what: app.deploy, by: sre}, {what: 'app.*', by: finance}":               "from=finance:1 from=sre:1",
		"{what: app.deploy, by: sre}, {what: 'web.*', by: finance, approvals: 2}": "from=sre:1",
	} {
		s := protected(t, teams+"protect: ["+items+"]")
		needs := s.Foresee(submitted(s, "sven", "prod/app.deploy", "{}")).Needs
		if got := strings.Join(needs.NeedsText(), " "); got != want {
			t.Errorf("%s: got %q, want %q", items, got, want)
		}
	}
}

// TestMemberCannotApproveOwnEmpowerment asks for a role that would let a team's member skip the team's approval.
func TestMemberCannotApproveOwnEmpowerment(t *testing.T) {
	s := protected(t, teams+"protect: [{what: app.deploy, by: sre}]")
	s = waits(t, s, gates.Event{Workspace: "system", Kind: catalog.KindAuthGrant, Subject: gates.RoleSubject(gates.Responder, "ann"), Principal: "olga"})
	if _, err := approvedBy(t, s, "ann"); err == nil {
		t.Error("ann has approved her own role for the team")
	}
	if _, err := approvedBy(t, s, "bob"); err != nil {
		t.Errorf("with bob's approval: %v", err)
	}
	if m := s.Missing(s.Requests()[0]); len(m.Teams) != 1 || strings.Join(m.Teams[0].Who, " ") != "bob" {
		t.Errorf("the request lacks %+v, want bob's approval", m)
	}
}

func TestJoiningAndLeavingTeams(t *testing.T) {
	s := protected(t, guards)
	sre := gates.TeamRole("sre")
	for name, test := range map[string]struct {
		act  act
		want error
	}{
		"a newcomer":               {grant("olga", "dan", sre, ""), nil},
		"a newcomer without a key": {grant("olga", "rosa", sre, ""), gates.ErrKeyless},
		"a scope":                  {grant("olga", "dan", sre, "workspace=prod"), gates.ErrNotAllowed},
		"an unknown team":          {grant("olga", "dan", gates.TeamRole("legal"), ""), gates.ErrUnknown},
		"a listed member joins":    {grant("olga", "ann", sre, ""), gates.ErrExists},
		"a listed member leaves":   {revoke("olga", "ann", sre, ""), gates.ErrListed},
	} {
		if err := test.act.try(t, s); !errors.Is(err, test.want) {
			t.Errorf("%s: got %v, want %v", name, err, test.want)
		}
	}
}

func TestTeamGivesNoRole(t *testing.T) {
	s := protected(t, guards)
	for _, role := range gates.Roles() {
		if s.Has("ann", role) {
			t.Errorf("a member of a team has the role %s", role)
		}
	}
}

// TestProtectedRequestNeedsOthers has a policy without separation, and a requester with the role that must approve.
func TestProtectedRequestNeedsOthers(t *testing.T) {
	s := protected(t, teams+`environment: development
protect: [{what: app.drop, by: sre}]
kinds: {app.stop: {risk: high}}
approvals: [{kind: app.drop, roles: [judge], ttl: 1d}, {kind: app.stop, roles: [judge], ttl: 1d}]`)
	for event, want := range map[string]error{"prod/app.drop": gates.ErrOwnRequest, "prod/app.stop": nil} {
		waiting := waits(t, s, submitted(s, "jane", event, "{}"))
		if _, err := approvedBy(t, waiting, "jane"); !errors.Is(err, want) {
			t.Errorf("jane approves her own %s: got %v, want %v", event, err, want)
		}
	}
}
