package cluster

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

func backupDeletedCommand(a *cli.App) *cobra.Command {
	var before string
	var yes bool
	cmd := &cobra.Command{
		Use:   "deleted [LOCATION]",
		Short: "Report that you have deleted backups",
		Long: `Tell the cluster that you have deleted all single backups, with their copies. Until then, an
erasure can't say when the backups will have lost its payloads. With a location, it reports that
a backup which you have unfollowed is deleted. It also accepts the loss of the series that have
gone missing there, so that the status stops reporting it.

The command deletes nothing, and the cluster can't check your report. You need the auditor role,
without a scope.`,
		Example: `  exonode backup deleted
  exonode backup deleted --before 30d`,
		Args: cobra.MaximumNArgs(1),
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		report := api.BackupReport{Ended: true, DeletedBefore: time.Now()}
		if before != "" {
			var err error
			if report.DeletedBefore, err = cli.ParseTime(before, report.DeletedBefore); err != nil {
				return cli.Usagef("--before: %w", err)
			}
		}
		if report.DeletedBefore.After(time.Now()) { // the cluster would count only the backups up to now
			return cli.Usagef("--before is in the future: omit it to report all backups so far")
		}
		which := "single backups"
		if len(args) > 0 {
			report.Location = locationName(args[0])
			which = "unfollowed or missing backups in " + report.Location
		}
		which += " from before " + report.DeletedBefore.UTC().Format(time.RFC3339)
		if err := a.Confirm(yes, "Erased people will be told so. Are all %s deleted?", which); err != nil {
			return err
		}
		return a.WithClient(cmd, func(ctx context.Context, c *client.Client) error {
			if err := c.DescribeBackup(ctx, report); err != nil {
				return err
			}
			return a.Say(report, "the cluster counts all %s as deleted\n", which)
		})
	}
	cmd.Flags().StringVar(&before, "before", "", "report only the backups from before this `time` (RFC 3339, or an age such as 30d)")
	cli.YesFlag(cmd, &yes)
	return cmd
}
