package health

import (
	"regexp"
	"strings"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
)

var oldIncompatible = regexp.MustCompile(`^node (\S+) runs an incompatible build \(([^)]*)\)\. ?`)

// archiveText returns a problem's text. Nodes of release a88cfd9c advise deleting objects that may be the only copy.
func archiveText(p *exonodev1.ArchiveProblem) string {
	return strings.TrimSuffix(p.GetText(), ": move or delete it, and its .headers")
}

// warningParts returns why the builds of a node's peers are incompatible, by node ID, and the rest of its warning.
// Nodes up to release a88cfd9c send only the whole warning, which starts with a sentence per peer.
func warningParts(s *exonodev1.StatusResponse) (why map[string]string, rest string) {
	if len(s.GetIncompatibleBuilds()) > 0 {
		return s.GetIncompatibleBuilds(), s.GetOtherWarning()
	}
	why, rest = make(map[string]string), s.GetWarning()
	for m := oldIncompatible.FindStringSubmatch(rest); m != nil; m = oldIncompatible.FindStringSubmatch(rest) {
		why[m[1]], rest = m[2], rest[len(m[0]):]
	}
	return why, rest
}
