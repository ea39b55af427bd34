package events

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/text/wording"
)

func holdCommand(a *cli.App) *cobra.Command {
	return cli.Parent("hold", "Manage legal holds",
		addHoldCommand(a), releaseHoldCommand(a), listHoldsCommand(a), heldEntriesCommand(a))
}

// requireReasonUnless adds --reason, which only a dry run can omit.
func requireReasonUnless(dryRun *bool, cmd *cobra.Command, reason *string) {
	cli.RequireReason(cmd, reason)
	require := cmd.PreRunE
	cmd.PreRunE = func(cmd *cobra.Command, args []string) error {
		if *dryRun {
			return nil
		}
		return require(cmd, args)
	}
}

func releaseHoldCommand(a *cli.App) *cobra.Command {
	var reason string
	var dryRun, yes bool
	cmd := &cobra.Command{
		Use:   "release ID --reason TEXT",
		Short: "Release a legal hold (requires the judge role)",
		Long: `Release a legal hold. Payloads that only this hold has kept beyond their period then expire
within seconds. The command first shows how many those are, and which erasures the hold has
blocked. In a terminal, it asks before it lets payloads expire.

See docs/audit/hold-and-erase.md.`,
		Example: "  exonode hold release case-7 --dry-run\n  exonode hold release case-7 --reason 'case 7 is closed'",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			id := args[0]
			preview, err := a.PreviewDeletion(cmd.Context(), api.DeletionRequest{Release: id})
			switch code := api.CodeOf(err); {
			case dryRun && err != nil:
				return err
			case dryRun:
				return a.Show(preview, preview.Print)
			case code == api.NotFound: // the release fails too, or repeats an earlier one
				preview = cli.DeletionPreview{}
			}
			a.NoteDeletion(preview)
			if preview.Deletes() && cli.IsTerminal(a.Stdin) {
				if err := a.Confirm(yes, "Release hold %s, and let its payloads expire?", cli.Visible(id)); err != nil {
					return err
				}
			}
			return a.WithClient(cmd, func(ctx context.Context, c *client.Client) error {
				seq, err := c.ReleaseHold(ctx, id, reason)
				if err != nil {
					return err
				}
				result := preview.AddTo(map[string]any{"done": "released", "id": id, "sequence": seq})
				return a.Say(result, "released hold %s by entry %d\n", id, seq)
			})
		},
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only show what the release would delete")
	cli.YesFlag(cmd, &yes)
	requireReasonUnless(&dryRun, cmd, &reason)
	return cmd
}

func heldEntriesCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:     "entries ID",
		Short:   "Print the sequences of the entries that a hold lists",
		Example: "  exonode hold entries case-8 | xargs -n 1 exonode get",
		Args:    cobra.ExactArgs(1),
		RunE: a.Online(func(ctx context.Context, c *client.Client, args []string) error {
			h, entries, err := c.HeldEntries(ctx, args[0])
			if err != nil {
				return err
			}
			if h.Listed == 0 {
				return &api.Error{
					Code: api.Precondition, Message: fmt.Sprintf("hold %q has no list: it covers all entries that match its filters", h.ID),
					Hint: "`exonode hold list` shows the filters; pass them to `exonode list`",
				}
			}
			return a.Show(map[string]any{"id": h.ID, "entries": entries}, func(p *cli.Page) {
				for _, seq := range entries {
					p.Printf("%d\n", seq)
				}
			})
		}),
	}
}

func countText(h client.CountedHold) string {
	return wording.HoldCount(h.Covers.Entries, h.Covers.Exact)
}

// noteCoverage warns of holds that cover nothing, and says once why counts aren't exact.
func noteCoverage(pr *cli.Printer, holds ...client.CountedHold) {
	told := map[string]bool{"": true}
	for _, h := range holds {
		name := strings.TrimSpace("hold " + cli.Visible(h.ID)) // a preview may have no ID
		if h.Covers.Warning != "" {
			pr.Note("warning: %s: %s", name, h.Covers.Warning)
		}
		if !told[h.Covers.Limit] {
			told[h.Covers.Limit] = true
			pr.Note("the count for %s is incomplete: %s", name, h.Covers.Limit)
		}
	}
}

func listHoldsCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List legal holds",
		Long: `List legal holds, with the number of entries that each covers now. FROM and TO limit the time
at which an entry was committed. The command warns of holds that cover no entry.

A hold that is marked "listed" covers only the entries that exonode hold entries prints.`,
		Args: cli.NoArgs,
		RunE: a.Online(func(ctx context.Context, c *client.Client, _ []string) error {
			holds, err := a.Narrowed(c.Reader, "holds").CountedHolds(ctx)
			if err != nil {
				return err
			}
			defer noteCoverage(&a.Printer, holds...)
			head := []string{"ID", "WORKSPACE", "SOURCE", "KIND", "FROM", "TO", "REASON", "COVERS"}
			return cli.ShowTable(&a.Printer, holds, head, func(h client.CountedHold) []string {
				if h.Listed > 0 {
					return []string{h.ID, "-", "-", "-", "-", "-", h.Reason, countText(h) + " (listed)"}
				}
				return []string{
					h.ID, cli.OrDash(h.Workspace), cli.OrDash(h.Source), cli.OrDash(h.Kind), cli.TimeText(h.From), cli.TimeText(h.To), h.Reason, countText(h),
				}
			})
		}),
	}
}
