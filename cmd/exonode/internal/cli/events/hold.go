package events

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/gates"
)

func holdCommand(a *cli.App) *cobra.Command {
	return cli.Parent("hold", "Manage legal holds",
		addHoldCommand(a), releaseHoldCommand(a), listHoldsCommand(a))
}

func addHoldCommand(a *cli.App) *cobra.Command {
	var h client.Hold
	var from, to string
	cmd := &cobra.Command{
		Use:   "add --reason TEXT",
		Short: "Place a legal hold",
		Long: `Place a legal hold, which protects entries from redaction and expiry until it is released.
The hold covers all entries that match the flags, including future entries. If you pass only
--reason, it covers every entry.`,
		Example: "  exonode hold add --workspace trials --from 2026-01-01T00:00:00Z --reason 'case 7'",
		Args:    cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var err error
			if h.From, h.To, err = parsePeriod("--from", from, "--to", to, time.Now()); err != nil {
				return err
			}
			return a.WithClient(cmd, func(ctx context.Context, c *client.Client) error {
				if err := checkHeld(ctx, c, h.Kind); err != nil {
					return err
				}
				id, seq, err := c.AddHold(ctx, h)
				if err != nil {
					return err
				}
				return holdChanged(a, "added", id, seq)
			})
		},
	}
	cmd.Flags().StringVar(&h.ID, "id", "", "`name` of the hold; no earlier hold may have had it (default: a random one)")
	cmd.Flags().StringVar(&h.Workspace, "workspace", "", "`workspace` of the entries")
	cmd.Flags().StringVar(&h.Source, "source", "", "`source` of the entries")
	cmd.Flags().StringVar(&h.Kind, "kind", "", "`kind` of the entries")
	cmd.Flags().StringVar(&from, "from", "", "start `time` (RFC 3339, or an age such as 2h or 7d)")
	cmd.Flags().StringVar(&to, "to", "", "end `time`, exclusive")
	cli.RequireReason(cmd, &h.Reason)
	return cmd
}

// checkHeld returns an error if a hold on a kind would protect nothing, because the kind is unknown
// and no entry has it (policy may admit unknown kinds). "" is any kind.
func checkHeld(ctx context.Context, c *client.Client, kind string) error {
	prefix, family := strings.CutSuffix(kind, "*")
	kinds, err := c.Kinds(ctx, "")
	if err != nil || kind == "" {
		return err
	}
	names := cli.NamesOfKinds(kinds)
	if cli.KindIn(kind, names) || slices.ContainsFunc(names, func(name string) bool { return family && strings.HasPrefix(name, prefix) }) {
		return nil
	}
	for _, err := range c.List(ctx, client.ListQuery{Filter: chain.Filter{Kind: kind}, PageSize: 1}) {
		return err // nil: an entry has it
	}
	return cli.Usagef("no kind is called %s, and no entry has it: the nearest is %s", kind, gates.Nearest(kind, names))
}

func releaseHoldCommand(a *cli.App) *cobra.Command {
	var reason string
	cmd := &cobra.Command{
		Use:     "release ID --reason TEXT",
		Short:   "Release a legal hold (requires the judge role)",
		Example: "  exonode hold release hold-5f0c2a9b1e77 --reason 'case 7 is closed'",
		Args:    cobra.ExactArgs(1),
		RunE: a.Online(func(ctx context.Context, c *client.Client, args []string) error {
			seq, err := c.ReleaseHold(ctx, args[0], reason)
			if err != nil {
				return err
			}
			return holdChanged(a, "released", args[0], seq)
		}),
	}
	cli.RequireReason(cmd, &reason)
	return cmd
}

func holdChanged(a *cli.App, what, id string, seq uint64) error {
	return a.Say(map[string]any{"done": what, "id": id, "sequence": seq}, "%s hold %s by entry %d\n", what, id, seq)
}

func listHoldsCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List legal holds",
		Args:  cli.NoArgs,
		RunE: a.Online(func(ctx context.Context, c *client.Client, _ []string) error {
			holds, err := a.Narrowed(c.Reader, "holds").Holds(ctx)
			if err != nil {
				return err
			}
			return cli.ShowTable(a, holds, []string{"ID", "WORKSPACE", "SOURCE", "KIND", "FROM", "TO", "REASON"}, func(h client.Hold) []string {
				return []string{h.ID, cli.OrDash(h.Workspace), cli.OrDash(h.Source), cli.OrDash(h.Kind), cli.TimeText(h.From), cli.TimeText(h.To), h.Reason}
			})
		}),
	}
}
