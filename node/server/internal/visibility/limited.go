package visibility

import (
	"maps"
	"slices"
	"strings"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/policyfile"
)

// This file says what a limited caller sees of the policy, people, kinds and nodes. All workspaces share them.

// Limited reports whether all of the caller's roles have a scope, which doesn't include the policy's entries. A team
// has the scope of the items that it approves.
func (v Visibility) Limited(state gates.State) bool {
	if v.rights == nil {
		return false
	}
	holdsUnscoped := func(role gates.Role) bool { return v.holds(role, None) }
	if slices.ContainsFunc(gates.Roles(), holdsUnscoped) {
		return false
	}
	if v.reads(Act(catalog.KindGovernanceAmend, gates.SourceGovernance)) {
		return false
	}
	teams := state.TeamsOf(v.who)
	if teams == nil {
		return true
	}
	items := state.Policy().Asking()
	if policyfile.SeparatesCustomers(state.Policy()) { // any condition may then choose a customer
		items = slices.DeleteFunc(items, func(p gates.Protection) bool { return p.If != "" })
	}
	return !slices.ContainsFunc(items, func(p gates.Protection) bool { return approvesEverywhere(teams, &p) })
}

// approvesEverywhere reports whether one of the teams approves an item of the protect list that names no workspace.
func approvesEverywhere(teams []string, p *gates.Protection) bool {
	if p.NamesWorkspace() {
		return false
	}
	if len(p.By) == 0 { // any team approves it, but only items for events count
		return gates.ActOf(catalog.SystemWorkspace, p.What).Kind == ""
	}
	return slices.ContainsFunc(teams, func(team string) bool { return slices.Contains(p.By, team) })
}

// Unlimited returns an error if the caller is limited. what names the thing that it has asked for.
func (v Visibility) Unlimited(state gates.State, what string) error {
	if !v.Limited(state) {
		return nil
	}
	return &api.Error{
		Code:    api.Unauthorized,
		Message: "your roles are limited to a part of the cluster, so you may not see " + what,
		Hint:    "ask an operator for a role without a scope; `exonode principal show` lists your roles",
	}
}

// MayReadPolicy returns an error unless the caller may read the policy, and earlier ones. It gets all or nothing, since a
// filtered policy would fail its hash. Approvers of a pending amendment must see what that changes.
func (v Visibility) MayReadPolicy(state gates.State) error {
	err := v.Unlimited(state, "the policy")
	if err == nil || !state.PolicyIsPrivate() {
		return nil
	}
	decidesAmendment := func(r *gates.Request) bool {
		return gates.ActOf(r.Workspace, r.Kind).Gate == catalog.GateGovernanceAmend && v.Decides(r)
	}
	if slices.ContainsFunc(state.Requests(), decidesAmendment) {
		return nil
	}
	return err
}

// MayQuotePolicy reports whether the caller may see the conditions behind a verdict, which can name other workspaces.
// A request's owner and approvers need them.
func (v Visibility) MayQuotePolicy(state gates.State, of Item) bool {
	if of.Owner == v.who || slices.Contains(of.Deciders, v.who) {
		return true
	}
	if of.Request != nil && v.Decides(of.Request) {
		return true
	}
	return v.MayReadPolicy(state) == nil
}

// HidePeople keeps the caller, and the grants within the scopes of its governing roles. It keeps a principal's tokens, keys
// and suspensions only if that principal has no other grant or team.
func (v Visibility) HidePeople(all map[string]*exonodev1.Principal) {
	maps.DeleteFunc(all, func(name string, p *exonodev1.Principal) bool {
		if name == v.who {
			return false
		}
		grants := len(p.Grants)
		p.Grants = slices.DeleteFunc(p.Grants, func(g *exonodev1.RoleGrant) bool { return !v.Oversees(g.GetScope()) })
		if len(p.Grants) < grants || len(p.Teams) > 0 {
			p.Teams = nil
			p.Tokens = nil
			p.Keys = nil
			p.Suspensions = nil
		}
		p.Suspensions = slices.DeleteFunc(p.Suspensions, func(x *exonodev1.Suspension) bool {
			where, _, _ := strings.Cut(x.GetScope(), " ")
			return strings.HasPrefix(where, "workspace=") && !v.Oversees(where)
		})
		return len(p.Grants) == 0
	})
}

// Oversees reports whether the caller has a governing role for a scope, which is given as text.
func (v Visibility) Oversees(scope string) bool {
	s, err := gates.ParseScope(scope)
	return err == nil && slices.ContainsFunc(gates.SystemReaders(), func(role gates.Role) bool { return v.holds(role, s) })
}
