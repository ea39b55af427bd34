package policyfile

import (
	"fmt"
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/operations"
)

// This file finds out whether a policy's teams may belong to different customers. No verdict depends on it.

// SeparatesCustomers reports whether a policy asks for approvals in a way that tells customers apart.
func SeparatesCustomers(p *gates.Policy) bool { return len(customerItems(p)) > 0 }

// customerItems returns the items that ask for approval of what may be one customer's events.
func customerItems(p *gates.Policy) (items []gates.Protection) {
	asking := slices.DeleteFunc(p.Asking(), IsAboutCluster)
	for _, x := range asking {
		isShared := slices.ContainsFunc(asking, func(other gates.Protection) bool { return splitByCondition(x, other) })
		if isShared || x.NamesWorkspace() {
			items = append(items, x)
		}
	}
	return items
}

// splitByCondition reports whether different teams approve the same kinds under different conditions.
func splitByCondition(a, b gates.Protection) bool {
	differentTeams := len(a.By) > 0 && len(b.By) > 0 && !slices.Equal(a.By, b.By)
	return differentTeams && a.What == b.What && a.If != b.If
}

// IsAboutCluster reports whether an item protects an act or an operation of the cluster itself.
func IsAboutCluster(x gates.Protection) bool {
	workspace, kind := x.Selects()
	if workspace != "" {
		return workspace == catalog.SystemWorkspace || workspace == operations.Workspace
	}
	return gates.ActOf(catalog.SystemWorkspace, kind).Kind != "" || operations.Named(kind).Name != ""
}

// CheckCustomers returns an error if a new cluster's policy has teams for customers, and lets them approve each other's requests.
func CheckCustomers(p *gates.Policy) error {
	items := customerItems(p)
	own := slices.IndexFunc(items, func(x gates.Protection) bool { return len(x.By) > 0 })
	if own < 0 || len(p.Teams) < 2 {
		return nil
	}
	for _, x := range p.Asking() {
		workspace, _ := x.Selects()
		reachesOthers := workspace == "" || IsAboutCluster(x)
		if reachesOthers && len(x.By) == 0 {
			return fmt.Errorf("%s has no `by`, so every team could see and approve its requests, whichever customer they concern; "+
				"but the item %s keeps customers apart", protectPath(&x), Named(&items[own]))
		}
	}
	return nil
}
