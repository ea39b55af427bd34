package cluster

import (
	"context"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// reportBackup tells the cluster that a backup is complete, for its metrics. A failure is only a warning, since
// the backup is good. Older nodes have no such metric.
func reportBackup(ctx context.Context, a *cli.App, node string) {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	c, err := a.NodeClient(ctx, node)
	if err == nil {
		defer c.Close()
		err = c.ReportBackup(ctx)
	}
	if err != nil && api.CodeOf(err) != api.Unimplemented {
		a.Note("warning: the backup is complete, but the cluster's metrics won't show it: %s", cli.WhyNoAnswer(err))
	}
}
