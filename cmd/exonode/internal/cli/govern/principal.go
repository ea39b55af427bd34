package govern

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/gates"
)

func principalCommand(a *cli.App) *cobra.Command {
	return cli.Parent("principal", "Manage principals",
		principalsCommand(a), showPrincipalCommand(a), suspendCommand(a), restoreCommand(a), lockOutCommand(a))
}

// atFlag adds --at, which shows an earlier state.
func atFlag(cmd *cobra.Command) (at func() *uint64) {
	var seq uint64
	cmd.Flags().Uint64Var(&seq, "at", 0, "show the state as it was after the entry with this `sequence` (default: now)")
	return func() *uint64 {
		if !cmd.Flags().Changed("at") {
			return nil
		}
		return &seq
	}
}

// listPrincipals makes cmd list a part of each principal, or of the one in its argument. pick returns that
// part, and rows its rows in the table.
func listPrincipals(a *cli.App, cmd *cobra.Command, head []string, pick func(client.Principal) client.Principal, rows func(client.Principal) [][]string) *cobra.Command {
	at := atFlag(cmd)
	cmd.RunE = a.Online(func(ctx context.Context, c *client.Client, args []string) error {
		all, err := a.Narrowed(c.Reader, "people and grants").Principals(ctx, at())
		if err != nil {
			return err
		}
		return showPrincipals(&a.Printer, all, args, head, pick, rows)
	})
	return cmd
}

// showPrincipals prints the result of listPrincipals.
func showPrincipals(pr *cli.Printer, all []client.Principal, args, head []string, pick func(client.Principal) client.Principal, rows func(client.Principal) [][]string) error {
	picked := []client.Principal{}
	lines := [][]string{head}
	for _, p := range all {
		if r := rows(p); len(r) > 0 && (len(args) == 0 || p.Name == args[0]) {
			picked = append(picked, pick(p))
			lines = append(lines, r...)
		}
	}
	return pr.Show(picked, func(p *cli.Page) { p.Table(lines) })
}

func principalsCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List principals with their roles",
		Example: "  exonode principal list --at 1200",
		Args:    cli.NoArgs,
	}
	pick := func(p client.Principal) client.Principal { return p }
	return listPrincipals(a, cmd, []string{"PRINCIPAL", "ROLES", "KEYS", "TOKENS", "SUSPENDED"}, pick, func(p client.Principal) [][]string {
		var roles []string
		for _, g := range p.Grants {
			roles = append(roles, strings.TrimSpace(g.Role+" "+g.Scope))
		}
		for _, team := range p.Teams {
			roles = append(roles, string(gates.TeamRole(team)))
		}
		keys := 0
		for _, k := range p.Keys {
			if !k.Revoked {
				keys++
			}
		}
		tokens := 0
		for _, t := range p.Tokens {
			if !t.Expired {
				tokens++
			}
		}
		suspended := "-"
		if len(p.Suspensions) > 0 {
			suspended = "yes"
		}
		return [][]string{{p.Name, cli.OrDash(strings.Join(roles, ", ")), fmt.Sprint(keys), fmt.Sprint(tokens), suspended}}
	})
}

func showPrincipalCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "show [NAME]",
		Short:   "Show a principal's roles, keys, tokens and suspensions (default: yours)",
		Example: "  exonode principal show alice",
		Args:    cobra.MaximumNArgs(1),
	}
	at := atFlag(cmd)
	cmd.RunE = a.Online(func(ctx context.Context, c *client.Client, args []string) error {
		if len(args) == 0 && at() == nil {
			me, err := c.WhoAmI(ctx)
			if err != nil {
				return err
			}
			if me.Open {
				return a.Say(me, "local: the cluster is open, and anyone may do everything\n")
			}
			return a.Show(me, func(p *cli.Page) { p.Table(describePrincipal(me.Principal)) })
		}
		if len(args) == 0 {
			return cli.Usagef("--at requires a NAME")
		}
		all, err := a.Narrowed(c.Reader, "people and grants").Principals(ctx, at())
		if err != nil {
			return err
		}
		for _, p := range all {
			if p.Name == args[0] {
				return a.Show(p, func(out *cli.Page) { out.Table(describePrincipal(p)) })
			}
		}
		return &api.Error{Code: api.NotFound, Message: fmt.Sprintf("there is no principal %q", args[0]), Hint: "run `exonode principal list` to list all principals"}
	})
	return cmd
}

// describePrincipal returns the rows that show a principal.
func describePrincipal(p client.Principal) [][]string {
	lines := [][]string{{"principal", p.Name}}
	for _, g := range p.Grants {
		line := []string{"role", g.Role + " of " + everything(g.Scope)}
		if team := gates.Role(g.Role).Team(); team != "" {
			line = []string{"team", team}
		}
		if !g.Expires.IsZero() {
			line[1] += " until " + g.Expires.Format(time.RFC3339)
		}
		lines = append(lines, []string{line[0], line[1] + since(g.By, g.Sequence)})
	}
	for _, team := range p.Teams {
		lines = append(lines, []string{"team", team + ", listed in the policy"})
	}
	for _, k := range p.Keys {
		state := ""
		if k.Revoked {
			state = ", revoked"
		}
		lines = append(lines, []string{"key", k.ID + state})
	}
	for _, t := range p.Tokens {
		lines = append(lines, []string{"token", fmt.Sprintf("%s %s, %s", t.ID, cli.OrDash(t.Name), validity(t))})
	}
	for _, x := range p.Suspensions {
		why := "by a judge"
		if x.Rule != "" {
			why = "by rule " + x.Rule
		}
		lines = append(lines, []string{"suspended", fmt.Sprintf("from %s, %s, %s", everything(x.Scope), why, expiry(x.Until))})
	}
	return lines
}

func everything(scope string) string { return cmp.Or(scope, "everything") }

func since(by string, seq uint64) string {
	if by == "" {
		return ", from the beginning"
	}
	return fmt.Sprintf(", granted by %s in entry %d", by, seq)
}

func expiry(t time.Time) string {
	if t.IsZero() {
		return "without expiry"
	}
	return "until " + t.Format(time.RFC3339)
}

func suspendCommand(a *cli.App) *cobra.Command {
	var scope string
	var during time.Duration
	cmd := &cobra.Command{
		Use:   "suspend NAME",
		Short: "Suspend a principal (requires the judge role)",
		Long: `Suspend a principal, so that it can't use its roles. You need the judge role.

If the principal is the last operator, approver or legislator, a suspension can last at
most 30 days. If there is only one other judge, you cannot suspend that judge,
because nobody could then undo what you do.`,
		Example: `  exonode principal suspend ci --scope 'workspace=prod gate=tool.execute' --for 1h`,
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("for") && during <= 0 {
				return cli.Usagef("--for is %v: want more than 0; without it, the suspension lasts until a judge restores %s", during, args[0])
			}
			var until time.Time
			if during > 0 {
				until = time.Now().Add(during)
			}
			return changePeople(a, cmd, "suspended "+args[0], func(ctx context.Context, c *client.Client) (uint64, error) {
				return c.Suspend(ctx, args[0], scope, until)
			})
		},
	}
	cmd.Flags().StringVar(&scope, "scope", "", "limit the suspension to `workspace=W gate=G`; each part is optional (default: no limit)")
	cmd.Flags().DurationVar(&during, "for", 0, "duration (default: until a judge lifts it)")
	return cmd
}

func restoreCommand(a *cli.App) *cobra.Command {
	var scope string
	cmd := &cobra.Command{
		Use:     "restore NAME",
		Short:   "Lift a suspension (requires the judge role)",
		Example: `  exonode principal restore ci --scope 'workspace=prod gate=tool.execute'`,
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return changePeople(a, cmd, "restored "+args[0], func(ctx context.Context, c *client.Client) (uint64, error) {
				return c.Restore(ctx, args[0], scope)
			})
		},
	}
	cmd.Flags().StringVar(&scope, "scope", "", "`scope` of the suspension, as in exonode principal show")
	return cmd
}

// changePeople makes a change, and prints the entry that records it.
func changePeople(a *cli.App, cmd *cobra.Command, done string, change func(context.Context, *client.Client) (uint64, error)) error {
	return a.WithClient(cmd, func(ctx context.Context, c *client.Client) error {
		seq, err := change(ctx, c)
		if err != nil {
			return err
		}
		return a.Say(map[string]any{"done": done, "sequence": seq}, "%s, by entry %d\n", done, seq)
	})
}

// escalated returns the request that an operation became, if it requires approval.
func escalated(err error) (request uint64, ok bool) {
	if e, ok := errors.AsType[*api.Error](err); ok && e.Code == api.Escalated {
		return e.Sequence, true
	}
	return 0, false
}
