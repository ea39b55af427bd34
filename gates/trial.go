package gates

import (
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
)

// Under returns s with another policy in force, for a trial. The policy must have passed Check. It has
// the meaning that an amendment would give it under the newest rules, except for CountingPerWorkspace.
func (s State) Under(p *Policy) State {
	s.enact(p, s.hash(p.Encode()))
	s.results = !s.guards.empty()
	return s
}

// Like is Under with the policy of another state, which keeps the meaning that it has there.
func (s State) Like(other State) State {
	s = s.Under(other.policy)
	s.results = other.results
	s.countsPerWorkspace = other.countsPerWorkspace
	return s
}

// Supposing returns s with the policy and meter of a state that Under returned.
func (s State) Supposing(trial State) State {
	s.policy = trial.policy
	s.policyHash = trial.policyHash
	s.signs = trial.signs
	s.enforced = trial.enforced
	s.meter = trial.meter
	s.guards = trial.guards
	s.results = trial.results
	s.countsPerWorkspace = trial.countsPerWorkspace
	return s
}

// Reasons for refusing an event before its gate.
const (
	ReasonUnsigned    = "unsigned"
	ReasonKindUnknown = "kind-unknown"
	ReasonNoGate      = "no-gate"
)

// Refuses returns why the policy would refuse a client's event before its gate, or "". It is for
// trials. A leader calls Admit and MustSign instead.
func (book rulebook) Refuses(e Event) string {
	about := e.About()
	_, known := book.Kind(about.Kind)
	switch {
	case about.Workspace == catalog.SystemWorkspace, IsCall(about.Workspace, about.Kind):
		return ""
	case !known && (book.policy.UnknownKinds != AcceptUnknown || book.catalog.Retired(about.Kind)):
		return ReasonKindUnknown
	case book.CheckGate(about.Workspace, about.Kind) != nil:
		return ReasonNoGate
	case e.SignedBy == "" && book.MustSign(e):
		return ReasonUnsigned
	}
	return ""
}

// Awake returns s with its shadow rules enforced. before is the previous result, whose compiled
// rules are reused while the policy is the same.
func (s State) Awake(before State) State {
	switch {
	case s.enforced == nil:
		return s
	case before.enforced != nil && before.policyHash == s.policyHash:
		s.enforced = before.enforced
		return s
	}
	awake := slices.Clone(s.enforced.rules)
	for i := range awake {
		awake[i].Shadow = false
	}
	s.enforced = &enforced{rules: awake}
	return s
}

// Shadowed returns the decision that a gate would have made if a shadow rule in its verdict had
// been enforced.
func (p *Policy) Shadowed(gate string, was chain.Decision, o chain.RuleOutcome) chain.Decision {
	i := slices.IndexFunc(p.Rules, func(r Rule) bool { return r.ID == o.ID && r.Shadow })
	if i < 0 || o.Severity != ShadowSeverity {
		return was
	}
	awake := p.Rules[i]
	awake.Shadow = false
	return max(was, outcomeOf(&awake, gate, o.Failed).decision)
}
