package cluster

import (
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

func logLevelCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "log-level LEVEL [NODE]",
		Short: "Change the log level of running nodes",
		Long: `Set the log level of all nodes, or only of NODE. LEVEL is debug, info, warn or error. A
node keeps the level until it restarts.

You need the operator role. The command works without a quorum. If it can't reach some
nodes, the exit status is 4.`,
		Example: "  exonode cluster log-level debug n2",
		Args:    cobra.RangeArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			level := args[0]
			if new(slog.Level).UnmarshalText([]byte(level)) != nil {
				return cli.Usagef("the level is %q: choose debug, info, warn or error", level)
			}
			ctx, cancel := a.WithTimeout(cmd)
			defer cancel()
			all, err := surveyNodes(ctx, a)
			if err != nil {
				return err
			}
			nodes := knownNodes(all)
			if len(args) == 2 {
				m, err := cli.PickMember(nodes, args[1])
				if err != nil {
					return err
				}
				nodes = []client.Member{m}
			}
			results := atNodes(ctx, a, all, nodes, func(c *client.Client, i int) error { return c.SetLogLevel(ctx, nodes[i].NodeID, level) })
			if err := noNode(results); err != nil {
				return err
			}
			return showNodes(&a.Printer, map[string]any{"level": level, "nodes": results}, results, level, "A restart restores the level of --log-level.")
		},
	}
}
