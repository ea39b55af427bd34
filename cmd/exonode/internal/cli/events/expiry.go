package events

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

func expiryCommand(a *cli.App) *cobra.Command {
	return cli.Parent("expiry", "Manage the expiry of payloads", resumeExpiryCommand(a))
}

func resumeExpiryCommand(a *cli.App) *cobra.Command {
	var reason string
	var dryRun, yes bool
	cmd := &cobra.Command{
		Use:   "resume --reason TEXT",
		Short: "Resume expiry after a jump in time, a restore or a recovery",
		Long: `Let payloads expire again. Expiry pauses if the chain's time jumps by more than 7 days, and
after a restore or a recovery. "exonode status" then says so.

First check the nodes' clocks and the legal holds: all payloads that are past their period
are deleted within seconds. The command counts them first, and asks you on a terminal.
See docs/audit/hold-and-erase.md.`,
		Example: "  exonode expiry resume --reason 'the cluster was off in August'",
		Args:    cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if reason == "" && !dryRun {
				return cli.Usagef("--reason is missing: the chain records it")
			}
			preview, err := a.PreviewDeletion(cmd.Context(), api.DeletionRequest{Resume: true})
			notPaused := api.CodeOf(err) == api.Precondition
			if notPaused || dryRun && err != nil {
				return err
			}
			if dryRun {
				return a.Show(preview, preview.Print)
			}
			a.NoteDeletion(preview)
			if preview.Deletes() && cli.IsTerminal(a.Stdin) {
				if err := a.Confirm(yes, "Resume expiry?"); err != nil {
					return err
				}
			}
			return a.WithClient(cmd, func(ctx context.Context, c *client.Client) error {
				seq, err := c.ResumeExpiry(ctx, reason)
				if err != nil {
					return err
				}
				return a.Say(preview.AddTo(map[string]any{"done": "resumed", "sequence": seq}), "resumed expiry by entry %d\n", seq)
			})
		},
	}
	cli.ReasonFlag(cmd, &reason)
	cli.YesFlag(cmd, &yes)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show what would expire, and change nothing")
	return cmd
}
