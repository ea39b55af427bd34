package founders

import (
	"slices"
	"strings"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/policyfile"
)

// memberRoles are the roles of a team's member. It needs neither of them to see and decide a request.
var memberRoles = []gates.Role{gates.Submitter, gates.Reader}

// withMemberRoles gives a member its roles. If the policy tells customers apart, the member may be one customer's
// approver. Its roles then cover only the events that it approves.
func withMemberRoles(policy *gates.Policy, member Founder) Founder {
	everywhere := !policyfile.SeparatesCustomers(policy)
	scopes := approvedScopes(policy, member)
	if everywhere || slices.Contains(scopes, gates.Scope{}) {
		member.Roles = slices.Concat(memberRoles, member.Roles)
	} else {
		member.Scopes = scopes
	}
	return member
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
// team that it names, and only if it has no condition. Any condition may choose a customer.
func scopeOf(item gates.Protection) (_ gates.Scope, ok bool) {
	workspace, kinds := item.Selects()
	opensAll := len(item.By) > 0 && item.If == ""
	if policyfile.IsAboutCluster(item) || workspace == "" && !opensAll {
		return gates.Scope{}, false
	}
	kind := strings.TrimSuffix(kinds, "*")
	return gates.Scope{Workspace: workspace, Kind: strings.TrimSuffix(kind, ".")}, true
}
