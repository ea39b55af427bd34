package founders

import (
	"slices"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/operations"
)

// memberRoles are the roles of a team's member. It needs neither of them to see and decide a request.
var memberRoles = []gates.Role{gates.Submitter, gates.Reader}

// withMemberRoles gives a member its roles. If the policy tells workspaces apart, the member may be one customer's
// approver. Its roles then cover only the events that it approves.
func withMemberRoles(policy *gates.Policy, member Founder) Founder {
	everywhere := !slices.ContainsFunc(policy.Protect, separatesWorkspaces)
	scopes := approvedScopes(policy, member)
	if everywhere || slices.Contains(scopes, gates.Scope{}) {
		member.Roles = slices.Concat(memberRoles, member.Roles)
	} else {
		member.Scopes = scopes
	}
	return member
}

// separatesWorkspaces reports whether an item is for only some workspaces of events.
func separatesWorkspaces(item gates.Protection) bool {
	return item.NamesWorkspace() && !isAboutCluster(item)
}

// isAboutCluster reports whether an item protects an act or an operation of the cluster itself.
func isAboutCluster(item gates.Protection) bool {
	workspace, kind := item.Selects()
	if workspace != "" {
		return workspace == catalog.SystemWorkspace || workspace == operations.Workspace
	}
	return gates.ActOf(catalog.SystemWorkspace, kind).Kind != "" || operations.Named(kind).Name != ""
}

// approvedScopes returns the scopes of the events that a member approves. None of them covers another.
func approvedScopes(policy *gates.Policy, member Founder) (scopes []gates.Scope) {
	for _, item := range policy.Asking() {
		scope, ok := scopeOf(item)
		covered := slices.ContainsFunc(scopes, func(s gates.Scope) bool { return s.Covers(scope) })
		if ok && !covered && member.Approves(item) {
			scopes = slices.DeleteFunc(scopes, scope.Covers)
			scopes = append(scopes, scope)
		}
	}
	return scopes
}

// scopeOf returns the scope that an item gives to the teams that approve it. An item opens all workspaces only to a
// team that it names, and only if its condition doesn't choose among them.
func scopeOf(item gates.Protection) (_ gates.Scope, ok bool) {
	workspace, kinds := item.Selects()
	opensAll := len(item.By) > 0 && !item.NamesWorkspace()
	if isAboutCluster(item) || workspace == "" && !opensAll {
		return gates.Scope{}, false
	}
	kind := strings.TrimSuffix(kinds, "*")
	return gates.Scope{Workspace: workspace, Kind: strings.TrimSuffix(kind, ".")}, true
}
