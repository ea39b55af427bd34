package guard

import (
	"os"
	"path/filepath"
	"strings"
)

// Cause returns the text of an error, without the client's advice to start a new cluster. That cluster would
// know neither the agent's token nor its policy.
func Cause(err error) string {
	return strings.Replace(err.Error(), "; check the addresses, or start a cluster with `exonode dev`", "", 1)
}

// restart returns the command that continues the trial cluster to which the token belongs, or "" if it has none.
func (g *Guard) restart() string {
	token, _ := filepath.Abs(g.tokenFile)
	dir := filepath.Dir(filepath.Dir(token))
	if _, err := os.Stat(filepath.Join(dir, "lab.json")); err != nil || g.tokenFile == "" {
		return ""
	}
	return "`exonode dev --data-dir " + Quote(dir) + "` (with --principals and --tls, if it had them)"
}

// revive says how the user gets an answer from the cluster again.
func (g *Guard) revive() string {
	if command := g.restart(); command != "" {
		return "The user can start the trial cluster again in their own terminal, with " + command + "."
	}
	return "The user can check the cluster with `exonode status`. A trial cluster starts again with `exonode dev --data-dir` and its directory."
}
