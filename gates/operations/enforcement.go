package operations

import (
	"fmt"
	"slices"

	"github.com/exonode/exonode/gates"
)

// GapsInForce returns the promises of a state's policy that the cluster doesn't keep.
func GapsInForce(s gates.State) []Gap {
	if s.Policy() == nil {
		return nil
	}
	return append(Gaps(s.Policy()), RequesterGaps(s)...)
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
