// Package audit has the commands that verify, export and monitor a chain: anchor, audit,
// checkpoint, evidence, export, monitor, receipt, trust and verify.
package audit

import (
	"github.com/spf13/cobra"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// Group has the commands that verify, export and monitor a chain.
var Group = cli.Group{Title: "Verify and audit", Commands: func(a *cli.App) []*cobra.Command {
	return []*cobra.Command{
		verifyCommand(a), exportCommand(a), checkpointCommand(a), receiptCommand(a), trustCommand(a),
		monitorCommand(a), evidenceCommand(a), anchorCommand(a), auditCommand(a),
	}
}}
