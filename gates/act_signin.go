package gates

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates/fields"
	"github.com/exonode/exonode/internal/statecodec"
)

func init() {
	define(Act{
		Kind: catalog.KindGovernanceSignIn, By: Leader, Attested: true, Bumps: true, People: true,
		subject: field("principal"), fold: foldSignIn,
	})
}

// A session ties a token to the sign-in item that allowed it. The token has the principal and the
// expiry. It has no issuer, since nobody else has seen it.
type session struct {
	token string   // the token's ID
	item  [32]byte // SignIn.Hash
	teams []string // sorted
}

// sessionName is the name of a session's token.
const sessionName = "sign-in"

// IsSession reports whether a token comes from a sign-in. Only those, and the tokens of a genesis or a recovery, have no issuer.
func (t *Token) IsSession() bool { return t.By == "" && t.Sequence != 0 && t.Name == sessionName }

// Limits on sessions. If a principal reaches its own limit, its oldest session ends.
const (
	// MaxSessions leaves room for the tokens that operators issue.
	MaxSessions = MaxTokens / 2
	// MaxPersonSessions applies to items with a domain, and MaxJobSessions to the others.
	MaxPersonSessions = 16
	MaxJobSessions    = 1000
)

// foldSignIn starts a session. Only the leader has seen the ID token, so the fold can check only
// that the policy allows the result.
func foldSignIn(s *State, f *Fact) error {
	x := session{token: f.Text("token_id"), item: f.Hex32("item"), teams: fields.Texts[string](f.Reader, "teams")}
	t := Token{ID: x.token, Principal: f.Text("principal"), Name: sessionName, Hash: f.Hex32("token_hash"), Expires: f.expiry(), Sequence: f.Sequence}
	issuer := f.Text("issuer")
	subject := f.Text("subject")
	if err := cmp.Or(f.Err, f.checkSubject(s)); err != nil {
		return err
	}
	in := s.policy.signInsByHash()[x.item]
	switch {
	case in == nil || in.Issuer != issuer:
		return fmt.Errorf("%w: the policy has no such sign-in item for issuer %.200q", ErrNotAllowed, issuer)
	case !validClaim(subject):
		return fmt.Errorf("bad subject %.80q", subject)
	case in.Principal != "" && in.Principal != t.Principal:
		return fmt.Errorf("%w: the sign-in item is for %s, not %.80s", ErrNotAllowed, in.Principal, t.Principal)
	case t.Expires == 0 || time.Duration(t.Expires-f.Time) > in.TTL:
		return fmt.Errorf("%w: the sign-in item allows sessions of at most %v", ErrNotAllowed, in.TTL)
	}
	s.pruneSessions(in, t.Principal, f.Time)
	if len(s.sessions) >= MaxSessions {
		return fmt.Errorf("%w: %d sessions", ErrFull, MaxSessions)
	}
	if err := cmp.Or(x.check(), s.people.addToken(t)); err != nil {
		return err
	}
	s.sessions = append(slices.Clip(s.sessions), x)
	for _, team := range x.teams {
		if err := s.enrol(in, &t, team); err != nil {
			return err
		}
	}
	return nil
}

// pruneSessions drops expired sessions, and the oldest ones of a principal that is at its limit.
func (s *State) pruneSessions(in *SignIn, principal string, now int64) {
	room := MaxJobSessions - 1
	if in.Domain != "" {
		room = MaxPersonSessions - 1
	}
	ended := make(map[string]bool)
	for _, x := range slices.Backward(s.sessions) {
		switch t, ok := s.Token(x.token); {
		case !ok || !t.good(now) || t.Principal == principal && room == 0:
			ended[x.token] = true
		case t.Principal == principal:
			room--
		}
	}
	s.dropSessions(ended)
}

// dropSessions removes the sessions with some token IDs, and their tokens.
func (s *State) dropSessions(ended map[string]bool) {
	if len(ended) > 0 {
		s.sessions = slices.DeleteFunc(slices.Clone(s.sessions), func(x session) bool { return ended[x.token] })
		s.people.tokens = slices.DeleteFunc(slices.Clone(s.people.tokens), func(t Token) bool { return ended[t.ID] })
	}
}

// enrol makes the principal of a session's token a member of a team.
func (s *State) enrol(in *SignIn, t *Token, team string) error {
	if !slices.ContainsFunc(in.Teams, func(p Pair) bool { return p.Value == team }) {
		return fmt.Errorf("%w: the sign-in item maps no group to team %s", ErrNotAllowed, team)
	}
	if kept, ok := s.IssuedToken(t.Principal); ok {
		return fmt.Errorf("%w: token %s of %s, issued by %s", ErrTokenKept, kept.ID, kept.Principal, kept.By)
	}
	if s.Member(t.Principal, team) {
		return nil // endSessions extends the grant of an earlier session
	}
	// Someone else may have used the name until now, so earlier approvals must not count for the team.
	role := TeamRole(team)
	for i, old := range s.docket.requests {
		k := slices.IndexFunc(old.Approvals, func(a Given) bool { return a.Principal == t.Principal })
		if k >= 0 && slices.ContainsFunc(s.needs(old).Teams, func(n TeamNeed) bool { return n.Admits(role) }) {
			r := *old
			r.Approvals = slices.Clone(r.Approvals)
			r.Approvals[k].Policy = [32]byte{}
			s.docket.requests = replace(s.docket.requests, i, r)
		}
	}
	return s.people.addGrant(Grant{Sequence: t.Sequence, Principal: t.Principal, Role: role, By: in.Issuer, Expires: t.Expires})
}

// IssuedToken returns a token that someone issued to a principal, if there is one. The issuer may have
// kept a copy, so the principal can't be in a team by signing in.
func (p people) IssuedToken(principal string) (Token, bool) {
	i := slices.IndexFunc(p.tokens, func(t Token) bool { return t.Principal == principal && t.By != "" })
	if i < 0 {
		return Token{}, false
	}
	return p.tokens[i], true
}

// OnlySignsIn reports whether a principal signs in, and has no tokens besides those of its sessions.
func (s State) OnlySignsIn(principal string) bool {
	sessions := 0
	for _, x := range s.sessions {
		if t, _ := s.Token(x.token); t.Principal == principal {
			sessions++
		}
	}
	return (sessions > 0 || s.policy.SignsIn(principal)) && sessions == count(s.people.tokens, func(t *Token) bool { return t.Principal == principal })
}

// bySignIn reports whether a grant comes from a session. Its By is then the issuer's URL.
func (g Grant) bySignIn() bool { return strings.Contains(g.By, "://") }

// endSessions runs after every change of the tokens or the policy. It ends the sessions whose token or
// item is gone, and ties each membership by sign-in to the longest session that supports it.
func (s *State) endSessions() {
	if len(s.sessions) == 0 && !slices.ContainsFunc(s.people.grants, Grant.bySignIn) {
		return
	}
	items := s.policy.signInsByHash()
	ended := make(map[string]bool)
	issued := make(map[string]bool)
	for _, t := range s.people.tokens {
		if t.By != "" {
			issued[t.Principal] = true
		}
	}
	longest := make(map[[2]string]Grant) // by principal and team
	for _, x := range s.sessions {
		t, ok := s.Token(x.token)
		if !ok || items[x.item] == nil {
			ended[x.token] = true
			continue
		}
		for _, team := range x.teams {
			if key := [2]string{t.Principal, team}; !issued[t.Principal] && t.Expires > longest[key].Expires {
				longest[key] = Grant{Sequence: t.Sequence, Principal: t.Principal, Role: TeamRole(team), By: items[x.item].Issuer, Expires: t.Expires}
			}
		}
	}
	s.dropSessions(ended)
	var grants []Grant
	var left []string
	for _, g := range s.people.grants {
		switch current, ok := longest[[2]string{g.Principal, g.Role.Team()}]; {
		case !g.bySignIn():
			grants = append(grants, g)
		case ok:
			grants = append(grants, current)
		default:
			left = append(left, g.Principal)
		}
	}
	s.people.grants = grants
	for _, principal := range left {
		s.voidApprovals(principal)
	}
}

func (p *Policy) signInsByHash() map[[32]byte]*SignIn {
	items := make(map[[32]byte]*SignIn, len(p.SignIn))
	for i := range p.SignIn {
		items[p.SignIn[i].Hash()] = &p.SignIn[i]
	}
	return items
}

// Fills reports whether people can get a say in a need by signing in. The state then doesn't know
// everyone who could approve.
func (p *Policy) Fills(n *TeamNeed) bool {
	return slices.ContainsFunc(p.SignIn, func(in SignIn) bool {
		return slices.ContainsFunc(in.Teams, func(t Pair) bool { return n.Admits(TeamRole(t.Value)) })
	})
}

func (x *session) check() error {
	return checkSorted("teams", x.teams, maxPairs, strings.Compare, func(name *string) error { return (&Team{Name: *name}).Check() })
}

func (s *State) codeSessions(c *statecodec.Coder) {
	c.Require(s.policy != nil, "sessions without a policy")
	statecodec.List(c, &s.sessions, MaxSessions, func(x *session, c *statecodec.Coder) {
		c.Text(&x.token)
		c.Fixed(x.item[:])
		statecodec.List(c, &x.teams, maxPairs, statecodec.String)
		c.Check(x.check)
	})
}
