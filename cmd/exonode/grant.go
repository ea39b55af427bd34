package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/gates"
)

func (a *app) grantCommand() *cobra.Command {
	return group("grant", "Grant and revoke roles",

		a.changeGrantCommand("add", "Grant a role to a principal", "granted", (*client.Client).Grant),
		a.changeGrantCommand("revoke", "Revoke a role from a principal", "revoked", (*client.Client).Revoke),
		a.grantsCommand(),
	)
}

func (a *app) changeGrantCommand(name, short, done string, change func(*client.Client, context.Context, string, string, string) (uint64, error)) *cobra.Command {
	var scope string
	cmd := &cobra.Command{
		Use:     name + " PRINCIPAL ROLE",
		Short:   short,
		Example: fmt.Sprintf("  exonode grant %s ci submitter --scope 'workspace=prod kind=agent source=ci'", name),
		Args:    cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			if _, err := gates.ParseRole(args[1]); err != nil {
				return misuse("", "", err)
			}
			if _, err := gates.ParseScope(scope); err != nil {
				return usagef("--scope: %w", err)
			}
			return a.changePeople(cmd, fmt.Sprintf("%s %s %s", done, args[0], args[1]), func(ctx context.Context, c *client.Client) (uint64, error) {
				return change(c, ctx, args[0], args[1], scope)
			})
		},
		ValidArgsFunction: func(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
			var roles []string
			for _, r := range gates.Roles() {
				if len(args) == 1 {
					roles = append(roles, string(r))
				}
			}
			return roles, cobra.ShellCompDirectiveNoFileComp
		},
	}
	cmd.Flags().StringVar(&scope, "scope", "", "limit to `workspace=W kind=K source=S`, or some of them; K includes K.* (default: everything)")
	return cmd
}

func (a *app) grantsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "list [PRINCIPAL]",
		Short:   "List the roles of principals",
		Example: "  exonode grant list --at 1200",
		Args:    cobra.MaximumNArgs(1),
	}
	pick := func(p client.Principal) client.Principal { return client.Principal{Name: p.Name, Grants: p.Grants} }
	return a.listPrincipals(cmd, []string{"PRINCIPAL", "ROLE", "SCOPE", "BY", "ENTRY"}, pick, func(p client.Principal) (rows [][]string) {
		for _, g := range p.Grants {
			rows = append(rows, []string{p.Name, g.Role, everything(g.Scope), orDash(g.By), fmt.Sprint(g.Sequence)})
		}
		return rows
	})
}
