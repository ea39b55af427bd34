package runout

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/text/wording"
)

// longGrant is the shortest grant that isn't taken for a loan of rights for one task.
const longGrant = 28 * day

// dueGrants returns the temporary grants that are near their end, and on which a program seems to rely.
func (p *people) dueGrants() (items []Item) {
	for _, g := range p.in.State.Grants() {
		if g.Expires == 0 || bySignIn(g) {
			continue
		}
		life := p.grantLife(g)
		if !life.due(p.in.Now) || life.over(p.in.Now) || p.hasLongerGrant(g) || !p.reliesOn(g, life) {
			continue
		}
		items = append(items, Item{
			What: Grant, Subject: string(g.Role), Principal: g.Principal, Expires: life.Until,
			Problem: describeGrant(g, life, p.in.Now),
			Remedy:  fmt.Sprintf("If it is still needed, %s. Otherwise, let it expire.", grantRenewal(g, life)),
		})
	}
	return items
}

// bySignIn reports whether a grant lasts for a session. Its By is then the issuer's URL.
func bySignIn(g gates.Grant) bool { return strings.Contains(g.By, "://") }

func (p *people) grantLife(g gates.Grant) Period {
	return p.in.lifeOf(g.Sequence, g.Expires, time.Time{})
}

func (p *people) hasLongerGrant(g gates.Grant) bool {
	return slices.ContainsFunc(p.grants[g.Principal], func(other gates.Grant) bool {
		lastsLonger := other.Expires == 0 || other.Expires > g.Expires
		return other.Role == g.Role && other.Scope.Covers(g.Scope) && lastsLonger
	})
}

// reliesOn reports whether a grant's end would surprise its holder. A short grant is meant to end, unless a submitter
// is still at work.
func (p *people) reliesOn(g gates.Grant, life Period) bool {
	since := life.From
	if life.Until.Sub(life.From) < longGrant {
		if g.Role != gates.Submitter {
			return false
		}
		since = life.dueFrom()
	}
	used := func(c *credential) bool { return c.use.Last.After(since) }
	return p.active(g.Principal) && slices.ContainsFunc(p.byPrincipal[g.Principal], used)
}

func describeGrant(g gates.Grant, life Period, now time.Time) string {
	role := strings.TrimSpace(string(g.Role) + " " + g.Scope.String())
	return fmt.Sprintf("the grant %q of %s %s", role, g.Principal, life.expiry(now))
}

// grantRenewal returns a phrase with the command that replaces a temporary grant.
func grantRenewal(g gates.Grant, life Period) string {
	args := []string{"exonode", "grant", "add", g.Principal, cmp.Or(g.Role.Team(), string(g.Role))}
	if scope := g.Scope.String(); scope != "" {
		args = append(args, "--scope", scope)
	}
	args = append(args, "--for", life.length())
	return fmt.Sprintf("grant it again (`%s`)", wording.Command(args))
}
