package auditreport

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// review follows each principal's access from entry 0 to the end of the period.
type review struct {
	state gates.State           // after the newest entry of workspace system
	held  map[string][]*holding // by principal, oldest first
	// nextExpiry is no later than the time at which the next token expires.
	nextExpiry int64
	// changes are those that the current entry made.
	changes []accessChange
	removed map[string]*Removal
	approvers
}

func newReview() *review {
	return &review{
		held: make(map[string][]*holding), removed: make(map[string]*Removal), nextExpiry: math.MaxInt64,
		approvers: approvers{powers: make(map[string][]*tenure), had: make(map[matter]map[string]string)},
	}
}

// holding is a right that a principal has.
type holding struct {
	right
	since          moment
	by, approvedBy string
}

// moment is when a right begins or ends. The zero moment is after the period.
type moment struct {
	time int64
	// entry is "" if a token expired, which no entry records.
	entry string
	// listed is set for a moment in the period.
	listed bool
}

// accessChange is what an entry did to a right.
type accessChange struct {
	right
	what string
}

// The changes to a right, as access.csv and rights.csv name them.
const (
	wasGranted   = "granted"
	signedIn     = "signed in"
	wasChanged   = "changed"
	wasRemoved   = "removed"
	hasExpired   = "expired"
	wasSuspended = "suspended"
	wasRestored  = "restored"
)

const firstEntry = "the log's first entry"

// String returns the change as a sentence.
func (x *accessChange) String() string {
	thing := x.access()
	until := ""
	if team := gates.Role(x.name).Team(); x.class == role && team != "" {
		thing = "membership of team " + team
	} else if x.class == role {
		thing = "role " + x.name
	} else if x.class == signIn {
		thing = "the right to sign in"
	}
	if x.scope != "" {
		thing += " for " + x.scope
	}
	if x.expires != 0 {
		until = " until " + stamp(x.expires)
	}
	switch x.what {
	case wasGranted:
		return x.principal + " got " + thing + until
	case signedIn:
		return x.principal + " signed in" + until
	case wasChanged:
		return x.principal + " has " + thing + cmp.Or(until, " without an end")
	case wasSuspended:
		return x.principal + " was suspended from " + cmp.Or(x.scope, "everything") + until
	case wasRestored:
		return "the suspension of " + x.principal + " from " + cmp.Or(x.scope, "everything") + " ended"
	case hasExpired:
		return x.principal + " lost " + thing + ", which expired"
	}
	return x.principal + " lost " + thing
}

// reviewEntry notes how access changed up to an entry, and through it.
func (c *collector) reviewEntry(e *chain.Entry, d *decision) {
	r := c.review
	h := &e.Header
	r.changes = nil
	c.expireTokens(h.Time, h.Sequence)
	if h.Workspace != catalog.SystemWorkspace {
		return
	}
	after := c.state.View().Gates()
	now := moment{h.Time, number(h.Sequence), c.has(h.Sequence)}
	diff := differ(r.state, after)
	amended := ""
	if r.state.PolicyHash() != after.PolicyHash() {
		amended = "the policy changed"
	} else if h.Kind == catalog.KindCatalogRegister || h.Kind == catalog.KindCatalogRetire {
		amended = "a kind's gate changed"
	}
	r.state = after
	for _, x := range diff.lost {
		_, replaced := slices.BinarySearchFunc(diff.gained, x, compareRights)
		change := accessChange{x, wasRemoved}
		by := c.requester(h)
		switch expired := x.expires != 0 && x.expires <= h.Time; {
		case replaced:
			change.what = wasChanged
		case x.class == suspension && expired:
			change.what = wasRestored
			by = ""
		case x.class == suspension:
			change.what = wasRestored
		case expired:
			change.what = hasExpired
			by = ""
		}
		if c.release(&change, now, by) && !replaced {
			r.changes = append(r.changes, change)
		}
	}
	for _, x := range diff.gained {
		change := accessChange{x, wasGranted}
		switch _, replaces := slices.BinarySearchFunc(diff.lost, x, compareRights); {
		case x.class == suspension:
			change.what = wasSuspended
			if now.listed {
				r.noteRemoval(&change, now)
			}
		case replaces:
			change.what = wasChanged
		case x.class == token && h.Kind == catalog.KindGovernanceSignIn:
			change.what = signedIn
		}
		r.held[x.principal] = append(r.held[x.principal], &holding{x, now, c.grantor(h, &x), d.approvers})
		r.changes = append(r.changes, change)
		if x.class == token {
			c.names.tokens[x.name] = x.access() + " of " + x.principal
			r.nextExpiry = min(r.nextExpiry, cmp.Or(x.expires, math.MaxInt64))
		}
	}
	c.reviewApprovers(r.changes, amended, now)
}

// grantor says where a new right comes from.
func (c *collector) grantor(h *chain.Header, x *right) string {
	switch {
	case x.issuer != "":
		return "sign-in at " + x.issuer
	case h.Sequence == 0:
		return firstEntry
	case h.Kind == catalog.KindGovernanceGenesis:
		return "the first policy"
	case h.Kind == catalog.KindChainRecover:
		return "a recovery"
	case x.inPolicy:
		return h.Principal + ", in the policy"
	}
	return c.requester(h)
}

// release ends a right. It returns false if the right has ended before, as an expired token has.
func (c *collector) release(x *accessChange, now moment, by string) bool {
	r := c.review
	held := r.held[x.principal]
	i := slices.IndexFunc(held, func(h *holding) bool { return h.name == x.name && compareRights(h.right, x.right) == 0 })
	if i < 0 {
		return false
	}
	if now.listed {
		c.lists.right(held[i], now, x.what, by)
		r.noteRemoval(x, now)
	}
	r.held[x.principal] = slices.Delete(held, i, i+1)
	if len(held) == 1 {
		delete(r.held, x.principal)
	}
	return true
}

// expireTokens ends the tokens that have expired by a time, which is before the entry next. Unlike roles
// and suspensions, they end by the clock alone.
func (c *collector) expireTokens(now int64, next uint64) {
	r := c.review
	if now < r.nextExpiry {
		return
	}
	var due []gates.Token
	from := r.nextExpiry
	r.nextExpiry = math.MaxInt64
	for _, t := range r.state.Tokens() {
		if t.Expires > now {
			r.nextExpiry = min(r.nextExpiry, t.Expires)
		} else if t.Expires != 0 && t.Expires >= from {
			due = append(due, t)
		}
	}
	slices.SortStableFunc(due, func(a, b gates.Token) int { return cmp.Compare(a.Expires, b.Expires) })
	for _, t := range due {
		x, _ := tokenRight(t)
		change := accessChange{x, hasExpired}
		at := moment{time: t.Expires, listed: next >= c.first && t.Expires >= c.from}
		if c.release(&change, at, "") {
			c.reviewApprovers([]accessChange{change}, "", at)
		}
	}
}

// listAccessChanges adds a row to access.csv for each right that the current entry changed.
func (c *collector) listAccessChanges(h *chain.Header, d *decision, f *facts) {
	reason := prefixed("reason: ", shorten(f.Reason, maxText))
	for _, x := range c.review.changes {
		text := x.String()
		switch {
		case x.what == signedIn:
			text = join(", ", text, fmt.Sprintf("as subject %s of %s", f.Subject, f.Issuer), prefixed("for the teams ", strings.Join(f.Teams, ", ")))
		case x.what == wasSuspended:
			text = join(", ", text, prefixed("by rule ", f.Rule))
		}
		c.lists.add(listAccess, append(c.entryRow(h, d, join("; ", text, reason)), x.principal, x.what, x.access(), x.scope, stamp(x.expires))...)
	}
}

// changed returns the first changes of the current entry as text.
func (r *review) changed() string {
	const most = 3
	text := ""
	for i := range r.changes[:min(len(r.changes), most)] {
		text = join("; ", text, r.changes[i].String())
	}
	if more := len(r.changes) - most; more > 0 {
		text += fmt.Sprintf("; and %d more in access.csv", more)
	}
	return text
}

// prefixed returns a text after a prefix, or "" if the text is empty.
func prefixed(prefix, text string) string {
	if text == "" {
		return ""
	}
	return prefix + text
}

// reviewEnds lists the rights that last beyond the period.
func (c *collector) reviewEnds() {
	r := c.review
	if c.over() {
		c.expireTokens(c.to-1, c.end)
	}
	for _, principal := range sorted(r.held) {
		held := slices.SortedFunc(slices.Values(r.held[principal]), func(a, b *holding) int { return compareRights(a.right, b.right) })
		var suspended, roles []string
		for _, h := range held {
			if h.class == suspension {
				suspended = append(suspended, join(" until ", "from "+cmp.Or(h.scope, "everything"), stamp(h.expires)))
			}
		}
		for _, h := range held {
			c.lists.right(h, moment{}, "", "")
			if h.class == role && !h.offered {
				c.lists.add(listRoles, principal, h.name, h.scope, h.by, h.since.entry, stamp(h.since.time), h.approvedBy, stamp(h.expires), strings.Join(suspended, "; "))
				roles = append(roles, h.name)
			}
		}
		if x := r.removed[principal]; x != nil {
			x.Roles = slices.Compact(roles)
			x.Suspended = len(suspended) > 0
		}
	}
	c.approversEnd()
	c.access = r.summary()
	c.review = nil
}

func (l *lists) right(h *holding, until moment, ended, by string) {
	l.add(listRights, h.principal, h.access(), h.scope, stamp(h.since.time), stamp(until.time), stamp(h.expires), h.by, h.approvedBy, ended, by, h.since.entry, until.entry)
}

// Access is the summary of the access review. The lists have all of it, with times.
type Access struct {
	Approvals []Approval `json:"approvals"`
	// Removals are the first of Removed principals who lost access in the period.
	Removed  uint64    `json:"removed"`
	Removals []Removal `json:"removals"`
}

// Removal is the access that a principal lost in the period.
type Removal struct {
	Principal string `json:"principal"`
	// Lost has texts such as "approver removed", each once. Last is the time of the last loss.
	Lost []string `json:"lost"`
	Last string   `json:"last"`
	// Roles and Suspended are as of the end of the period.
	Roles     []string `json:"roles,omitempty"`
	Suspended bool     `json:"suspended,omitempty"`
}

// maxRemovals is how many principals the summary shows.
const maxRemovals = 100

// noteRemoval adds a change to the summary if it takes access away. Expired tokens are routine.
func (r *review) noteRemoval(x *accessChange, now moment) {
	lost := string(x.class) + " " + x.what
	switch {
	case x.what == wasSuspended:
		lost = x.what
	case x.what != wasRemoved && x.what != hasExpired, x.class == token && x.what == hasExpired:
		return
	case x.class == role:
		lost = x.name + " " + x.what
	}
	if r.removed[x.principal] == nil {
		r.removed[x.principal] = &Removal{Principal: x.principal}
	}
	all := r.removed[x.principal]
	all.Last = stamp(now.time)
	if !slices.Contains(all.Lost, lost) {
		all.Lost = append(all.Lost, lost)
	}
}

func (r *review) summary() *Access {
	a := &Access{Approvals: r.approvals(), Removed: uint64(len(r.removed)), Removals: []Removal{}}
	for _, principal := range sorted(r.removed)[:min(len(r.removed), maxRemovals)] {
		a.Removals = append(a.Removals, *r.removed[principal])
	}
	return a
}
