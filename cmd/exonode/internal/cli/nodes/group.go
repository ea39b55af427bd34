// Package nodes has the commands that create, check and run nodes: bench, chaos, check, dev,
// init, relay, reset and serve.
package nodes

import (
	"github.com/spf13/cobra"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// Local has the commands that start a whole cluster on one machine.
var Local = cli.Group{Title: "Try and test on this machine", Commands: func(a *cli.App) []*cobra.Command {
	return []*cobra.Command{devCommand(a), chaosCommand(a), benchCommand(a)}
}}

// Group has the commands that create, check and run the processes of a deployment.
var Group = cli.Group{Title: "Deploy", Commands: func(a *cli.App) []*cobra.Command {
	return []*cobra.Command{initCommand(a), checkCommand(a), serveCommand(a), relayCommand(a), resetCommand(a)}
}}
