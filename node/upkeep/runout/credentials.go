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

// expiredFor is how long the list keeps a credential that has expired without a successor.
const expiredFor = 7 * day

// credential is a token or a registered certificate.
type credential struct {
	*gates.Token
	use Use
	// life is that of the token, or of its certificate if that ends first.
	life Period
}

func newCredential(in *Input, t *gates.Token) *credential {
	c := &credential{Token: t, use: in.Use(t)}
	c.life = in.lifeOf(t.Sequence, t.Expires, c.use.First)
	if !c.use.Certificate.Until.IsZero() {
		c.life = shorter(c.life, c.use.Certificate)
	}
	return c
}

// IsCertificate reports whether a token stands for a client certificate.
func IsCertificate(t *gates.Token) bool { return t.ID == fmt.Sprintf("cert%x", t.Hash[:8]) }

// endsByCertificate reports whether a renewal of the certificate would extend the credential.
func (c *credential) endsByCertificate() bool { return c.life == c.use.Certificate }

// dueCredentials returns the credentials that are in use, and near their end.
func (p *people) dueCredentials() (items []Item) {
	for _, c := range p.credentials {
		if p.needsRenewal(c) {
			items = append(items, p.credentialItem(c))
		}
	}
	return items
}

func (p *people) needsRenewal(c *credential) bool {
	now := p.in.Now
	unused := c.use.Last.IsZero()
	if unused || !c.life.due(now) || now.Sub(c.life.Until) > expiredFor || !p.active(c.Principal) {
		return false
	}
	if c.endsByCertificate() && !c.life.unrenewed(now) {
		return false
	}
	// Sessions are meant to end. Only a job that still relies on one is in danger.
	if c.IsSession() && (c.life.over(now) || c.use.Last.Before(c.life.dueFrom()) || !p.isJob(c.Principal)) {
		return false
	}
	return !c.handedOver(now) && !p.replacedInTime(c)
}

// handedOver reports whether a credential has been silent since the first use of a later one. The later one may
// be gone by now. If it is running out, it gets its own item.
func (c *credential) handedOver(now time.Time) bool {
	overlap := min(time.Minute, c.life.Until.Sub(c.life.dueFrom())/16) // a program that switches tries both
	return c.use.Last.Before(c.use.Succeeded.Add(overlap)) && now.After(c.use.Unrecorded)
}

// replacedInTime reports whether both the last use of a credential and the issue of its successor came before its last quarter.
func (p *people) replacedInTime(old *credential) bool {
	inTime := old.life.dueFrom()
	replaces := func(next *credential) bool {
		forOtherJob := old.Name != "" && next.Name != "" && old.Name != next.Name
		return next.succeeds(old, p.in.Now) && !forOtherJob && p.in.TimeOf(next.Sequence).Before(inTime)
	}
	return old.use.Last.Before(inTime) && slices.ContainsFunc(p.byPrincipal[old.Principal], replaces)
}

// succeeds reports whether a credential could take the place of an old one, and so gain time.
func (c *credential) succeeds(old *credential, now time.Time) bool {
	return c.Sequence > old.Sequence && !c.life.due(now) && c.life.Until.After(old.life.Until)
}

// isJob reports whether a principal signs in with the ID token of a platform.
func (p *people) isJob(principal string) bool {
	return slices.ContainsFunc(p.in.State.Policy().SignIn, func(in gates.SignIn) bool { return in.Principal == principal })
}

func (p *people) credentialItem(c *credential) Item {
	item := Item{What: Token, Subject: c.ID, Principal: c.Principal, Expires: c.life.Until}
	if IsCertificate(c.Token) {
		item.What = ClientCertificate
	}
	item.Problem = c.describe(p.in.Now)
	revoke := fmt.Sprintf("`exonode token revoke %s`", c.ID)
	successors := slices.DeleteFunc(slices.Clone(p.byPrincipal[c.Principal]), func(next *credential) bool {
		return !next.succeeds(c, p.in.Now) || next.IsSession()
	})
	switch {
	case c.IsSession():
		item.Remedy = "The job still uses it. Keep `exonode login --id-token-file FILE --keep-running` running beside the job, or read that command's log."
	case c.endsByCertificate():
		item.Remedy = fmt.Sprintf("Renew the certificate with the same key. One with a new key needs %s. If it is no longer needed, run %s.", c.registerCommand(), revoke)
	case !IsCertificate(c.Token) && !c.life.over(p.in.Now):
		item.Remedy = c.replacement(longestLived(successors))
	case len(successors) > 0:
		item.Remedy = fmt.Sprintf("Put token %s, which is newer, in its place. If that is another program's, issue one more. Then, or if it is no longer needed, run %s.", longestLived(successors).ID, revoke)
	default:
		item.Remedy = fmt.Sprintf("To replace it, %s, and put that in its place once it is valid. Then, or if it is no longer needed, run %s.", c.renewal(), revoke)
	}
	return item
}

// replacement returns the remedy for a token that still works. newer is a possible successor, or nil.
func (c *credential) replacement(newer *credential) string {
	remedy := fmt.Sprintf("Run `exonode token replace %s --ttl %s --out FILE`, with the token's file. "+
		"It writes a new token there once that is approved, and revokes this one once it is out of use. "+
		"If it is no longer needed, run `exonode token revoke %[1]s`.", c.ID, c.life.length())
	if newer == nil {
		return remedy
	}
	return fmt.Sprintf("Put token %s, which is newer, in its place, unless that is another program's. %s", newer.ID, remedy)
}

// describe returns a sentence such as "token 3k5ma7qwzx of shop (till) expires at …".
func (c *credential) describe(now time.Time) string {
	what := "token " + c.ID
	switch {
	case c.IsSession():
		what = "the sign-in token " + c.ID
	case c.endsByCertificate():
		what = "client certificate " + c.ID
	case IsCertificate(c.Token):
		what = "the registration of client certificate " + c.ID
	}
	owner := c.Principal
	if c.Name != "" && !c.IsSession() {
		owner += " (" + c.Name + ")"
	}
	return strings.Join([]string{what, "of", owner, c.life.expiry(now)}, " ")
}

// renewal returns a phrase that says how to get a successor, such as "issue a token (`exonode token issue …`)".
func (c *credential) renewal() string {
	switch {
	case c.endsByCertificate():
		return fmt.Sprintf("renew the certificate of %s", c.Principal)
	case IsCertificate(c.Token):
		return fmt.Sprintf("register a certificate with a new key (%s)", c.registerCommand())
	}
	args := []string{"exonode", "token", "issue", c.Principal}
	if c.Name != "" {
		args = append(args, "--name", c.Name)
	}
	args = append(args, "--ttl", c.life.length(), "--out", "FILE")
	return fmt.Sprintf("issue a new token (`%s`)", wording.Command(args))
}

func (c *credential) registerCommand() string {
	if c.endsByCertificate() {
		return fmt.Sprintf("`exonode token register %s FILE`", c.Principal)
	}
	return fmt.Sprintf("`exonode token register %s FILE --ttl %s`", c.Principal, c.life.length())
}

// longestLived returns the credential that ends last, or nil.
func longestLived(list []*credential) *credential {
	if len(list) == 0 {
		return nil
	}
	return slices.MaxFunc(list, func(a, b *credential) int {
		return cmp.Or(a.life.Until.Compare(b.life.Until), cmp.Compare(a.Sequence, b.Sequence))
	})
}
