package main

import (
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/client"
)

func (a *app) logLevelCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "log-level LEVEL [NODE]",
		Short: "Change the log level of running nodes",
		Long: `Set the log level of all nodes, or of one, to debug, info, warn or error. It lasts until
the node restarts. This requires the operator role, but no quorum. The exit status is 4 if
some nodes are missing.`,
		Example: "  exonode cluster log-level debug n2",
		Args:    cobra.RangeArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			level := args[0]
			if new(slog.Level).UnmarshalText([]byte(level)) != nil {
				return usagef("the level is %q: choose debug, info, warn or error", level)
			}
			ctx, cancel := a.request(cmd)
			defer cancel()
			all, err := a.surveyNodes(ctx)
			if err != nil {
				return err
			}
			nodes := knownNodes(all)
			if len(args) == 2 {
				m, err := pickMember(nodes, args[1])
				if err != nil {
					return err
				}
				nodes = []client.Member{m}
			}
			results := a.atNodes(ctx, all, nodes, func(c *client.Client, i int) error { return c.SetLogLevel(ctx, nodes[i].NodeID, level) })
			if err := noNode(results); err != nil {
				return err
			}
			return a.showNodes(map[string]any{"level": level, "nodes": results}, results, level, "A restart restores the level of --log-level.")
		},
	}
}
