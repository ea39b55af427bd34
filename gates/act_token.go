package gates

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/catalog"
)

func init() {
	define(Act{
		Kind: catalog.KindAuthTokenIssue, Gate: catalog.GateAuthGrant, By: Caller, Bumps: true, People: true,
		subject: issueSubject, fold: foldTokenIssue, branches: issueBranches, empowers: tokenEmpowers,
	})
	define(Act{
		Kind: catalog.KindAuthTokenRevoke, Gate: catalog.GateAuthRevoke, By: Caller, Bumps: true, People: true,
		subject: tokenRoleSubject, fold: foldTokenRevoke, branches: tokenRevokeBranches, concerns: losesToken,
	})
}

const tokenPrefix = "token "

// TokenSubject returns the subject of a new token for a principal, or of the revocation of the
// token with an ID. It shows a gate which branches have a say.
func TokenSubject(name string) string { return tokenPrefix + name }

func issueSubject(_ *State, f *Fact) string { return TokenSubject(f.Text("agent_id")) }

func tokenRoleSubject(_ *State, f *Fact) string {
	if id := f.Text("token_id"); ValidTokenID(id) { // otherwise, it may be a secret
		return TokenSubject(id)
	}
	return ""
}

func losesToken(s *State, subject, principal string) bool {
	_, id, _ := strings.Cut(subject, " ")
	t, ok := s.Token(id)
	return ok && t.Principal == principal
}

// tokenEmpowers returns the roles that a token alone is enough for: declaring emergencies, and all
// others if its holder can register the principal's first key.
func tokenEmpowers(s *State, subject string) (principal string, roles []Role) {
	principal = strings.TrimPrefix(subject, tokenPrefix)
	keyed := slices.ContainsFunc(s.people.keys, func(k Key) bool { return k.Principal == principal })
	return principal, slices.DeleteFunc(s.rolesOf(principal), func(r Role) bool { return keyed && r != Responder })
}

// issueBranches gives the branches of a token's principal a say, except those of the issuing
// operator. A judge who replaces the principal's tokens needs all of them.
func issueBranches(s *State, e *Event) []Branch {
	principal, ok := strings.CutPrefix(e.Subject, tokenPrefix)
	switch {
	case !ok:
		return nil
	case s.givesAll(e.Principal, principal):
		return s.beyond(e.Principal, principal)
	}
	return s.beyond("", principal)
}

// tokenRevokeBranches gives the branches of a token's principal a say if it is the principal's
// longest-lived token. A judge needs no approval, unless the state lists a suspension of the judge,
// even one that has just ended.
func tokenRevokeBranches(s *State, e *Event) []Branch {
	id, named := strings.CutPrefix(e.Subject, tokenPrefix)
	t, ok := s.Token(id)
	spare := slices.ContainsFunc(s.tokens, func(o Token) bool {
		return o.Principal == t.Principal && o.ID != t.ID && (o.Expires == 0 || t.Expires != 0 && o.Expires >= t.Expires)
	})
	judge := s.decidesFor(e.Principal, Judicial, e) && !slices.ContainsFunc(s.suspensions, func(x Suspension) bool {
		return x.stops(e.Principal, e.Workspace, s.GateIn(e.Workspace, e.Kind))
	})
	if !named || !ok || spare || judge {
		return nil
	}
	return s.beyond(e.Principal, t.Principal)
}

func foldTokenIssue(s *State, f *Fact) error {
	t := Token{
		ID: f.Text("token_id"), Principal: f.Text("agent_id"), Name: f.Text("credential_name"),
		Hash: f.Hex32("token_hash"), Sequence: f.Sequence, By: f.Principal,
	}
	t.Expires = f.expiry()
	if f.Err != nil {
		return f.Err
	}
	if err := f.checkSubject(s); err != nil {
		return err
	}
	replaces := s.replaces(f, t.Principal)
	if replaces {
		s.people.tokens = slices.DeleteFunc(slices.Clone(s.people.tokens), func(o Token) bool { return o.Principal == t.Principal })
	} else if err := s.speaksFor(f.Principal, catalog.GateAuthGrant, t.Principal); err != nil {
		return err
	}
	if err := s.leavesRoom(t.By, count(s.people.tokens, func(o *Token) bool { return o.By == t.By })); err != nil {
		return err
	}
	if err := s.people.addToken(t); err != nil || !replaces {
		return err
	}
	if len(f.approved) == 0 {
		return fmt.Errorf("%w: a judge must issue this token", ErrBranch)
	}
	return nil
}

// expiry reads ttl_secs, and returns when that time is over. It returns 0 for never.
func (f *Fact) expiry() int64 {
	ttl := f.Integer("ttl_secs", math.MaxInt64/int64(time.Second)/2)
	if ttl == 0 {
		return 0
	}
	if f.Time < 0 || f.Time > math.MaxInt64/2 {
		f.Fail("ttl_secs", fmt.Errorf("the entry's time is %d", f.Time))
	}
	return f.Time + ttl*int64(time.Second)
}

// replaces reports whether a judge replaces all tokens of another principal that acts for a
// branch, which requires approval by that branch. A thief of an old token is locked out by the
// same entry, and can't act first. An operator of everything that the principal may do acts as
// an operator instead. A smaller scope is not enough: a thief could otherwise make the judges
// operators of something to prevent this.
func (s *State) replaces(f *Fact, principal string) bool {
	return f.Principal != principal && !s.givesAll(f.Principal, principal) && s.judges(f.Principal, f.Kind) && len(s.beyond("", principal)) > 0
}

// MayIssueToken reports whether a caller's roles allow it to issue a token to a principal. That may still need approval.
func (s State) MayIssueToken(by, principal string) bool {
	return s.replaces(&Fact{Principal: by, Kind: catalog.KindAuthTokenIssue}, principal) || s.speaksFor(by, catalog.GateAuthGrant, principal) == nil
}

// MayRevokeToken is like MayIssueToken, for a revocation.
func (s State) MayRevokeToken(by, principal string) bool {
	return by == principal || s.judges(by, catalog.KindAuthTokenRevoke) || s.speaksFor(by, catalog.GateAuthRevoke, principal) == nil
}

// speaksFor returns an error unless an operator may issue and revoke credentials of a
// principal. The operator must cover all of the principal's grants, or it would gain rights
// through them.
func (s *State) speaksFor(by, gate, principal string) error {
	if !s.Has(by, Operator) || s.Suspended(by, catalog.SystemWorkspace, gate) {
		return fmt.Errorf("%w: %.80s is not an operator, or is suspended", ErrNotAllowed, by)
	}
	for _, g := range s.grantsOf(principal) {
		if !s.gives(by, g.Scope) { // the error doesn't name the scope, which may be another customer's
			return fmt.Errorf("%w: %.80s is not an operator for all roles of %.80s", ErrNotAllowed, by, principal)
		}
	}
	return nil
}

func (p *people) addToken(t Token) error {
	if err := t.check(); err != nil {
		return err
	}
	i, found := slices.BinarySearchFunc(p.tokens, t.ID, compareToken)
	switch {
	case found:
		return fmt.Errorf("%w: token %s", ErrExists, t.ID)
	case len(p.tokens) >= MaxTokens:
		return fmt.Errorf("%w: %d tokens", ErrFull, MaxTokens)
	}
	p.tokens = slices.Insert(slices.Clone(p.tokens), i, t)
	return nil
}

func (t *Token) check() error {
	switch {
	case !ValidTokenID(t.ID):
		return fmt.Errorf("bad token id %.80q", t.ID)
	case !ValidPrincipal(t.Principal):
		return fmt.Errorf("bad principal %.80q", t.Principal)
	case !validLabel(t.Name):
		return fmt.Errorf("bad name %.140q", t.Name)
	}
	return nil
}

// ValidTokenID reports whether id can be the ID of a token: 8 to 26 characters of a-z and 0-9.
// An entry's credential has room for 32 characters, and begins with "token:".
func ValidTokenID(id string) bool {
	return len(id) >= 8 && len(id) <= 26 && !strings.ContainsFunc(id, func(c rune) bool { return (c < 'a' || c > 'z') && (c < '0' || c > '9') })
}

func foldTokenRevoke(s *State, f *Fact) error {
	id := f.Text("token_id")
	if f.Err != nil {
		return f.Err
	}
	i, found := slices.BinarySearchFunc(s.people.tokens, id, compareToken)
	switch {
	case !ValidTokenID(id):
		return fmt.Errorf("%w: the given value is not a token id", ErrUnknown) // don't show it, since it may be the secret
	case !found:
		return fmt.Errorf("%w: token %s", ErrUnknown, id)
	}
	if err := f.checkSubject(s); err != nil {
		return err
	}
	if p := s.people.tokens[i].Principal; p != f.Principal && !s.judges(f.Principal, f.Kind) {
		if err := s.speaksFor(f.Principal, catalog.GateAuthRevoke, p); err != nil {
			return err
		}
	}
	s.people.tokens = slices.Delete(slices.Clone(s.people.tokens), i, i+1)
	return nil
}
