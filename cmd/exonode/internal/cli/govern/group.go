// Package govern has the commands for approvals, policies and principals: exec, grant, key, login,
// logout, permit, policy, principal, request, review, source, token and veto.
package govern

import (
	"github.com/spf13/cobra"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// Group has the commands that manage approvals, policies and principals.
var Group = cli.Group{Title: "Control access and approvals", Commands: func(a *cli.App) []*cobra.Command {
	return []*cobra.Command{
		execCommand(a), requestCommand(a), vetoCommand(a), permitCommand(a), reviewCommand(a), policyCommand(a),
		principalCommand(a), grantCommand(a), tokenCommand(a), keyCommand(a), sourceCommand(a), loginCommand(a), logoutCommand(a),
	}
}}
