package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/test/kit/processes"
)

// withoutStandby runs a program without the flag --standby, which the lab keeps passing after a promotion.
const withoutStandby = `#!/bin/sh
for argument; do
	shift
	[ "$argument" = --standby ] || set -- "$@" "$argument"
done
exec %q "$@"
`

// TestUpgradeFromReleaseAndBack follows "Go back to 0.3.0" in docs/run/upgrade.md under load, after the cluster has used
// what is new. One standby leaves first. The other has become a voter, and so goes back too.
func TestUpgradeFromReleaseAndBack(t *testing.T) {
	long(t)
	released := filepath.Join(t.TempDir(), "exonode")
	must(t, os.WriteFile(released, fmt.Appendf(nil, withoutStandby, processes.Released(t, "64c7dd96")), 0o700))
	upgraded := map[string]bool{"n4": true, "n5": true}
	c := startCluster(t, lab.Config{Args: shortLogs, NodeBinary: func(n lab.Node) string {
		if upgraded[n.Name] {
			return exonode
		}
		return released
	}})
	l := c.startLoad("back", 2)
	restart := func(upgrade bool, names ...string) {
		for _, name := range names {
			c.stop(name)
			upgraded[name] = upgrade
			c.start(name)
			c.statusSays(name, 0, "is healthy")
			l.progress(50)
		}
	}
	restart(true, "n1", "n2", "n3")

	l.lightly(func() {
		for range 2 {
			n, err := c.AddStandby()
			must(t, err)
			c.client = c.newClient(0)
			c.start(n.Name)
			c.statusSays(n.Name, 0, "is healthy")
		}
		c.identify()
		c.cli(0, "n1", "cluster", "promote", "n4", "--yes")
		c.promoted("n4", c.ids["n4"])
		c.cli(0, "n1", "submit", "--kind=app.view", "--actor=staff/7", "--data={}")
		c.contains(c.cli(0, "n1", "redact", "--person=staff/7", "--reason=ticket", "--yes"), "Done")
		store := filepath.Join(t.TempDir(), "store")
		c.followOnce(exonode, "n1", store)

		c.stop("n5")
		c.cli(0, "n1", "cluster", "remove", "n5", "--yes")
		c.gone("n5", c.ids["n5"])
		c.cli(0, "n1", "backup", "unfollow", store)
	})
	restart(false, "n1", "n2", "n3", "n4")

	c.lead("n4")
	l.progress(50)
	l.stop()
	l.check()
	c.checkIdentical()
	if copies, repairs := c.count(catalog.KindClusterCopy), c.count(catalog.KindClusterRepair); copies+repairs > 0 {
		t.Errorf("the chain records %d copies and %d repairs", copies, repairs)
	}
	for _, command := range [][]string{{"status"}, {"verify"}, {"cluster", "scrub"}} {
		cmd := exec.CommandContext(c.ctx, released, append(command, "--addr", c.addr("n1"))...)
		cmd.Env = lab.Environment()
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%s of 0.3.0: %v\n%s", command, err, out)
		}
	}
}
