package e2e

import (
	"regexp"
	"testing"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/test/kit/processes"
)

// TestUpgradeFromReleaseWithStandby checks that voters of 0.3.0 don't promote a standby. They would do so before they
// have promoted two nodes that join later.
func TestUpgradeFromReleaseWithStandby(t *testing.T) {
	long(t)
	released := processes.Released(t, "64c7dd96")
	c := startCluster(t, lab.Config{Nodes: 1, NodeBinary: func(n lab.Node) string {
		if n.Standby {
			return exonode
		}
		return released
	}})
	for _, add := range []func() (lab.Node, error){c.AddStandby, c.Add, c.Add} {
		n, err := add()
		must(t, err)
		c.start(n.Name)
		c.cli(0, n.Name, "ready", "--wait")
	}
	c.cli(0, "n2", "submit", "--kind", "app.note", "--data", "{}")
	members := c.cli(0, "n1", "cluster", "members")
	for _, row := range []string{`n2 +\S+ +(standby|nonvoter) `, `n4 +\S+ +voter `} {
		if !regexp.MustCompile(row).MatchString(members) {
			t.Errorf("no row matches %q:\n%s", row, members)
		}
	}
}
