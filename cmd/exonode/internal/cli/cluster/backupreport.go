package cluster

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// report describes a single backup that is complete. series is "" unless out is a file in that directory.
func (b *backingUp) report(out, after, series string, age time.Duration) api.BackupReport {
	r := api.BackupReport{
		Entries:     b.end.Size,
		Epoch:       max(b.epoch, b.start.Epoch),
		AgeSeconds:  age.Seconds(),
		Ephemeral:   b.ephemeral,
		Names:       slices.Concat(pathNames(cmp.Or(series, out)), b.written.names(), []string{headName(b.end.Hash)}),
		Continues:   series != "" && b.start.Head.Size > 0,
		Unconfirmed: out == "-" && !isRegular(b.app.Stdout) || out != "-" && isStream(out),
	}
	if earlier := pathNames(after); series == "" && len(earlier) > 0 {
		r.After = earlier[0]
	}
	return r
}

// reportBackup tells the cluster that a backup is complete. A failure is only a warning, since the backup is good.
func reportBackup(ctx context.Context, a *cli.App, node string, report api.BackupReport) {
	if err := sendReport(ctx, a, node, report); err != nil {
		a.Note("warning: the backup is complete, but the cluster's metrics won't show it: %s", cli.WhyNoAnswer(err))
	}
}

func sendReport(ctx context.Context, a *cli.App, node string, report api.BackupReport) error {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	c, err := a.NodeClient(ctx, node)
	if err != nil {
		return err
	}
	defer c.Close()
	return c.DescribeBackup(ctx, report)
}

func backupConfirmCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "confirm",
		Short: "Report that a piped backup was stored",
		Long: `Tell the cluster that the last "exonode backup --out -" has reached its place. Until then, the
status and the metrics don't count a backup that went to a pipe. Run the command only if the
whole pipeline has succeeded, and within a day. It fails if the last backup counts already.
You need the auditor role, without a scope.`,
		Example: `  set -o pipefail
  exonode backup --out - | age -R backup.pub > full.backup.age && exonode backup confirm`,
		Args: cli.NoArgs,
		RunE: a.Online(func(ctx context.Context, c *client.Client, _ []string) error {
			report := api.BackupVerification{Confirms: true}
			if err := c.ReportVerification(ctx, report); err != nil {
				return err
			}
			return a.Say(report, "the cluster counts the last single backup as stored\n")
		}),
	}
}
