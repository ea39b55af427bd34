package nodes

import (
	"github.com/spf13/cobra"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/node"
)

func resetCommand(a *cli.App) *cobra.Command {
	var data string
	var yes bool
	cmd := &cobra.Command{
		Use:   "reset",
		Short: "Let a stopped node form a new cluster after a failed attempt",
		Long: `Let a stopped node form a new cluster after an earlier attempt failed.

When nodes form a cluster, one of them proposes it, and the others promise to join. A node
that has promised can't form any other cluster. If the proposing node is lost for good,
run this command to remove the promise. It changes nothing else, and refuses a node that
has already been part of a cluster.`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if data == "" {
				return cli.Usagef("--data-dir is missing: set it to the node's data directory")
			}
			if err := a.Confirm(yes, "Release the node in %s from its promise? Do this only if the proposer is gone for good.", data); err != nil {
				return err
			}
			had, err := node.ResetFormation(data)
			if err != nil {
				return err
			}
			text := "withdrawn: the node is free to form or join a cluster"
			if !had {
				text = "there was no promise"
			}
			return a.Say(map[string]any{"data": data, "withdrawn": had}, "%s\n", text)
		},
	}
	cli.DataDirFlag(cmd.Flags(), &data, "", "data `directory` of a stopped node")
	cli.YesFlag(cmd, &yes)
	return cmd
}
