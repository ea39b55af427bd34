// Package nodes has the commands that create, check and run nodes: agent, chaos, check, dev, init,
// reset and serve.
package nodes

import (
	"github.com/spf13/cobra"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// Group has the commands that create, check and run nodes.
var Group = cli.Group{Title: "Nodes", Commands: func(a *cli.App) []*cobra.Command {
	return []*cobra.Command{
		initCommand(a), checkCommand(a), serveCommand(a), devCommand(a), agentCommand(a), chaosCommand(a), resetCommand(a),
	}
}}
