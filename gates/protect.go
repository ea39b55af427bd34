package gates

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates/facts"
)

// Protection is an item of a policy's protect list. The events that it matches need approvals by
// people other than the requester, or are denied. If several items match, each must be met.
type Protection struct {
	// What selects events: a kind, a family such as "payment.*", or "*". A workspace and a slash
	// may come first. A kind that it names in full needs no registration.
	What string
	// If is a condition of package facts, or "". The item applies unless it is known to be false.
	If string
	// Approvals is how many people must approve: 1 to MaxApprovals, or 0 with Deny.
	Approvals int
	// By are the teams that may approve, sorted. If there are none, every approver and every member
	// of a team may.
	By []string
	// TTL is how long a request waits, or 0 for as long as other requests.
	TTL time.Duration
	// Deny makes the item deny its events, and is the message for their submitters. Approvals, By and TTL are
	// empty then.
	Deny string
	// Description tells people which events the item is about, in place of If. It may be "", and decides nothing.
	Description string
}

// MaxDescription limits the description of an item, in bytes.
const MaxDescription = 512

// MaxDeny limits the message of an item that denies, in bytes.
const MaxDeny = 512

// DeclaredKind is a kind that a policy describes. It needs no registration.
type DeclaredKind struct {
	// Name may be a pattern, such as "order.*".
	Name string
	// Risk may be "".
	Risk Risk
	// Facts are the payload's fields that verdicts hold, sorted. Under a policy that came into force
	// before CallRules, verdicts also hold those that conditions read.
	Facts []string
}

// Risk is a kind's minimum score for the dimension risk, as a word.
type Risk string

// Risks returns all risks, the lowest first.
func Risks() []Risk { return []Risk{"low", "medium", "high"} }

// Score returns the risk in ten-thousandths. The built-in policy for production requires approval of
// a high risk.
func (r Risk) Score() uint16 { return [...]uint16{0, 2000, 5000, 7000}[slices.Index(Risks(), r)+1] }

// Limits on the protect list, and on the kinds of a policy.
const (
	MaxProtections = 256
	MaxKinds       = 1024
)

// Selects returns the two parts of What. workspace is "" for all of them.
func (x *Protection) Selects() (workspace, kinds string) {
	if workspace, kinds, ok := strings.Cut(x.What, "/"); ok {
		return workspace, kinds
	}
	return "", x.What
}

// NamesWorkspace reports whether the item may be limited to some workspaces, by What or by its condition.
func (x *Protection) NamesWorkspace() bool {
	if strings.Contains(x.What, "/") {
		return true
	}
	c, err := facts.Parse(x.If)
	return err == nil && c.ReadsWorkspace()
}

// Matches reports whether What selects a kind in a workspace. In workspace system, it selects only
// gated acts of callers, and only by their full name. An item that denies selects nothing there, so it
// can't lock anyone out.
func (x *Protection) Matches(workspace, kind string) bool {
	in, kinds := x.Selects()
	if in != "" && in != workspace {
		return false
	}
	if workspace == catalog.SystemWorkspace {
		return kinds == kind && protectable(kind) && x.Deny == ""
	}
	prefix, family := strings.CutSuffix(kinds, "*")
	return kinds == kind || family && strings.HasPrefix(kind, prefix)
}

// protectable reports whether a protect list can name an act. Amendments and vetoes are left to the
// policy's approvals, which are checked for lock-outs.
func protectable(kind string) bool {
	a := ActOf(catalog.SystemWorkspace, kind)
	gated := a.Gate != "" && a.Gate != catalog.GateChainEmergency
	return a.By&Caller != 0 && gated && a.vital == nil && a.JudgedAs == ""
}

// CheckWhat returns an error if a text can't be the What of a Protection.
func CheckWhat(what string) error {
	workspace, kinds := (&Protection{What: what}).Selects()
	switch {
	case strings.HasPrefix(what, "*/"):
		return fmt.Errorf("for all workspaces, write %.140q", kinds)
	case strings.Contains(what, "/") && !ValidWorkspace(workspace):
		return fmt.Errorf("bad workspace name %.80q", workspace)
	case kinds != "*" && !catalog.ValidName(kinds) && !catalog.ValidPattern(kinds):
		return fmt.Errorf(`%.140q selects nothing: want a kind in lower case (app.deploy), a family ("payment.*") or a workspace ("prod/*")`, what)
	}
	return nil
}

// Check returns an error if x can't be part of a policy with the given teams.
func (x *Protection) Check(teams []Team) error {
	if x.If != "" {
		if _, err := facts.Parse(x.If); err != nil {
			return fmt.Errorf("if: %w", err)
		}
	}
	switch {
	case x.Deny == "" && (x.Approvals < 1 || x.Approvals > MaxApprovals):
		return fmt.Errorf("approvals is %d, want 1 to %d", x.Approvals, MaxApprovals)
	case x.Deny != "" && (x.Approvals != 0 || x.By != nil || x.TTL != 0):
		return errors.New("an item with deny asks no one: remove approvals, by and ttl, or remove deny")
	case len(x.Deny) > MaxDeny || !chain.Printable(x.Deny):
		return fmt.Errorf("deny: want one line of at most %d bytes", MaxDeny)
	case len(x.Description) > MaxDescription || !chain.Printable(x.Description):
		return fmt.Errorf("description: want one line of at most %d bytes", MaxDescription)
	}
	if x.TTL < 0 || x.TTL > MaxWait || x.TTL%time.Second != 0 {
		return fmt.Errorf("ttl is %v, want whole seconds up to %v", x.TTL, MaxWait)
	}
	return cmp.Or(CheckWhat(x.What), checkSorted("by", x.By, MaxTeams, strings.Compare, func(name *string) error { return CheckTeam(teams, *name) }))
}

// CompareProtections orders items by (What, If, By).
func CompareProtections(a, b Protection) int {
	return cmp.Or(strings.Compare(a.What, b.What), strings.Compare(a.If, b.If), slices.Compare(a.By, b.By))
}

// Check returns an error if k can't be part of a policy.
func (k *DeclaredKind) Check() error {
	switch {
	case !catalog.ValidName(k.Name) && !catalog.ValidPattern(k.Name):
		return fmt.Errorf("bad kind name %.140q", k.Name)
	case catalog.Reserved(k.Name):
		return errors.New("kinds under chain.* and governance.* belong to the cluster")
	case k.Risk != "" && !slices.Contains(Risks(), k.Risk):
		return fmt.Errorf("risk is %.20q, want one of %v", k.Risk, Risks())
	}
	return checkSorted("facts", k.Facts, facts.Max, strings.Compare, func(name *string) error { return CheckFact(*name) })
}

// CheckFact returns an error if a name can't be that of a fact.
func CheckFact(name string) error {
	if !facts.ValidName(name) {
		return fmt.Errorf("bad name %.80q: want the name of a payload's field, such as amount or payee.country", name)
	}
	return nil
}

// checkProtection checks the form of the protect list, the teams and the kinds.
func (p *Policy) checkProtection() error {
	return cmp.Or(
		checkSorted("teams", p.Teams, MaxTeams, func(a, b Team) int { return strings.Compare(a.Name, b.Name) }, (*Team).Check),
		checkSorted("protect", p.Protect, MaxProtections, CompareProtections, func(x *Protection) error { return x.Check(p.Teams) }),
		checkSorted("kinds", p.Kinds, MaxKinds, func(a, b DeclaredKind) int { return strings.Compare(a.Name, b.Name) }, (*DeclaredKind).Check),
	)
}

// Asking returns the items of the protect list that require approval.
func (p *Policy) Asking() []Protection {
	return slices.DeleteFunc(slices.Clone(p.Protect), func(x Protection) bool { return x.Deny != "" })
}

// NeedsRules returns the earliest rules version under which the policy can come into force.
func (p *Policy) NeedsRules() uint64 {
	if p.ErasableNames {
		return NamesRules
	}
	if p.hasDescriptions() {
		return DescriptionRules
	}
	if len(p.Retain) > 0 {
		return ExpiryRules
	}
	for i := range p.Protect {
		if c, err := facts.Parse(p.Protect[i].If); p.Protect[i].Deny != "" || err == nil && c.Extended() {
			return CallRules
		}
	}
	return FirstRules
}

func (p *Policy) hasDescriptions() bool {
	return slices.ContainsFunc(p.Protect, func(x Protection) bool { return x.Description != "" })
}

// checkPatterns returns an error if a condition has a pattern that this version can't use. The fold can't check that.
func (p *Policy) checkPatterns() error {
	for i := range p.Protect {
		if c, err := facts.Parse(p.Protect[i].If); err == nil && c.CheckPatterns() != nil {
			return fmt.Errorf("protect[%d]: if: %w", i, c.CheckPatterns())
		}
	}
	return nil
}

// checkSorted checks the size and order of a list, and each of its items.
func checkSorted[T any](name string, list []T, limit int, compare func(a, b T) int, check func(*T) error) error {
	if len(list) > limit {
		return fmt.Errorf("%s has %d items, at most %d", name, len(list), limit)
	}
	for i := range list {
		if err := check(&list[i]); err != nil {
			return fmt.Errorf("%s[%d]: %w", name, i, err)
		}
		if i > 0 && compare(list[i-1], list[i]) >= 0 {
			return fmt.Errorf("%s is not sorted, or has an item twice", name)
		}
	}
	return nil
}

// Kind returns what the policy says about a kind under Kinds. The most specific item applies. If it
// leaves out its risk or its facts, it has those of a wider pattern.
func (p *Policy) Kind(name string) (kind DeclaredKind, found bool) {
	if len(p.Kinds) == 0 {
		return kind, false
	}
	for name := range catalog.Covering(name) {
		k, ok := find(p.Kinds, name, func(k DeclaredKind, name string) int { return strings.Compare(k.Name, name) })
		if ok && !found {
			kind = k
			found = true
		} else if ok {
			kind.Risk = cmp.Or(kind.Risk, k.Risk)
			if len(kind.Facts) == 0 {
				kind.Facts = k.Facts
			}
		}
	}
	return kind, found
}

// Declared returns the kinds and patterns under Kinds, and the kinds that Protect names in full, sorted.
func (p *Policy) Declared() []string {
	var names []string
	for _, k := range p.Kinds {
		names = append(names, k.Name)
	}
	for i := range p.Protect {
		if _, kind := p.Protect[i].Selects(); catalog.ValidName(kind) && !catalog.Reserved(kind) {
			names = append(names, kind)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// covers reports whether the policy has an item or a description for clients' events of a kind. They
// then pass a gate, even if the kind has none.
func (p *Policy) covers(workspace, kind string) bool {
	if _, described := p.Kind(kind); described {
		return true
	}
	for i := range p.Protect {
		if kind != "" && p.Protect[i].Matches(workspace, kind) {
			return true
		}
	}
	return false
}
