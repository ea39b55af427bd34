package policyfile

import (
	"fmt"
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/operations"
)

// Futile returns an *Error if next adds a protect item for a change that only the cluster's leader makes, such as a
// node's admission. Such an item holds nothing back. now is the policy in force, or nil for a new cluster.
//
// Parse accepts these items, since chains may already have them.
func Futile(now, next *gates.Policy) error {
	var problems []Problem
	for _, x := range next.Protect {
		workspace, kind := x.Selects()
		act := gates.ActOf(catalog.SystemWorkspace, kind)
		ofClients := workspace != "" && workspace != catalog.SystemWorkspace
		ofLeader := act.Gate != "" && act.By == gates.Leader && kind != operations.Promotion
		inForce := now != nil && slices.ContainsFunc(now.Protect, func(old gates.Protection) bool { return gates.CompareProtections(old, x) == 0 })
		if ofClients || !ofLeader || inForce {
			continue
		}
		problems = append(problems, Problem{Path: protectPath(&x), Text: fmt.Sprintf(
			"has no effect: nodes would still join and vote without approval. To approve each new node, replace the item with `overrides: [{kind: %s, at_least: escalate}]`",
			catalog.KindClusterPeerAdd)})
	}
	if problems == nil {
		return nil
	}
	return &Error{problems}
}
