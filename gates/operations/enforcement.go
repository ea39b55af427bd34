package operations

import (
	"fmt"
	"slices"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/text/wording"
)

// Members names the members of a cluster that may perform Guarded operations without a permit.
type Members struct {
	// Silent members don't answer, so their builds are unknown.
	Silent []string
}

// Doubt says why Guarded operations may not wait for approval. It is "" if every member answers.
func (m Members) Doubt() string {
	if m.Silent == nil {
		return ""
	}
	return "not known to be enforced, since there is no answer from " + wording.Names(m.Silent)
}

// Enforcement says how far a cluster keeps the promises of its policy.
type Enforcement struct {
	// Doubt says why Guarded operations may not work as the policy says. It may be set whatever the policy protects.
	Doubt string
	Gaps  []Gap
}

// Assess returns how far some members enforce the policy of a state.
func Assess(s gates.State, m Members) Enforcement {
	e := Enforcement{Doubt: m.Doubt()}
	if s.Policy() == nil {
		return e
	}
	const remedy = "Start every member, or remove those that are lost."
	e.Gaps = Gaps(s.Policy())
	for _, name := range guarded(s.Policy()) {
		if e.Doubt != "" {
			e.Gaps = append(e.Gaps, Gap{Name: name, Problem: fmt.Sprintf("the item for %s is %s", name, e.Doubt), Remedy: remedy})
		}
	}
	e.Gaps = append(e.Gaps, RequesterGaps(s)...)
	return e
}

// RequesterGaps returns the protected operations that no operator can ask for. s must have a policy.
func RequesterGaps(s gates.State) (gaps []Gap) {
	for _, name := range guarded(s.Policy()) {
		if !anyOperatorMayAsk(s, name) {
			gaps = append(gaps, Gap{
				Name:    name,
				Problem: fmt.Sprintf("no operator can ask to %s: the request for %s needs the role submitter", Named(name).Action, name),
				Remedy:  "For each operator, " + GrantAdvice(s.Policy(), "NAME") + ".",
			})
		}
	}
	return gaps
}

func guarded(p *gates.Policy) []string {
	return slices.DeleteFunc(Selected(p), func(name string) bool { return !Guards(p, name) })
}

func anyOperatorMayAsk(s gates.State, name string) bool {
	return slices.ContainsFunc(s.Grants(), func(g gates.Grant) bool {
		return g.Role == gates.Operator && g.Scope == gates.Scope{} && MayAsk(s, g.Principal, name)
	})
}
