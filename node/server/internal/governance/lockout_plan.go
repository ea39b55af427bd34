package governance

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/text/wording"
	"github.com/exonode/exonode/node/server/describe"
	"github.com/exonode/exonode/node/upkeep/runout"
)

// This file lists a principal's access, and the act that ends each part. It does no I/O.

// lockOut is what a lock-out is computed from.
type lockOut struct {
	state gates.State
	now   time.Time
	// payloads has the events of the pending requests for which readsPayload is true, by request.
	payloads map[uint64][]byte

	principal, caller, reason string
}

// access is one part of a principal's access.
type access struct {
	// key stays the same while the part exists.
	key, what string
	// end is the payload of the act that ends it. It is nil if ending or why is set.
	end any
	// ending is a pending request that would end it.
	ending uint64
	// why says what the caller must leave to others.
	why string
	// rejectable is the request that the part stands for, if the caller may reject it.
	rejectable uint64
}

// suspensionKey is the key of the part that only a suspension ends.
const suspensionKey = "suspension"

// readsPayload reports whether a lock-out needs more of a request than its subject.
func readsPayload(r *gates.Request) bool {
	amends := gates.ActOf(r.Workspace, r.Kind).Gate == catalog.GateGovernanceAmend
	return amends || r.Workspace == catalog.SystemWorkspace && r.Kind == catalog.KindAuthRevoke
}

// plan returns the principal's access, in the order in which to end it. The suspension comes first, since it stops
// the principal at once. Requests come next, so that none takes effect behind the rest.
func (l *lockOut) plan() []access {
	return slices.Concat(l.suspension(), l.requests(), l.tokens(), l.keys(), l.roles(), l.unstoppedSignIn(), l.orphanedPermits())
}

// orphanedPermits returns the open permits of a principal whom no judge can suspend any more. Only a suspension ends them.
func (l *lockOut) orphanedPermits() (all []access) {
	for _, p := range l.state.Permits() {
		if p.Principal == l.principal && p.Expires > l.now.UnixNano() && !l.known() {
			name := fmt.Sprint("permit ", p.Sequence)
			why := fmt.Sprintf("it expires at %s; to end it sooner, grant %s the role reader, and ask a judge to repeat the lock-out", instant(p.Expires), l.principal)
			all = append(all, access{key: name, what: name + " for " + p.Kind, why: why})
		}
	}
	return all
}

func (l *lockOut) callerIs(role gates.Role) bool { return l.state.Holds(l.caller, role, "", "", "") }

// unlessLacking takes the act from a part if the caller lacks its role.
func (l *lockOut) unlessLacking(role gates.Role, a access) access {
	if a.end != nil && !l.callerIs(role) {
		a.end = nil
		a.why = fmt.Sprintf("this needs the role %s: ask someone with that role to repeat the lock-out", role)
	}
	return a
}

// unlessRequested takes the act from a part if a pending request would do the same.
func (l *lockOut) unlessRequested(a access, same func(*gates.Request) bool) access {
	for _, r := range l.pending() {
		if r.Kind == catalog.KindOf(a.end) && same(r) {
			a.end = nil
			a.ending = r.Sequence
			break
		}
	}
	return a
}

// pending returns the requests for acts that can still take effect.
func (l *lockOut) pending() (all []*gates.Request) {
	for _, r := range l.state.Requests() {
		if r.Workspace != catalog.SystemWorkspace {
			continue
		}
		err := l.state.Granted(r.Sequence)
		if err == nil || errors.Is(err, gates.ErrUnapproved) || errors.Is(err, gates.ErrWaiting) || errors.Is(err, gates.ErrStayed) {
			all = append(all, r)
		}
	}
	return all
}

// suspended returns the end of the principal's suspension from everything, which is 0 if it lasts.
func (l *lockOut) suspended() (until int64, ok bool) {
	for _, x := range l.state.Suspensions() {
		if x.Principal == l.principal && x.Scope() == "" {
			return x.Until, true
		}
	}
	return 0, false
}

// known reports whether the principal has a grant, a token or a key. The leader suspends nobody else.
func (l *lockOut) known() bool {
	p := principals(l.state)[l.principal]
	return len(p.GetGrants())+len(p.GetTokens())+len(p.GetKeys()) > 0
}

func (l *lockOut) suspension() []access {
	until, suspended := l.suspended()
	if suspended && until == 0 || !l.known() {
		return nil
	}
	a := access{key: suspensionKey, what: "the right to act, with open permits and approvals", end: catalog.AuthSuspend{Principal: l.principal}}
	return []access{l.unlessLacking(gates.Judge, a)}
}

func (l *lockOut) requests() (all []access) {
	for _, r := range l.pending() {
		number := strconv.FormatUint(r.Sequence, 10)
		a := access{key: "request " + number, what: fmt.Sprintf("request %s (%s)", number, describe.Title(r.Workspace, r.Kind, r.Subject))}
		if l.addsToTeam(r) {
			a.why = fmt.Sprintf("it adds %s to a team, but may have other changes too: have it rejected or withdrawn", l.principal)
			all = append(all, a)
		} else if l.gives(r) {
			all = append(all, l.endingRequest(a, r))
		}
	}
	return all
}

// gives reports whether a request would give the principal a role or a token. The requester of a token has its secret.
func (l *lockOut) gives(r *gates.Request) bool {
	_, receiver, _ := strings.Cut(r.Subject, " ")
	if r.Kind == catalog.KindAuthTokenIssue {
		return receiver == l.principal || r.Actor == l.principal
	}
	return r.Kind == catalog.KindAuthGrant && receiver == l.principal
}

// addsToTeam reports whether a request is for a policy that lists the principal in a further team.
func (l *lockOut) addsToTeam(r *gates.Request) bool {
	amendment, ok := describe.Amendment(r.Workspace, r.Kind, l.payloads[r.Sequence])
	if !ok {
		return false
	}
	next, err := gates.DecodePolicy([]byte(amendment.Policy))
	if err != nil { // it can't take effect
		return false
	}
	listed := l.listedIn()
	return slices.ContainsFunc(next.Teams, func(t gates.Team) bool {
		return slices.Contains(t.Members, l.principal) && !slices.Contains(listed, t.Name)
	})
}

// listedIn returns the teams in which the policy lists the principal.
func (l *lockOut) listedIn() []string { return principals(l.state)[l.principal].GetTeams() }

// endingRequest adds the way to end a request to its part.
func (l *lockOut) endingRequest(a access, r *gates.Request) access {
	number := strconv.FormatUint(r.Sequence, 10)
	if r.Actor == l.caller {
		a.end = catalog.GovernanceWithdraw{RequestID: number, RequestSeq: int64(r.Sequence), Reason: l.reason}
		return a
	}
	if _, err := l.state.BranchFor(r, l.caller); err == nil {
		a.rejectable = r.Sequence
	}
	switch veto, vetoed := l.state.PendingVeto(r.Sequence); {
	case vetoed:
		a.ending = veto.Sequence
	case l.callerIs(gates.Judge):
		a.end = catalog.GovernanceVeto{Target: number, Judge: l.caller, Reason: l.reason}
	default:
		a.why = fmt.Sprintf("it can still be approved: have an approver run `exonode request reject %s --reason TEXT`", number)
	}
	return a
}

// validTokens returns the tokens that haven't expired.
func (l *lockOut) validTokens() []gates.Token {
	return slices.DeleteFunc(slices.Clone(l.state.Tokens()), func(t gates.Token) bool { return t.Expires != 0 && t.Expires <= l.now.UnixNano() })
}

func (l *lockOut) tokens() (all []access) {
	for _, t := range l.validTokens() {
		if t.Principal != l.principal {
			continue
		}
		a := access{key: "token " + t.ID, what: tokenName(&t), end: catalog.AuthTokenRevoke{TokenID: t.ID}}
		all = append(all, l.unlessRequested(a, func(r *gates.Request) bool { return r.Subject == gates.TokenSubject(t.ID) }))
	}
	return all
}

func tokenName(t *gates.Token) string {
	if t.IsSession() {
		return "sign-in session " + t.ID
	}
	name := "token " + t.ID
	if runout.IsCertificate(t) {
		name = "certificate " + t.ID
	}
	if t.Name != "" {
		name += " (" + t.Name + ")"
	}
	return name
}

func (l *lockOut) keys() (all []access) {
	for _, k := range l.state.Keys() {
		if k.Principal == l.principal && !k.Revoked {
			a := access{key: "key " + k.ID, what: "key " + k.ID, end: catalog.AuthKeyRevoke{Principal: l.principal, KeyID: k.ID, Reason: l.reason}}
			all = append(all, l.unlessLacking(gates.Judge, a))
		}
	}
	return all
}

func (l *lockOut) roles() (all []access) {
	for _, g := range l.state.Grants() {
		if g.Principal != l.principal {
			continue
		}
		revocation := catalog.AuthRevoke{Principal: l.principal, Role: string(g.Role), Scope: g.Scope.String(), RevokedBy: l.caller}
		a := access{what: grantName(&g), end: revocation}
		a.key = a.what
		a = l.unlessRequested(a, func(r *gates.Request) bool {
			var asked catalog.AuthRevoke
			if json.Unmarshal(l.payloads[r.Sequence], &asked) != nil {
				return false
			}
			scope, err := gates.ParseScope(asked.Scope)
			return err == nil && scope == g.Scope && r.Subject == gates.RoleSubject(g.Role, l.principal)
		})
		all = append(all, l.unlessLacking(gates.Operator, a))
	}
	for _, team := range l.listedIn() {
		all = append(all, access{
			key: "listed " + team, what: "membership of team " + team,
			why: fmt.Sprintf("the policy lists %s: remove the name under teams, and run `exonode policy amend FILE --reason TEXT`", l.principal),
		})
	}
	return all
}

func grantName(g *gates.Grant) string {
	switch {
	case g.Role.Team() != "":
		return "membership of team " + g.Role.Team()
	case g.Scope != gates.Scope{}:
		return fmt.Sprintf("role %s (%s)", g.Role, g.Scope)
	}
	return "role " + string(g.Role)
}

// signsIn reports whether the policy would give the principal a new session.
func (l *lockOut) signsIn() bool {
	policy := l.state.Policy()
	return policy.SignsIn(l.principal) || slices.ContainsFunc(policy.SignIn, func(in gates.SignIn) bool { return in.Principal == l.principal })
}

// unstoppedSignIn returns the part that remains if the principal can sign in, but is unknown, and so can't be suspended.
func (l *lockOut) unstoppedSignIn() []access {
	until, suspended := l.suspended()
	if !l.signsIn() || l.known() || suspended && until == 0 {
		return nil
	}
	return []access{{
		key: "sign-in", what: "signing in",
		why: fmt.Sprintf("%s has no role, token or key, and so can't be suspended: disable the account at the sign-in provider", l.principal),
	}}
}

// summary says in one line whether the principal can still act, given the number of parts that haven't ended.
func (l *lockOut) summary(left int) string {
	if left == 0 {
		return l.principal + " is locked out"
	}
	rest := fmt.Sprintf("%d parts of their access haven't ended", left)
	if left == 1 {
		rest = "1 part of their access hasn't ended"
	}
	switch until, suspended := l.suspended(); {
	case suspended && until == 0:
		return fmt.Sprintf("%s is suspended and can't act, but %s", l.principal, rest)
	case suspended:
		return fmt.Sprintf("%s is suspended only until %s, and %s", l.principal, instant(until), rest)
	case len(l.tokens()) == 0 && !l.signsIn():
		return fmt.Sprintf("%s has no token and can't act now, but %s", l.principal, rest)
	}
	return fmt.Sprintf("%s can still act: %s", l.principal, rest)
}

// notes returns what the cluster can't end.
func (l *lockOut) notes() (notes []string) {
	var issued []string
	for _, t := range l.validTokens() {
		if t.By == l.principal && t.Principal != l.principal && !runout.IsCertificate(&t) {
			issued = append(issued, t.ID+" of "+t.Principal)
		}
	}
	if issued != nil {
		notes = append(notes, fmt.Sprintf("%s may have copies of the tokens that they issued: %s. Replace each with `exonode token replace ID --out FILE`, "+
			"and run `exonode token revoke ID` as soon as its program has switched.",
			l.principal, wording.Names(issued)))
	}
	if _, suspended := l.suspended(); suspended && l.signsIn() {
		notes = append(notes, fmt.Sprintf("If %s signs in again, the suspension still applies. Disable the account at the sign-in provider too.", l.principal))
	}
	return notes
}
