package gates

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/exonode/exonode/catalog"
)

// This file keeps a few people from creating the approvers that they lack. To approve, someone needs
// a role or team, a token and a key. So each way to get the last of these is guarded.

// rolesOf returns a principal's roles in any scope, and its teams as roles.
func (s *State) rolesOf(principal string) (roles []Role) {
	for _, g := range s.grantsOf(principal) {
		roles = append(roles, g.Role)
	}
	for _, team := range s.TeamsOf(principal) {
		roles = append(roles, TeamRole(team))
	}
	return roles
}

// decidedBy returns the needs of the protect list in which one of some roles has a say, or which it
// can skip.
func (s *State) decidedBy(principal string, roles []Role) (needs []TeamNeed) {
	for _, g := range s.guards.items {
		n := TeamNeed{Count: g.Approvals, Teams: g.By, Except: principal}
		if g.Deny == "" && (slices.Contains(roles, Responder) || slices.ContainsFunc(roles, n.Admits)) {
			needs = withNeed(needs, n)
		}
	}
	return needs
}

// empowering returns the needs of an act that gives someone a say in protected events: the approvals
// of those events.
func (s *State) empowering(e *Event) []TeamNeed {
	empowers := ActOf(e.Workspace, e.Kind).empowers
	if empowers == nil || len(s.guards.items) == 0 {
		return nil
	}
	state := *s // a copy, so that other events allocate nothing
	return s.decidedBy(empowers(&state, e.Subject))
}

// ErrTooFew: a request for the grant could never be approved.
var ErrTooFew = errors.New("too few people could approve this grant")

// checkEmpowers returns an error if too few people could approve a grant that gives someone a say.
func checkEmpowers(s *State, f *Fact) error {
	subject := acts[f.Kind].subject(s, f)
	e := Event{Workspace: catalog.SystemWorkspace, Kind: f.Kind, Subject: subject, Principal: f.Text("granted_by")}
	for _, n := range s.empowering(&e) {
		if can := s.Eligible(&n, e); len(can) < n.Count && !s.policy.Fills(&n) {
			return fmt.Errorf("%w: it needs %s, but there are only %v", ErrTooFew, n.Describe(), can)
		}
	}
	return nil
}

// lostKeys reports whether a principal had keys, and all are revoked.
func (p *people) lostKeys(principal string) (lost bool) {
	for i := range p.keys {
		if k := &p.keys[i]; k.Principal == principal {
			lost = k.Revoked
			if !lost {
				break
			}
		}
	}
	return lost
}

// ErrVouched: a judge who could also get a token for the principal would have its say.
var ErrVouched = errors.New("a judge cannot vouch for someone who approves protected events")

// vouchable returns ErrVouched if a principal has a say in protected events.
func (s *State) vouchable(principal string) error {
	roles := slices.DeleteFunc(s.rolesOf(principal), func(r Role) bool { return r == Responder })
	if s.decidedBy(principal, roles) != nil {
		return fmt.Errorf("%w: %s", ErrVouched, principal)
	}
	return nil
}

// ErrKeyless: anyone with a copy of a principal's token can register its first key. So a principal
// must have a key before it joins a team, unless it signs in and has no token from an operator.
var ErrKeyless = errors.New("members of a team need a registered key first")

// staffs returns an error if too few people could approve the events that a policy protects.
func (s State) staffs(p *Policy) error {
	s.policy = p
	if s.Open() && len(p.Protect)+len(p.Teams) > 0 {
		return fmt.Errorf("the policy requires approvals by other people, but all callers are one principal: %w", ErrOpen)
	}
	for _, x := range p.Protect {
		n := TeamNeed{Teams: x.By}
		workspace, kinds := x.Selects()
		where := Scope{Workspace: workspace, Kind: strings.TrimRight(kinds, ".*")}
		can := s.holders(func(g Grant) bool { return n.Admits(g.Role) && g.Scope.meets(where) })
		can = append(can, s.Eligible(&n, Event{})...)
		slices.Sort(can)
		can = slices.Compact(can)
		if len(can) < x.Approvals && !p.Fills(&n) {
			return fmt.Errorf("%w: %s needs %d to approve, but only %d could: %v", ErrHolders, x.What, x.Approvals, len(can), can)
		}
	}
	return nil
}

// retainTeams adapts the people to the teams of a new policy. It ends grants of teams that are gone,
// and returns an error if a new member has no key, unless it awaits one.
func (s *State) retainTeams(before *State) error {
	s.people.grants = slices.DeleteFunc(slices.Clone(s.people.grants), func(g Grant) bool {
		_, exists := s.policy.Team(g.Role.Team())
		return g.Role.Team() != "" && !exists
	})
	if keyless := s.keyless(before); keyless != nil {
		return fmt.Errorf("%w: %.500s", ErrKeyless, strings.Join(keyless, ", "))
	}
	return nil
}

// keyless returns the teams' members who are new since an earlier state, and neither have nor await a key.
func (s *State) keyless(before *State) (names []string) {
	signs := s.signers()
	for _, t := range s.policy.Teams {
		for _, name := range t.Members {
			if !signs(name) && !s.awaitsKey(name) && !before.Member(name, t.Name) && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	return names
}

// Staffing returns what an amendment with a policy would lack: keys for some new members of teams, or else people who could approve.
func (s State) Staffing(p *Policy) (keyless []string, err error) {
	if err := s.staffs(p); err != nil {
		return nil, err
	}
	next := s
	next.policy = p
	return next.keyless(&s), nil
}

// awaitsKey reports whether only a principal itself could register its first key, after it signs in. Once it
// is a member, a token for it needs the team's approvals.
func (s *State) awaitsKey(principal string) bool {
	_, issued := s.IssuedToken(principal)
	return !issued && s.policy.SignsIn(principal)
}
