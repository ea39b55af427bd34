// Package cluster has the commands that inspect, change, back up and restore a cluster: backup,
// cluster, debug, ready, restore, status and ui.
package cluster

import (
	"github.com/spf13/cobra"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// Group has the commands that inspect, change, back up and restore a cluster.
var Group = cli.Group{Title: "Operate a cluster", Commands: func(a *cli.App) []*cobra.Command {
	return []*cobra.Command{
		statusCommand(a), readyCommand(a), uiCommand(a), debugCommand(a), clusterCommand(a), backupCommand(a), restoreBackupCommand(a),
	}
}}
