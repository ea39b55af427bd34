package policyfile

import (
	"slices"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// A policy for production should need a second person for what can't be undone. Parse can't add that, since stored files must
// keep their meaning. So the commands add it to each new policy, and the status offers it for a stored one.

// Unguarded lists acts that one person can do alone in production, although the policy doesn't say so.
type Unguarded []string

// UnguardedIn returns those of a policy.
func UnguardedIn(p *gates.Policy) (kinds Unguarded) {
	if p.Environment != gates.Production {
		return nil
	}
	for _, kind := range []string{chain.RedactKind, catalog.KindChainRelease} {
		overridden := slices.ContainsFunc(p.Overrides, func(o gates.Override) bool { return o.Kind == kind })
		protected := slices.ContainsFunc(p.Protect, func(x gates.Protection) bool { return x.What == kind })
		decision := decisionOn(p, kind)
		stopped := decision == chain.Escalate || decision == chain.Deny || alwaysProtects(p, kind)
		if !overridden && !protected && !stopped {
			kinds = append(kinds, kind)
		}
	}
	return kinds
}

// Guard returns a copy of a policy in which the acts wait for approval.
func (u Unguarded) Guard(p *gates.Policy) *gates.Policy {
	guarded := *p
	guarded.Overrides = slices.Clone(p.Overrides)
	for _, kind := range u {
		guarded.Overrides = append(guarded.Overrides, gates.Override{Kind: kind, AtLeast: chain.Escalate})
	}
	slices.SortFunc(guarded.Overrides, gates.CompareOverrides)
	return &guarded
}

// Actions names the acts, as in "erase payloads or release a legal hold".
func (u Unguarded) Actions() string {
	names := map[string]string{chain.RedactKind: "erase payloads", catalog.KindChainRelease: "release a legal hold"}
	var actions []string
	for _, kind := range u {
		actions = append(actions, names[kind])
	}
	return strings.Join(actions, " or ")
}

// Overrides returns the items of a file that give the acts a verdict of at least level.
func (u Unguarded) Overrides(level string) string {
	var items []string
	for _, kind := range u {
		items = append(items, "{kind: "+kind+", at_least: "+level+"}")
	}
	return strings.Join(items, ", ")
}

// AmendedAlone reports whether one legislator can change a policy, as in a trial. No other item can then bind that person.
func AmendedAlone(p *gates.Policy) bool {
	return decisionOn(p, catalog.KindGovernanceAmend) < chain.Escalate && !alwaysProtects(p, catalog.KindGovernanceAmend)
}
