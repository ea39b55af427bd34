package cluster

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

func promoteCommand(a *cli.App) *cobra.Command {
	var yes bool
	var cmd *cobra.Command
	cmd = &cobra.Command{
		Use:   "promote NODE",
		Short: "Make a standby a voter",
		Long: `Make a standby a voter, to move a running cluster to another site. Writes may then wait for
that node, and it may lead. A voter can't become a standby again without joining anew.
If the voters have --archive, first give it to the standby too.

The command needs a leader. If the first site is lost, use "exonode cluster recover" instead.

If the policy protects cluster.promote, the command opens a request. Repeat it once the
request is approved.`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: a.CompleteOnline(cli.NodeWords),
		RunE: a.Online(func(ctx context.Context, c *client.Client, args []string) error {
			m, err := findStandby(ctx, c, args[0])
			if err != nil {
				return err
			}
			if err := a.Confirm(yes, "Make node %s a voter, for which writes may wait?", cli.NodeTitle(m)); err != nil {
				return err
			}
			ctx, cancel := a.WithTimeout(cmd) // people may take long to confirm
			defer cancel()
			if err := c.Promote(ctx, m.NodeID); err != nil {
				return err
			}
			return printChange(&a.Printer, "promoted", m.NodeID)
		}),
	}
	cmd.RunE = adviseTakeover(cmd.RunE)
	cli.YesFlag(cmd, &yes)
	return cmd
}

// findStandby is like cli.FindMember, but prefers a standby. Its machine may have had another node with that name.
func findStandby(ctx context.Context, c *client.Client, name string) (client.Member, error) {
	members, err := c.Members(ctx)
	if err != nil {
		return client.Member{}, err
	}
	named := slices.DeleteFunc(members, func(m client.Member) bool { return !m.Standby || m.Name != name })
	if len(named) == 1 {
		return named[0], nil
	}
	return cli.FindMember(ctx, c, name)
}
