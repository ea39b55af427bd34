package enrol

import (
	"context"
	"fmt"
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/gates"
)

// PrepareRoles compares the roles that a service needs in a scope with the cluster's state. It changes nothing.
func PrepareRoles(ctx context.Context, c *client.Client, name string, roles []gates.Role, scope gates.Scope) (*Plan, error) {
	// Requests come first. One that commits meanwhile is then found in the state.
	waiting, err := pending(ctx, c, name)
	if err != nil {
		return nil, err
	}
	all, err := c.Principals(ctx, nil)
	if err != nil {
		return nil, err
	}
	has := principalIn(all, name)
	p := new(Plan)
	for _, role := range roles {
		what := "role " + string(role)
		if scope != (gates.Scope{}) {
			what += " for " + scope.String()
		}
		p.addGrant(c, what, name, role, scope, has.Grants, waiting)
	}
	for _, g := range has.Grants {
		if !slices.Contains(roles, gates.Role(g.Role)) || g.Scope != scope.String() {
			p.Notes = append(p.Notes, fmt.Sprintf("%s already has the role %s for the scope %q, and the token gets that too", name, g.Role, g.Scope))
		}
	}
	return p, nil
}

// RequestedToken returns the pending request that would issue a token to a principal, or 0.
func RequestedToken(ctx context.Context, c *client.Client, principal, id string) (uint64, error) {
	waiting, err := pending(ctx, c, principal)
	return waiting[act{catalog.KindAuthTokenIssue, id}], err
}
