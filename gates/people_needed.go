package gates

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
)

// This file protects the principals that a chain's government depends on. If nobody could give
// an approval that the policy requires, the chain could no longer be governed.
//
// The protection must not help an attacker who is one of them. So it only covers permanent
// losses: a judge can always revoke a principal's tokens, and suspend the principal for up to
// MaxStop, more than once. Meanwhile another principal gets the role, or the policy is amended.
//
// Nor must an attacker use it against the others: what one principal does alone, others must be
// able to reverse. So a judge can't suspend the only other judge, and a suspension that nobody
// else could lift counts as permanent.

// MaxStop is the longest suspension of a principal that others depend on: 30 days, plus one in
// case a clock is ahead of the chain. During a longer suspension the principal counts as lost.
const MaxStop = 31 * 24 * time.Hour

// timeToUndo is how long a token must still be valid for its principal to count among those who
// can reverse an action: three days, since nobody may look during a weekend.
const timeToUndo = 3 * 24 * time.Hour

// lasts reports whether a suspension is so long, from a given time on, that its principal
// counts as lost.
func (x *Suspension) lasts(from int64) bool { return x.Until == 0 || x.Until-from > int64(MaxStop) }

// needed is an approval that must stay possible.
type needed struct {
	Approval
	// asks selects the possible requesters. Others must be able to approve the request of at
	// least one of them. nil means that the requester does not matter.
	asks func(Grant) bool
	// token is whether the approval is for a new token or certificate.
	token bool
}

// amended and vetoed are the approvals of an amendment and of a veto. Requesters can't approve
// their own.
func (p *Policy) amended() needed {
	return needed{Approval: p.approvalFor(catalog.GateGovernanceAmend, catalog.KindGovernanceAmend), asks: asksAs(Legislator, catalog.KindGovernanceAmend)}
}

func (p *Policy) vetoed() needed {
	return needed{Approval: p.approvalFor(catalog.GateGovernanceVeto, catalog.KindGovernanceVeto), asks: asksAs(Judge, catalog.KindGovernanceVeto)}
}

func asksAs(role Role, kind string) func(Grant) bool {
	return func(g Grant) bool {
		return g.Role == role && g.Scope.meets(Scope{Workspace: catalog.SystemWorkspace, Kind: kind})
	}
}

// Decides returns an error that wraps ErrHolders if nobody but the requester could approve an
// amendment or a veto under a policy. It applies to new chains and to new policies.
func (s State) Decides(p *Policy) error {
	if s.Open() {
		return nil
	}
	s.policy = p
	return s.decides(anybody)
}

func (s *State) decides(signs func(principal string) bool) error {
	if s.policy.selfApproved() {
		return nil
	}
	for _, n := range []needed{s.policy.amended(), s.policy.vetoed()} {
		if err := s.approvable(&n, func(string, string, string) bool { return true }, signs); err != nil {
			return fmt.Errorf("%w: approval of %s by someone other than the requester: %w", ErrHolders, n.selects(), err)
		}
	}
	return nil
}

// needed returns all approvals that must stay possible: those of amendments and grants, which
// can repair everything else, and those that the policy names.
func (p *Policy) needed() []needed {
	list := []needed{p.amended(), {Approval: p.approvalFor(catalog.GateAuthGrant, catalog.KindAuthGrant), asks: Grant.governs}}
	for _, a := range p.Approvals {
		list = append(list, needed{Approval: a})
	}
	return list
}

// issued returns the approvals of new tokens: for a token that a judge issues to an operator,
// and, if every token requires approval, for one that an operator issues.
func (p *Policy) issued() []needed {
	issue := p.approvalFor(catalog.GateAuthGrant, catalog.KindAuthTokenIssue)
	var list []needed
	if !p.selfApproved() {
		judges := issue
		judges.Needs = issue.with(Executive)
		list = append(list, needed{Approval: judges, token: true})
	}
	gate, _ := catalog.LookupGate(catalog.GateAuthGrant)
	if Evaluate(Input{Policy: p, Gate: gate, Workspace: issue.Workspace, Kind: issue.Kind}).Decision == chain.Escalate {
		list = append(list, needed{Approval: issue, asks: Grant.governs, token: true})
	}
	return list
}

// staysGoverned returns an error if an entry permanently took away something without which
// nobody could give a required approval. An approval that was impossible before protects
// nobody.
func (s *State) staysGoverned(before *State, at int64) error {
	if s.policy == nil {
		return nil
	}
	return s.staysApproved(before, s.stayers(at), before.stayers(at), able{"", anybody, anybody}, s.policy.needed())
}

// staysAble has further requirements for new entries. Whatever principals could do before the
// entry, to govern the chain and to get new tokens, must still be possible. If a principal acts
// alone, others must be able to reverse it, now and until timeToUndo has passed.
func (s *State) staysAble(before *State, f *Fact) error {
	now, late := f.Time, f.Time+int64(timeToUndo)
	by, alone := f.Principal, s.separation() != NoSeparation && len(f.approved) == 0
	unanswered := alone && before.Has(by, Judge) && !s.answers(by, late)
	if unanswered && (before.answers(by, late) || before.answers(by, now) && !s.answers(by, now)) {
		return fmt.Errorf("%w: %s would be the only judge left", ErrOnlyJudge, by)
	}
	if err := s.staysKeyed(before); err != nil || s.policy == nil {
		return err
	}
	all := left{at: now}
	if err := s.staysIssued(before, all); err != nil {
		return err
	}
	if err := s.staysDecided(before, all); err != nil || !alone {
		return err
	}
	for _, at := range [...]int64{now, late} {
		if err := s.staysUndone(before, left{at: at, without: by, free: unanswered}); err != nil {
			return err
		}
	}
	return nil
}

// staysUndone returns an error if the remaining principals could not reverse an entry.
func (s *State) staysUndone(before *State, others left) error {
	if !others.free {
		return s.staysIssued(before, others)
	}
	was := *before
	if s.stopsGoverning(before) {
		was.people.suspensions = nil // otherwise the judge could prolong them forever
	}
	err := s.staysIssued(&was, others)
	if err == nil {
		err = s.staysDecided(&was, others)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrOnlyJudge, err)
	}
	return nil
}

// left selects the principals that can act at a given time.
type left struct {
	at int64
	// without is a principal that does not count, or "".
	without string
	// free is whether all suspended principals are excluded, however short the suspension: no
	// judge could lift it.
	free bool
}

// there reports whether a principal can act at a gate in a workspace.
type there func(principal, workspace, gate string) bool

// left returns the remaining principals, and those of them that have a token or certificate.
func (s *State) left(l left) (stay, come there) {
	from := l.at
	if l.free {
		from = 0 // so that every suspension counts as a loss
	}
	stays, in := s.stayers(from), s.comers(l.at)
	stay = func(who, workspace, gate string) bool { return who != l.without && stays(who, workspace, gate) }
	come = func(who, workspace, gate string) bool { return in(who) && stay(who, workspace, gate) }
	return stay, come
}

func (l left) but() string {
	if l.without == "" {
		return ""
	}
	return " but " + l.without
}

// staysIssued returns an error if an entry took away the last token or certificate with which
// the remaining principals could issue new ones. That concerns unrestricted operators and the
// approvers of new tokens.
func (s *State) staysIssued(before *State, l left) error {
	if !s.operated(l) && before.operated(l) {
		return fmt.Errorf("%w: no unrestricted operator%s would have a token or certificate", ErrLastToken, l.but())
	}
	_, is := s.left(l)
	_, was := before.left(l)
	for _, signs := range s.signing(before, l) {
		if err := s.staysApproved(before, is, was, signs, s.policy.issued()); err != nil {
			return err
		}
	}
	return nil
}

// staysDecided returns an error if the remaining principals can no longer give an approval that
// the policy requires, or approve a veto. A principal without a token still counts, since
// operators can issue one, but a suspended one does not.
func (s *State) staysDecided(before *State, l left) error {
	stay, come := s.left(l)
	stayed, came := before.left(l)
	list := append(s.policy.needed(), s.policy.vetoed())
	for _, signs := range s.signing(before, l) {
		err := s.staysApproved(before, stay, stayed, signs, list)
		if err == nil && l.free {
			err = s.staysApproved(before, come, came, signs, list)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// staysApproved returns an error if an approval was possible before an entry, and is not after
// it.
func (s *State) staysApproved(before *State, is, was there, signs able, list []needed) error {
	for _, n := range list {
		err := s.approvable(&n, is, signs.is)
		switch {
		case err == nil || before.approvable(&n, was, signs.was) != nil:
		case n.token:
			return fmt.Errorf("%w: nobody%s with a token or certificate could approve a new one: %w", ErrLastToken, signs.who, err)
		default:
			return fmt.Errorf("%w: nobody%s could approve requests of %s any more: %w", ErrLastHolder, signs.who, n.selects(), err)
		}
	}
	return nil
}

// staysKeyed returns an error if an entry took a branch's last key. Decisions require keys, and
// new keys require an existing one to vouch for them.
func (s *State) staysKeyed(before *State) error {
	keyed := func(s *State, b Branch) bool {
		return slices.ContainsFunc(s.people.keys, func(k Key) bool { return !k.Revoked && s.Acts(k.Principal, b) })
	}
	for _, b := range Branches() {
		if !keyed(s, b) && keyed(before, b) {
			return fmt.Errorf("%w: nobody else who acts for branch %s has a key", ErrLastHolder, b)
		}
	}
	return nil
}

// able selects the principals that could sign approvals, after an entry and before it.
type able struct {
	who     string // how errors describe them
	is, was func(principal string) bool
}

// signing returns two selections: all principals, and those with a key. The first one matters
// if nobody with a key could give an approval before the entry: a principal with the role may
// still register a key.
func (s *State) signing(before *State, l left) []able {
	return []able{{l.but(), anybody, anybody}, {l.but() + " with a key", s.signers(), before.signers()}}
}

func anybody(string) bool { return true }

// signers returns the principals with an active key. Approvals require one.
func (s *State) signers() func(principal string) bool {
	signs := make(map[string]bool)
	for _, k := range s.people.keys {
		signs[k.Principal] = signs[k.Principal] || !k.Revoked
	}
	return func(principal string) bool { return signs[principal] }
}

// stopsGoverning reports whether an entry suspended a principal that helps to govern the chain.
// Principals that only submit or read do not count.
func (s *State) stopsGoverning(before *State) bool {
	return slices.ContainsFunc(s.people.suspensions, func(x Suspension) bool {
		return !slices.Contains(before.people.suspensions, x) &&
			slices.ContainsFunc(s.grantsOf(x.Principal), func(g Grant) bool { return g.Role.Branch() != "" })
	})
}

// answers reports whether another judge could reverse an action of a principal at a given time.
// That judge must have a valid token, must not count as lost, and must not be suspended from
// anything that governs the chain.
func (s *State) answers(by string, at int64) bool {
	in, stays := s.comers(at), s.stayers(at)
	return slices.ContainsFunc(s.Holders(Judge), func(who string) bool {
		return who != by && in(who) && stays(who, catalog.SystemWorkspace, "") && s.judges(who, catalog.KindAuthRestore) &&
			!slices.ContainsFunc(s.people.suspensions, func(x Suspension) bool {
				return x.Principal == who && (x.Workspace == "" || x.Workspace == catalog.SystemWorkspace)
			})
	})
}

// operated reports whether an unrestricted operator with a valid token is left. If no judge is
// left to lift suspensions, suspended operators do not count.
func (s *State) operated(l left) bool {
	in := s.comers(l.at)
	return slices.ContainsFunc(s.people.grants, func(g Grant) bool {
		return g.governs() && g.Principal != l.without && in(g.Principal) &&
			!(l.free && s.leaves(g.Principal, catalog.SystemWorkspace, catalog.GateAuthGrant, 0))
	})
}

// selects describes the requests that an approval applies to.
func (a *Approval) selects() string {
	switch {
	case a.Kind != "" && a.Workspace != "" && a.Workspace != catalog.SystemWorkspace:
		return "kind " + a.Kind + " in workspace " + a.Workspace
	case a.Kind != "":
		return "kind " + a.Kind
	case a.Gate != "":
		return "gate " + a.Gate
	}
	return "most kinds"
}

// approvable returns an error if the remaining principals that can sign could not give an
// approval.
func (s *State) approvable(n *needed, stays there, signs func(principal string) bool) error {
	there := func(who string) bool { return stays(who, n.Workspace, cmp.Or(n.Gate, s.GateIn(n.Workspace, n.Kind))) }
	decides := func(who string) bool { return there(who) && signs(who) }
	err := s.satisfies(&n.Approval, decides)
	if err != nil || n.asks == nil {
		return err
	}
	err = errors.New("nobody could submit such a request")
	for _, who := range s.holders(func(g Grant) bool { return n.asks(g) && there(g.Principal) }) {
		others := s.policy.besides(who)
		if err = s.satisfies(&n.Approval, func(other string) bool { return others(other) && decides(other) }); err == nil {
			return nil
		}
	}
	return err
}

// stayers returns the principals that do not count as lost at a gate in a workspace at a given
// time. A principal counts as lost if all its keys are revoked, or if it is suspended there for
// longer than MaxStop.
func (s *State) stayers(at int64) there {
	keyless := make(map[string]bool)
	for _, k := range s.people.keys {
		if was, known := keyless[k.Principal]; !known || was {
			keyless[k.Principal] = k.Revoked
		}
	}
	return func(principal, workspace, gate string) bool {
		return !keyless[principal] && !s.leaves(principal, workspace, gate, at)
	}
}

// leaves reports whether a principal is suspended at a gate in a workspace for so long, from a
// given time on, that it counts as lost.
func (s *State) leaves(principal, workspace, gate string, at int64) bool {
	return slices.ContainsFunc(s.people.suspensions, func(x Suspension) bool { return x.lasts(at) && x.stops(principal, workspace, gate) })
}
