package gates

import (
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
)

// Under returns s as if a policy, which must have passed Check, were in force. It is
// for trying one: no entry put it there, and nothing else of s changes.
func (s State) Under(p *Policy) State {
	s.enact(p, s.hash(p.Encode()))
	return s
}

// Supposing returns s under the policy of another state, which Under made, and with
// what that state's rules remember.
func (s State) Supposing(trial State) State {
	s.policy, s.policyHash, s.signs, s.enforced, s.tally = trial.policy, trial.policyHash, trial.signs, trial.enforced, trial.tally
	return s
}

// Why an event is refused before its gate, beside the reasons of verdicts.
const (
	ReasonUnsigned    = "unsigned"
	ReasonKindUnknown = "kind-unknown"
	ReasonNoGate      = "no-gate"
)

// Refuses returns why policy has an event refused that a client submits, "" where it does not.
// Whoever admits events asks Admit and MustSign, and answers for each.
func (book rulebook) Refuses(e Event) string {
	about := e.About()
	_, known := book.Kind(about.Kind)
	switch {
	case about.Workspace == catalog.SystemWorkspace:
		return ""
	case !known && book.policy.UnknownKinds != AcceptUnknown:
		return ReasonKindUnknown
	case book.CheckGate(about.Workspace, about.Kind) != nil:
		return ReasonNoGate
	case e.SignedBy == "" && book.MustSign(e):
		return ReasonUnsigned
	}
	return ""
}

// Awake returns s with the rules of its policy awake that run in the shadow. Those of before,
// which Awake returned, serve again while the policy is the same.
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

// Shadowed returns what a gate's decision would have been, had a rule been awake that ran in the
// shadow, as a verdict has it.
func (p *Policy) Shadowed(gate string, was chain.Decision, o chain.RuleOutcome) chain.Decision {
	i := slices.IndexFunc(p.Rules, func(r Rule) bool { return r.ID == o.ID && r.Shadow })
	if i < 0 || o.Severity != ShadowSeverity {
		return was
	}
	awake := p.Rules[i]
	awake.Shadow = false
	return max(was, outcomeOf(&awake, gate, o.Failed).decision)
}
