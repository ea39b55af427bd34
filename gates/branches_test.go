package gates_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
)

func TestBranchesThatMustApprove(t *testing.T) {
	event := func(by, kind, subject string) gates.Event {
		return gates.Event{Workspace: "system", Kind: kind, Subject: subject, Principal: by}
	}
	revokes := func(by, from string, role gates.Role) gates.Event {
		return event(by, catalog.KindAuthRevoke, gates.RoleSubject(role, from))
	}
	grantsLegislator := event("olga", catalog.KindAuthGrant, gates.RoleSubject(gates.Legislator, "nina"))
	issuesToken := event("olga", catalog.KindAuthTokenIssue, gates.TokenSubject("lena"))

	s := staffed(t, gates.Staging)
	noLegislator := after(t, s, approved(revoke("olga", "lena", gates.Legislator, "")))
	noKey := after(t, s, disown("lena", "lena", "lena"))
	noToken := after(t, s, approved(end("olga", "lenatoken")))
	shortToken := after(t, noToken, approved(issue("olga", "shorttoken", "lena", 60)))
	for name, test := range map[string]struct {
		state gates.State
		event gates.Event
		// needed says whether the legislative or the judicial branch must approve.
		needed bool
	}{
		"a grant in another branch":         {s, grantsLegislator, true},
		"a grant in an empty branch":        {noLegislator, grantsLegislator, false},
		"a revocation in another branch":    {s, revokes("olga", "jane", gates.Judge), true},
		"a judge resigns":                   {s, revokes("jane", "jane", gates.Judge), false},
		"the last legislator resigns":       {s, revokes("lena", "lena", gates.Legislator), true},
		"a token in another branch":         {s, issuesToken, true},
		"a token, if no member has a key":   {noKey, issuesToken, false},
		"a token, if no member has a token": {noToken, issuesToken, false},
		"a token, before the last expires":  {shortToken, issuesToken, true},
		"a token, after the last expires":   {passed(t, shortToken, now+int64(time.Hour)), issuesToken, false},
	} {
		got := test.state.NeedsOf(test.state.Gate(test.event.Kind), test.event).Branches
		if needed := slices.Contains(got, gates.Legislative) || slices.Contains(got, gates.Judicial); needed != test.needed {
			t.Errorf("%s: the branches %q must approve", name, got)
		}
	}
}

// TestBranchAddsOnlyItsOwnRoles checks that the say of one branch lets no other role decide.
func TestBranchAddsOnlyItsOwnRoles(t *testing.T) {
	s := staffed(t, gates.Staging)
	e := gates.Event{Workspace: "system", Kind: catalog.KindAuthGrant, Subject: gates.RoleSubject(gates.Judge, "nina"), Principal: "olga"}
	if got, want := s.NeedsOf(catalog.GateAuthGrant, e).Roles, []gates.Role{gates.Approver, gates.Judge}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestGrantReachesNoIssuer checks that an operator with a scope gains nothing through a token that it has issued.
func TestGrantReachesNoIssuer(t *testing.T) {
	s := after(t, founded(t, gates.Staging), issue("omar", "rosatoken", "rosa", 60))
	for name, test := range map[string]struct {
		state gates.State
		grant act
		want  error
	}{
		"within the issuer's scope": {s, grant("olga", "rosa", gates.Submitter, "workspace=prod"), nil},
		"beyond it":                 {s, grant("olga", "rosa", gates.Reader, "workspace=test"), gates.ErrTokenKept},
		"everywhere":                {s, grant("olga", "rosa", gates.Reader, ""), gates.ErrTokenKept},
		"to another principal":      {s, grant("olga", "sven", gates.Reader, ""), nil},
		"with a revoked token":      {after(t, s, end("olga", "rosatoken")), grant("olga", "rosa", gates.Reader, ""), nil},
	} {
		if err := test.grant.try(t, test.state); !errors.Is(err, test.want) {
			t.Errorf("%s: got %v, want %v", name, err, test.want)
		}
	}
}

// TestGrantNamesItsAuthor lets a reader write a grant and a revocation in an operator's name.
func TestGrantNamesItsAuthor(t *testing.T) {
	s := founded(t, gates.Staging)
	for _, a := range []act{grant("olga", "rosa", gates.Auditor, ""), revoke("olga", "abel", gates.Approver, "")} {
		if err := a.try(t, s); err != nil {
			t.Fatal(err)
		}
		a.by = "rosa"
		if a.try(t, s) == nil {
			t.Errorf("%s in another's name: accepted", a.kind)
		}
	}
}

// TestSubjectNamesTheRole checks that a subject can't hide a role from the branch that has a say in it.
func TestSubjectNamesTheRole(t *testing.T) {
	s := founded(t, gates.Staging)
	for _, a := range []act{grant("olga", "rosa", gates.Judge, ""), revoke("olga", "jane", gates.Judge, "")} {
		a.subject = gates.RoleSubject(gates.Reader, "rosa")
		if a.try(t, s) == nil {
			t.Errorf("%s with another subject: accepted", a.kind)
		}
	}
}

// TestVoidApprovalSpeaksForNoBranch folds a grant in the judicial branch, after a judge has approved its request.
func TestVoidApprovalSpeaksForNoBranch(t *testing.T) {
	a := grant("olga", "nina", gates.Judge, "")
	s := waits(t, staffed(t, gates.Production), gates.Event{Workspace: "system", Kind: a.kind, Subject: a.subject, Principal: a.by})
	s, err := approvedBy(t, s, "anna", "jane")
	if err != nil {
		t.Fatal(err)
	}
	granted := gates.Fact{
		Sequence: 300, Time: now, Workspace: "system", Kind: a.kind, Subject: a.subject, Principal: a.by,
		Payload: marshal(t, a.payload), Basis: gates.Basis{Request: 10},
	}
	for name, test := range map[string]struct {
		state gates.State
		want  error
	}{
		"the approval counts": {s, nil},
		"her key is revoked":  {after(t, s, disown("joel", "jane", "jane")), gates.ErrBranch},
		"she is suspended":    {after(t, s, suspend("joel", "jane", "", "", 0)), gates.ErrBranch},
		"she has resigned":    {after(t, s, revoke("jane", "jane", gates.Judge, "")), gates.ErrBranch},
	} {
		if _, err := test.state.Fold(granted); !errors.Is(err, test.want) {
			t.Errorf("%s: got %v, want %v", name, err, test.want)
		}
	}
}
