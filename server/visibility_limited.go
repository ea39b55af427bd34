package server

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/seek"
)

// This file says what a limited caller sees of the policy, people, kinds and nodes. All workspaces share them.

// limited reports whether all of the caller's roles have a scope, which doesn't include the policy's entries. A team
// has the scope of the items that it approves.
func (v visibility) limited(state gates.State) bool {
	if v.rights == nil {
		return false
	}
	holdsUnscoped := func(role gates.Role) bool { return v.holds(role, none) }
	if slices.ContainsFunc(gates.Roles(), holdsUnscoped) {
		return false
	}
	if v.reads(act(catalog.KindGovernanceAmend, gates.SourceGovernance)) {
		return false
	}
	teams := state.TeamsOf(v.who)
	if teams == nil {
		return true
	}
	return !slices.ContainsFunc(state.Policy().Protect, func(p gates.Protection) bool { return approvesEverywhere(teams, &p) })
}

// approvesEverywhere reports whether one of the teams approves an item of the protect list that names no workspace.
func approvesEverywhere(teams []string, p *gates.Protection) bool {
	if p.Deny != "" || strings.Contains(p.What, "/") {
		return false
	}
	if len(p.By) == 0 { // any team approves it, but only items for events count
		return gates.ActOf(catalog.SystemWorkspace, p.What).Kind == ""
	}
	return slices.ContainsFunc(teams, func(team string) bool { return slices.Contains(p.By, team) })
}

// unlimited returns an error if the caller is limited. what names the thing that it has asked for.
func (v visibility) unlimited(state gates.State, what string) error {
	if !v.limited(state) {
		return nil
	}
	return &api.Error{
		Code:    api.Unauthorized,
		Message: "your roles are limited to a part of the cluster, so you may not see " + what,
		Hint:    "ask an operator for a role without a scope; `exonode principal show` lists your roles",
	}
}

// mayReadPolicy returns an error unless the caller may read the policy, and earlier ones. It gets all or nothing, since a
// filtered policy would fail its hash. Approvers of a pending amendment must see what that changes.
func (v visibility) mayReadPolicy(state gates.State) error {
	err := v.unlimited(state, "the policy")
	if err == nil || !state.PolicyIsPrivate() {
		return nil
	}
	decidesAmendment := func(r *gates.Request) bool {
		return gates.ActOf(r.Workspace, r.Kind).Gate == catalog.GateGovernanceAmend && v.decides(r)
	}
	if slices.ContainsFunc(state.Requests(), decidesAmendment) {
		return nil
	}
	return err
}

// mayQuotePolicy reports whether the caller may see the conditions behind a verdict, which can name other workspaces.
// A request's owner and approvers need them.
func (v visibility) mayQuotePolicy(state gates.State, of item) bool {
	if of.owner == v.who || slices.Contains(of.deciders, v.who) {
		return true
	}
	if of.request != nil && v.decides(of.request) {
		return true
	}
	return v.mayReadPolicy(state) == nil
}

// hidePeople keeps the caller, and the grants within the scopes of its governing roles. It keeps a principal's tokens, keys
// and suspensions only if that principal has no other grant or team.
func (v visibility) hidePeople(all map[string]*exonodev1.Principal) {
	maps.DeleteFunc(all, func(name string, p *exonodev1.Principal) bool {
		if name == v.who {
			return false
		}
		grants := len(p.Grants)
		p.Grants = slices.DeleteFunc(p.Grants, func(g *exonodev1.RoleGrant) bool { return !v.oversees(g.GetScope()) })
		if len(p.Grants) < grants || len(p.Teams) > 0 {
			p.Teams = nil
			p.Tokens = nil
			p.Keys = nil
			p.Suspensions = nil
		}
		p.Suspensions = slices.DeleteFunc(p.Suspensions, func(x *exonodev1.Suspension) bool {
			where, _, _ := strings.Cut(x.GetScope(), " ")
			return strings.HasPrefix(where, "workspace=") && !v.oversees(where)
		})
		return len(p.Grants) == 0
	})
}

// oversees reports whether the caller has a governing role for a scope, which is given as text.
func (v visibility) oversees(scope string) bool {
	s, err := gates.ParseScope(scope)
	return err == nil && slices.ContainsFunc(gates.SystemReaders(), func(role gates.Role) bool { return v.holds(role, s) })
}

// usesKinds returns a function that reports whether a limited caller has a use for a kind: it is built in, the caller may
// submit it, or an event within one of the caller's scopes has it.
func (g *guarded) usesKinds(ctx context.Context) func(*catalog.Kind) bool {
	view := g.View()
	who := callerOf(ctx).Principal
	var grants []gates.Grant
	for _, x := range view.Gates().Grants() {
		if x.Principal == who && x.Scope != none {
			grants = append(grants, x)
		}
	}
	usesWith := func(x gates.Grant, k *catalog.Kind) bool {
		s := x.Scope
		if !s.Covers(gates.Scope{Workspace: s.Workspace, Kind: k.Name, Source: s.Source}) {
			return false
		}
		if x.Role == gates.Submitter {
			if k.SchemaVersion > 0 || declares(view.Gates().Policy(), s.Workspace, k.Name) {
				return true
			}
		}
		f := chain.Filter{Workspace: s.Workspace, Kind: k.Name, Source: s.Source}
		_, found, _ := firstMatch(ctx, g.Node, seek.Query{Filter: f, To: view.Head().Size, Reverse: true})
		return found
	}
	return func(k *catalog.Kind) bool {
		builtIn := k.Schema == nil
		return builtIn || slices.ContainsFunc(grants, func(x gates.Grant) bool { return usesWith(x, k) })
	}
}

// declares reports whether a policy names a kind for a workspace, and not only for others. "" stands for any.
func declares(p *gates.Policy, workspace, kind string) bool {
	declared := func(k gates.DeclaredKind) bool { return k.Name == kind }
	protected := func(x gates.Protection) bool { return x.What == kind || x.What == workspace+"/"+kind }
	return workspace == "" || slices.ContainsFunc(p.Kinds, declared) || slices.ContainsFunc(p.Protect, protected)
}
