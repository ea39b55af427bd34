package e2e

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/test/kit/level"
	"github.com/exonode/exonode/test/kit/processes"
)

// followOnce runs a following backup until it is up to date.
func (c *cluster) followOnce(program, name, store string) {
	writer := exec.CommandContext(c.ctx, program, "backup", "follow", store, "--addr", c.addr(name))
	stderr, err := writer.StderrPipe()
	must(c.t, err)
	must(c.t, writer.Start())
	for lines := bufio.NewScanner(stderr); lines.Scan(); {
		c.t.Log(lines.Text())
		if strings.Contains(lines.Text(), "up to date") {
			must(c.t, writer.Process.Signal(os.Interrupt))
		}
	}
	must(c.t, writer.Wait())
}

// TestUpgradeFromReleaseWithFollowingBackups lets the writers and nodes of the release and of this build take turns.
func TestUpgradeFromReleaseWithFollowingBackups(t *testing.T) {
	level.Nightly(t, "upgrades")
	released := processes.Released(t)
	programs := map[string]string{"n1": released, "n2": released, "n3": exonode}
	c := startCluster(t, lab.Config{Binary: released, NodeBinary: func(n lab.Node) string { return programs[n.Name] }})
	store := filepath.Join(t.TempDir(), "store")
	for _, writer := range []string{exonode, released, exonode} {
		for _, name := range []string{"n1", "n3"} {
			c.cli(0, name, "submit", "--kind", "app.note", "--data", "{}")
			c.followOnce(writer, name, store)
		}
	}
	if status := c.cli(0, "n3", "status"); strings.Count(status, "verified, in "+store) != 1 || strings.Contains(status, "backup_") {
		t.Errorf("want one backup without a problem:\n%s", status)
	}
	if headers, _ := filepath.Glob(filepath.Join(store, "series-*")); len(headers) != 1 {
		t.Errorf("the writers haven't continued each other's series: %q", headers)
	}

	c.stop("n3")
	programs["n3"] = released
	c.start("n3")
	c.cli(0, "n3", "ready", "--wait")
	c.contains(c.cli(0, "n3", "status"), store)
	if out, err := exec.CommandContext(c.ctx, released, "restore", store, "--data-dir", t.TempDir()).CombinedOutput(); err != nil {
		t.Errorf("the release can't restore the series: %v: %s", err, out)
	}
}
