package preflight

import (
	"strings"

	"github.com/exonode/exonode/internal/text/plural"
	"github.com/exonode/exonode/node/forward"
)

// Destinations names those that get all workspaces, and warns of unusable headers files and mistaken
// directories. It calls no receiver.
func Destinations(all []*forward.Destination) (found []Finding) {
	if len(all) == 0 {
		return nil
	}
	var wide []string
	for _, d := range all {
		if d.AllWorkspaces() {
			wide = append(wide, d.Name)
		}
		if err := d.Unready(); err != nil {
			found = append(found, Warning("forward", "correct the file; until then, the destination gets nothing while this node leads",
				"destination %s: %v", d.Name, err))
		}
	}
	found = append(found, MistakenDirectories(all)...)
	scope := "each is limited to one workspace"
	if len(wide) > 0 {
		scope = "entries of all workspaces go to " + strings.Join(wide, ", ")
	}
	return append(found, Passed("forward", "%s; %s", plural.Of(len(all), "destination"), scope))
}

// MistakenDirectories warns of the destinations whose directories have a mistaken name, such as ~/audit.
func MistakenDirectories(all []*forward.Destination) (found []Finding) {
	for _, d := range all {
		if text := d.Warning(); text != "" {
			found = append(found, Warning("forward", "", "destination %s: %s", d.Name, text))
		}
	}
	return found
}
