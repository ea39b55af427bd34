// Package events has the commands that submit events and read entries: catalog, expiry, get, head, hold,
// list, lookup, mapping, redact, submit and tail.
package events

import (
	"github.com/spf13/cobra"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/cli/submit"
)

// Group has the commands that submit events and read entries.
var Group = cli.Group{Title: "Submit, read and erase events", Commands: func(a *cli.App) []*cobra.Command {
	return []*cobra.Command{
		submit.Command(a), getCommand(a), listCommand(a), tailCommand(a), headCommand(a),
		lookupCommand(a), catalogCommand(a), mappingCommand(a), redactCommand(a), holdCommand(a), expiryCommand(a),
	}
}}
