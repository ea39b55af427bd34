package policyfile

import (
	"slices"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// waysToDelete are the acts with which a person can delete payloads, or stand in for the second person. Policies
// treat erasures and losses as redactions.
var waysToDelete = []struct{ kind, action string }{
	{catalog.KindChainRelease, "release a legal hold"},
	{chain.RedactKind, "erase payloads or record their loss"},
	{catalog.KindGovernanceAmend, "change retention periods"},
	{catalog.KindGovernanceSupersede, "supersede the policy"},
	{catalog.KindAuthTokenIssue, "issue a token in an approver's name"},
}

// DeletionGaps returns a warning if a policy lets one person delete payloads without a second one. The warning says
// how to change that. It doesn't repeat what Check has warned of.
func DeletionGaps(p *gates.Policy) []Problem {
	var actions, overrides []string
	for _, way := range waysToDelete {
		decision := decisionOn(p, way.kind)
		waitsForOthers := decision == chain.Escalate && !selfApproved(p)
		if waitsForOthers || decision == chain.Deny || alwaysProtects(p, way.kind) {
			continue
		}
		if way.kind == chain.RedactKind && redactsAsInFirstVersion(p) {
			continue
		}
		actions = append(actions, way.action)
		if decision != chain.Escalate {
			overrides = append(overrides, "{kind: "+way.kind+", at_least: escalate}")
		}
	}
	if len(actions) == 0 {
		return nil
	}
	var remedies []string
	if selfApproved(p) {
		remedies = append(remedies, "set separation: dynamic")
	}
	if len(overrides) > 0 {
		remedies = append(remedies, "add to overrides: "+strings.Join(overrides, ", "))
	}
	return []Problem{{Text: "one person alone can " + strings.Join(actions, ", ") + ", and so erase payloads for good. " +
		"To require a second person, " + strings.Join(remedies, ", and ")}}
}

// selfApproved reports whether requesters may approve their own requests.
func selfApproved(p *gates.Policy) bool {
	return p.Separation == gates.NoSeparation || p.Separation == ""
}

// decisionOn returns what a policy's thresholds, overrides and approvals decide about an act.
func decisionOn(p *gates.Policy, kind string) chain.Decision {
	gate, _ := catalog.LookupGate(gates.ActOf(catalog.SystemWorkspace, kind).Gate) // the gates of acts are built in
	return gates.Evaluate(gates.Input{Policy: p, Gate: gate, Workspace: catalog.SystemWorkspace, Kind: kind}).Decision
}

// alwaysProtects reports whether the protect list selects an act without a condition. The list never accepts the
// requester's own approval.
func alwaysProtects(p *gates.Policy, kind string) bool {
	return slices.ContainsFunc(p.Protect, func(x gates.Protection) bool {
		return x.If == "" && x.Matches(catalog.SystemWorkspace, kind)
	})
}
