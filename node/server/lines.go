package server

import (
	"cmp"
	"math/rand/v2"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/nodeapi"
)

// workspaceOf returns the workspace in which an event will be recorded.
func workspaceOf(e *chain.Event) string { return cmp.Or(e.Workspace, api.DefaultWorkspace) }

// lineAfter returns the line in which a sender's next events wait. previous is the line of its earlier events, or zero.
// A sender of one workspace shares that workspace's line. A sender of several gets a line of its own, and keeps it.
func lineAfter(previous nodeapi.Line, events []chain.Event) nodeapi.Line {
	if previous.Number != 0 || len(events) == 0 {
		return previous
	}
	workspace := cmp.Or(previous.Workspace, workspaceOf(&events[0]))
	for i := range events {
		if workspaceOf(&events[i]) != workspace {
			return nodeapi.Line{Number: rand.Uint64() | 1}
		}
	}
	return nodeapi.Line{Workspace: workspace}
}
