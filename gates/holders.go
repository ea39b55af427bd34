package gates

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/exonode/exonode/catalog"
)

// MaxStop is the longest suspension that counts as temporary: 30 days, plus one in case a clock
// is ahead of the chain.
const MaxStop = 31 * 24 * time.Hour

// KeepsHolders returns an error that wraps ErrLastHolder if the change from before to s took away
// the last capable holder of a branch's role, or the last one with a key. If an actor made the
// change without approval and the policy separates the branches, the same applies to the holders
// other than the actor. Pass "" for an approved change.
//
// This guards against mistakes, and leaves other lock-outs to an offline recovery. Fold doesn't
// check it, since existing chains contain such changes.
func (s State) KeepsHolders(before State, actor string, now int64) error {
	if s.separation() == NoSeparation {
		actor = ""
	}
	for _, role := range []Role{Operator, Approver, Legislator, Judge} {
		for _, keyed := range []bool{false, true} {
			was := before.capable(role, keyed, now)
			is := s.capable(role, keyed, now)
			other := func(who string) bool { return who != actor }
			switch {
			case len(was) > 0 && len(is) == 0:
				return fmt.Errorf("%w: %s is the last %s %s", ErrLastHolder, was[0], role, capacity(role, keyed))
			case slices.ContainsFunc(was, other) && !slices.ContainsFunc(is, other):
				return fmt.Errorf("%w: %s would be the only %s %s", ErrLastHolder, actor, role, capacity(role, keyed))
			}
		}
	}
	return s.keepsSigners(&before)
}

// keepsSigners returns an error if keys were revoked, and too few are left to approve protected events.
func (s *State) keepsSigners(before *State) error {
	had := before.signers()
	has := s.signers()
	for _, g := range s.guards.items {
		can := s.Eligible(&TeamNeed{Teams: g.By}, Event{})
		signing := func(signs func(string) bool) int { return count(can, func(name *string) bool { return signs(*name) }) }
		if signing(has) < g.Approvals && signing(had) >= g.Approvals {
			return fmt.Errorf("%w: too few people would have a key to approve %s; a judge can suspend the key's owner meanwhile", ErrLastHolder, g.What)
		}
	}
	return nil
}

// capacity describes the holders that capable returns.
func capacity(role Role, keyed bool) string {
	switch {
	case keyed:
		return "with a registered key"
	case role == Approver:
		return "who can approve an operator's requests"
	}
	return "who can act"
}

// capable returns the principals that have a role without a scope or expiry, a valid token and, if keyed is
// set, an active key. A suspension from any act excludes a principal unless it is temporary. It
// always excludes a judge, since only judges lift suspensions. The only operator is no capable
// approver, since it can't approve its own grants.
func (s *State) capable(role Role, keyed bool, now int64) []string {
	can := make(map[string]bool)
	signs := s.signers()
	for _, t := range s.people.tokens {
		if t.good(now) && (!keyed || signs(t.Principal)) {
			can[t.Principal] = true
		}
	}
	acts := Acts()
	for _, x := range s.Suspensions() {
		if slices.ContainsFunc(acts, func(a *Act) bool { return x.stops(x.Principal, catalog.SystemWorkspace, a.Gate) }) && (role == Judge || x.lasts(now)) {
			delete(can, x.Principal)
		}
	}
	if role == Approver && s.separation() != NoSeparation {
		if operators := s.capable(Operator, false, now); len(operators) == 1 {
			delete(can, operators[0])
		}
	}
	return s.holders(func(g Grant) bool { return g.Role == role && g.Scope == Scope{} && !g.temporary() && can[g.Principal] })
}

// signers returns a function that reports whether a principal has an active key.
func (p *people) signers() func(principal string) bool {
	signs := make(map[string]bool)
	for _, k := range p.keys {
		signs[k.Principal] = signs[k.Principal] || !k.Revoked
	}
	return func(principal string) bool { return signs[principal] }
}

// lasts reports whether a suspension continues for longer than MaxStop after a given time.
func (x *Suspension) lasts(from int64) bool { return x.Until == 0 || x.Until-from > int64(MaxStop) }

// leaves reports whether a principal has a lasting suspension at a gate in a workspace.
func (p *people) leaves(principal, workspace, gate string, at int64) bool {
	return slices.ContainsFunc(p.suspensions, func(x Suspension) bool { return x.lasts(at) && x.stops(principal, workspace, gate) })
}

// Decides returns an error that wraps ErrHolders if nobody but the requester could approve an
// amendment or a veto under a policy. It applies to new chains and to new policies.
func (s State) Decides(p *Policy) error {
	if s.Open() {
		return nil
	}
	s.policy = p
	return s.decides(func(string) bool { return true })
}

// decides is Decides for the policy in force, limited to the approvers that can sign.
func (s *State) decides(signs func(principal string) bool) error {
	if s.policy.selfApproved() {
		return nil
	}
	if err := s.approvable(Legislator, catalog.KindGovernanceAmend, signs); err != nil {
		return err
	}
	return vetoApprovable(s, signs)
}

// approvable returns an error unless some holder of a role could request an act that others could
// approve.
func (s *State) approvable(role Role, kind string, signs func(principal string) bool) error {
	a := s.policy.approvalFor(s.Gate(kind), kind)
	where := Scope{Workspace: catalog.SystemWorkspace, Kind: kind}
	err := errors.New("nobody could submit such a request")
	for _, requester := range s.holders(func(g Grant) bool { return g.Role == role && g.Scope.meets(where) }) {
		if err = s.satisfies(&a, func(who string) bool { return who != requester && signs(who) }); err == nil {
			return nil
		}
	}
	return fmt.Errorf("%w: approval of kind %s by someone other than the requester: %w", ErrHolders, kind, err)
}
