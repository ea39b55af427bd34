package cluster

import (
	"context"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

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
