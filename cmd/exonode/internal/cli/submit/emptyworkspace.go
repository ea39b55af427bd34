package submit

import (
	"cmp"
	"fmt"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/intake"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// This file keeps events out of the default workspace if the setting workspace is empty.

// emptyWorkspaceError is the error for an event that names no workspace. what names the event, as in "line 3".
func emptyWorkspaceError(what string) error {
	return cli.Misuse(cli.CodeUsage, "give it a value, or add --workspace NAME",
		fmt.Errorf("%s names no workspace, and the workspace is empty in EXONODE_WORKSPACE or the config file", what))
}

// checkWorkspace returns an error that ends the run if a record would be written to the empty workspace.
func (f *submitFlags) checkWorkspace(it *intake.Item) error {
	written := it.Err == nil || f.follow // --follow records unreadable lines too
	if !written || it.Event.Workspace != cli.EmptyWorkspace {
		return nil
	}
	return emptyWorkspaceError(fmt.Sprint("line ", it.At.Line))
}

// continuesWorkspace reports whether a run that began with one --workspace may continue with another. While the setting is
// empty, no event gets its workspace from there.
func continuesWorkspace(began, now string) bool {
	if began == cli.EmptyWorkspace || now == cli.EmptyWorkspace {
		return true
	}
	return cmp.Or(began, api.DefaultWorkspace) == now
}
