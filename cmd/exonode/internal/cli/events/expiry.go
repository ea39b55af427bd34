package events

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

func expiryCommand(a *cli.App) *cobra.Command {
	return cli.Parent("expiry", "Manage the expiry of payloads", resumeExpiryCommand(a))
}

func resumeExpiryCommand(a *cli.App) *cobra.Command {
	var reason string
	cmd := &cobra.Command{
		Use:   "resume --reason TEXT",
		Short: "Resume expiry after a jump in time, a restore or a recovery",
		Long: `Let payloads expire again. Expiry pauses if the chain's time jumps by more than 7 days, and
after a restore or a recovery. "exonode status" then says so.

First check the nodes' clocks and the legal holds: all payloads that are past their period
are deleted within seconds. See docs/guides/expire.md.`,
		Example: "  exonode expiry resume --reason 'the cluster was off in August'",
		Args:    cli.NoArgs,
		RunE: a.Online(func(ctx context.Context, c *client.Client, _ []string) error {
			seq, err := c.ResumeExpiry(ctx, reason)
			if err != nil {
				return err
			}
			return a.Say(map[string]any{"done": "resumed", "sequence": seq}, "resumed expiry by entry %d\n", seq)
		}),
	}
	cli.RequireReason(cmd, &reason)
	return cmd
}
