package govern

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/text/period"
)

func grantCommand(a *cli.App) *cobra.Command {
	var lasts string
	add := changeGrantCommand(a, "add", "Grant a role to a principal, or add it to a team", "granted", func(c *client.Client, ctx context.Context, principal, role, scope string) (uint64, error) {
		ttl, err := parseLasts(lasts)
		if err != nil {
			return 0, err
		}
		return c.GrantFor(ctx, principal, role, scope, ttl)
	})
	add.Example += "\n  exonode grant add dan sre --for 8h"
	add.Flags().StringVar(&lasts, "for", "", "let the grant last for this `duration` once it takes effect, such as 8h or 30d (default: no limit)")
	return cli.Parent("grant", "Grant and revoke roles, and membership of teams", add,
		changeGrantCommand(a, "revoke", "Revoke a role from a principal, or remove it from a team", "revoked", (*client.Client).Revoke),
		grantsCommand(a),
	)
}

// parseLasts reads the value of --for.
func parseLasts(text string) (time.Duration, error) {
	if text == "" {
		return 0, nil
	}
	d, err := period.Duration(text)
	if err != nil {
		return 0, cli.Usagef("--for is %q: %w", text, err)
	}
	if d < time.Second {
		return 0, cli.Usagef("--for is %q: want at least 1s", text)
	}
	return d, nil
}

// roleOf returns the role that an argument names: a role, or a team of the policy in force.
func roleOf(ctx context.Context, c *client.Client, name string) (string, error) {
	_, unknown := gates.ParseRole(name)
	if unknown == nil || gates.Role(name).Team() != "" {
		return name, nil
	}
	_, policy, err := cli.PolicyAt(ctx, c, nil)
	if api.CodeOf(err) == api.Unauthorized && api.ReasonOf(err) == "" { // a limited caller sees no teams
		return "", cli.Misuse("", "", unknown)
	} else if err != nil {
		return "", err
	}
	var teams []string
	for _, t := range policy.Teams {
		teams = append(teams, t.Name)
	}
	if slices.Contains(teams, name) {
		return string(gates.TeamRole(name)), nil
	}
	if teams != nil {
		unknown = fmt.Errorf("%w, or one of the teams %v", unknown, teams)
	}
	return "", cli.Misuse("", "", unknown)
}

func changeGrantCommand(a *cli.App, name, short, done string, change func(*client.Client, context.Context, string, string, string) (uint64, error)) *cobra.Command {
	var scope string
	cmd := &cobra.Command{
		Use:     name + " PRINCIPAL ROLE|TEAM",
		Short:   short,
		Example: fmt.Sprintf("  exonode grant %s ci submitter --scope 'workspace=prod kind=agent source=ci'", name),
		Args:    cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			if _, err := gates.ParseScope(scope); err != nil {
				return cli.Usagef("--scope: %w", err)
			}
			return changePeople(a, cmd, fmt.Sprintf("%s %s %s", done, args[0], args[1]), func(ctx context.Context, c *client.Client) (uint64, error) {
				role, err := roleOf(ctx, c, args[1])
				if err != nil {
					return 0, err
				}
				return change(c, ctx, args[0], role, scope)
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
	cmd.Flags().StringVar(&scope, "scope", "", "limit the role to `workspace=W kind=K source=S`; each part is optional, and kind=app includes app.* (default: no limit)")
	return cmd
}

func grantsCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "list [PRINCIPAL]",
		Short:   "List the roles of principals",
		Example: "  exonode grant list --at 1200",
		Args:    cobra.MaximumNArgs(1),
	}
	pick := func(p client.Principal) client.Principal {
		return client.Principal{Name: p.Name, Grants: p.Grants, Teams: p.Teams}
	}
	return listPrincipals(a, cmd, []string{"PRINCIPAL", "ROLE", "SCOPE", "BY", "ENTRY", "UNTIL"}, pick, func(p client.Principal) (rows [][]string) {
		for _, g := range p.Grants {
			until := "-"
			if !g.Expires.IsZero() {
				until = g.Expires.Format(time.RFC3339)
			}
			rows = append(rows, []string{p.Name, g.Role, everything(g.Scope), cli.OrDash(g.By), fmt.Sprint(g.Sequence), until})
		}
		for _, team := range p.Teams {
			rows = append(rows, []string{p.Name, string(gates.TeamRole(team)), everything(""), "the policy", "-", "-"})
		}
		return rows
	})
}
