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
	"github.com/exonode/exonode/internal/wording"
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
--reason, it covers every entry. It also covers the requests for those events.

--from and --to mean the time at which an entry was committed, not the time at which its
event says that it occurred.

The command prints how many entries the hold covers now, and warns if there are none.

See docs/guides/hold.md.`,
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
				added, seq, err := c.AddCountedHold(ctx, h)
				if err != nil {
					return err
				}
				defer noteCoverage(a, added)
				return a.Say(map[string]any{"done": "added", "id": added.ID, "sequence": seq, "covers": added.Covers},
					"added hold %s by entry %d\nit covers %s\n", added.ID, seq, countText(added))
			})
		},
	}
	cmd.Flags().StringVar(&h.ID, "id", "", "`name` of the hold; no earlier hold may have had it (default: a random one)")
	cmd.Flags().StringVar(&h.Workspace, "workspace", "", "`workspace` of the entries")
	cmd.Flags().StringVar(&h.Source, "source", "", "exact `source` of the entries")
	cmd.Flags().StringVar(&h.Kind, "kind", "", "`kind` of the entries")
	cmd.Flags().StringVar(&from, "from", "", "earliest `time` of the commit (RFC 3339, or an age such as 2h or 7d)")
	cmd.Flags().StringVar(&to, "to", "", "`time` before which the entries were committed")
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
			return a.Say(map[string]any{"done": "released", "id": args[0], "sequence": seq}, "released hold %s by entry %d\n", args[0], seq)
		}),
	}
	cli.RequireReason(cmd, &reason)
	return cmd
}

func countText(h client.CountedHold) string {
	return wording.HoldCount(h.Covers.Entries, h.Covers.Exact)
}

// noteCoverage warns of holds that cover nothing, and says once why counts aren't exact.
func noteCoverage(a *cli.App, holds ...client.CountedHold) {
	told := map[string]bool{"": true}
	for _, h := range holds {
		if h.Covers.Warning != "" {
			a.Note("warning: hold %s: %s", cli.Visible(h.ID), h.Covers.Warning)
		}
		if !told[h.Covers.Limit] {
			told[h.Covers.Limit] = true
			a.Note("the count for hold %s is incomplete: %s", cli.Visible(h.ID), h.Covers.Limit)
		}
	}
}

func listHoldsCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List legal holds",
		Long: `List legal holds, with the number of entries that each covers now. FROM and TO limit the time
at which an entry was committed. The command warns of holds that cover no entry.`,
		Args: cli.NoArgs,
		RunE: a.Online(func(ctx context.Context, c *client.Client, _ []string) error {
			holds, err := a.Narrowed(c.Reader, "holds").CountedHolds(ctx)
			if err != nil {
				return err
			}
			defer noteCoverage(a, holds...)
			head := []string{"ID", "WORKSPACE", "SOURCE", "KIND", "FROM", "TO", "REASON", "COVERS"}
			return cli.ShowTable(a, holds, head, func(h client.CountedHold) []string {
				return []string{
					h.ID, cli.OrDash(h.Workspace), cli.OrDash(h.Source), cli.OrDash(h.Kind), cli.TimeText(h.From), cli.TimeText(h.To), h.Reason, countText(h),
				}
			})
		}),
	}
}
