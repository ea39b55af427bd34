package runout

import (
	"slices"
	"time"

	"github.com/exonode/exonode/gates"
)

// people indexes an input by principal.
type people struct {
	in          *Input
	credentials []*credential
	byPrincipal map[string][]*credential
	grants      map[string][]gates.Grant
	keys        map[string][]gates.Key
	suspensions map[string][]gates.Suspension
	// stripped has the principals that relied on an operator's token before the step that is being judged.
	stripped map[string]bool
}

func newPeople(in *Input) *people {
	p := &people{
		in:          in,
		byPrincipal: make(map[string][]*credential),
		grants:      make(map[string][]gates.Grant),
		keys:        make(map[string][]gates.Key),
		suspensions: make(map[string][]gates.Suspension),
	}
	for i := range in.Tokens {
		c := newCredential(in, &in.Tokens[i])
		p.credentials = append(p.credentials, c)
		p.byPrincipal[c.Principal] = append(p.byPrincipal[c.Principal], c)
	}
	for _, g := range in.State.Grants() {
		p.grants[g.Principal] = append(p.grants[g.Principal], g)
	}
	for _, k := range in.State.Keys() {
		p.keys[k.Principal] = append(p.keys[k.Principal], k)
	}
	for _, x := range in.State.Suspensions() {
		p.suspensions[x.Principal] = append(p.suspensions[x.Principal], x)
	}
	return p
}

// active reports whether a principal has rights, and hasn't been suspended for good.
func (p *people) active(principal string) bool {
	hasRights := p.grants[principal] != nil || p.in.State.TeamsOf(principal) != nil
	return hasRights && !p.suspendedAt(principal, place{}, never)
}

// place is where someone acts: a workspace and a gate. "" stands for all of them.
type place struct{ workspace, gate string }

// suspendedAt reports whether a principal will still be suspended from a place at a time.
func (p *people) suspendedAt(principal string, at place, when time.Time) bool {
	return slices.ContainsFunc(p.suspensions[principal], func(x gates.Suspension) bool {
		covers := (x.Workspace == "" || x.Workspace == at.workspace) && (x.Gate == "" || x.Gate == at.gate)
		return covers && (x.Until == 0 || time.Unix(0, x.Until).After(when))
	})
}

// signsIn reports whether a principal gets its tokens by signing in, which it can do again.
func (p *people) signsIn(principal string) bool {
	if !p.maySignIn(principal) {
		return false
	}
	own := p.byPrincipal[principal]
	// Without any token, it has probably not signed in for a while.
	idle := own == nil && !p.stripped[principal]
	return idle || slices.ContainsFunc(own, func(c *credential) bool { return c.IsSession() })
}

// maySignIn reports whether the policy would accept a principal's sign-in. Only the provider knows whether it has an account.
func (p *people) maySignIn(principal string) bool {
	return p.isJob(principal) || p.in.State.Policy().SignsIn(principal)
}

// canSign reports whether a principal has a key for an approval, or can still register a first one.
func (p *people) canSign(principal string, forTeam bool) bool {
	keys := p.keys[principal]
	return keys == nil || slices.ContainsFunc(keys, func(k gates.Key) bool { return !k.Revoked && !(forTeam && k.Vouched) })
}

// person is someone who could take part in a duty.
type person struct {
	name string
	// life is how long they can. It is zero if they can't at all.
	life Period
	// why says what ends it. renewal, if not "", says how to extend it.
	why, renewal string
	// needsToken is set if a new token would extend it.
	needsToken bool
}

// part describes what a person must be able to do.
type part struct {
	at place
	// by is when a suspension must have ended, or else it rules the person out.
	by             time.Time
	signs, forTeam bool
}

// person returns how long a principal can take a part. grant is nil if the policy lists the principal.
func (p *people) person(name string, grant *gates.Grant, part part) person {
	switch {
	case p.suspendedAt(name, part.at, part.by):
		return person{name: name, why: name + " is suspended"}
	case part.signs && !p.canSign(name, part.forTeam):
		return person{name: name, why: name + " has no key that can approve"}
	}
	out := p.identified(name)
	if grant == nil || bySignIn(*grant) {
		return out
	}
	if life := p.grantLife(*grant); life.Until.Before(out.life.Until) {
		return person{name: name, life: life, why: describeGrant(*grant, life, p.in.Now), renewal: grantRenewal(*grant, life)}
	}
	return out
}

// identified returns how long a principal can identify itself.
func (p *people) identified(name string) person {
	if name == p.in.Anonymous || p.signsIn(name) {
		return person{name: name, life: lasting}
	}
	c := longestLived(p.byPrincipal[name])
	if c == nil {
		return person{name: name, why: name + " has no token", needsToken: true}
	}
	return person{name: name, life: c.life, why: c.describe(p.in.Now), renewal: c.renewal(), needsToken: true}
}
