package cluster

import (
	"fmt"
	"strings"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/text/plural"
)

// busyWorkspace is a workspace with its number of events in about the last minute.
type busyWorkspace struct {
	Workspace string `json:"workspace"`
	Events    uint64 `json:"events"`
}

func busiestWorkspaces(s *exonodev1.StatusResponse) (list []busyWorkspace) {
	for _, w := range s.GetBusiestWorkspaces() {
		list = append(list, busyWorkspace{w.GetWorkspace(), w.GetEvents()})
	}
	return list
}

func (v *clusterView) printBusiest(p *cli.Page) {
	var parts []string
	for _, w := range v.Busiest {
		parts = append(parts, fmt.Sprintf("%s (%s)", cli.Visible(w.Workspace), plural.Of(w.Events, "event")))
	}
	if len(parts) > 0 {
		p.Printf("busiest  %s, in the last minute\n", strings.Join(parts, ", "))
	}
}
