package cli

import (
	"context"
	"fmt"
	"slices"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/gates"
)

// EntryReaders returns the roles that can read some entries.
func EntryReaders() []gates.Role { return append([]gates.Role{gates.Reader}, gates.SystemReaders()...) }

// CheckRole returns an error unless the caller has one of the roles, in any scope. It precedes calls that the user
// didn't ask for: the cluster would record their refusal as the user's attempt, which an auditor then asks about.
func CheckRole(ctx context.Context, c *client.Client, roles []gates.Role) error {
	me, err := c.WhoAmI(ctx)
	if err != nil || me.Open || slices.ContainsFunc(me.Grants, func(g client.Grant) bool { return slices.Contains(roles, gates.Role(g.Role)) }) {
		return err
	}
	return fmt.Errorf("%s has no role that may read it", me.Name)
}
