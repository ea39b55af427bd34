package e2e

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/fsm"
)

// TestRestore follows "Restore a copy of a data directory" in docs/repair/restore.md: all nodes are lost, and one
// starts again from its backup. It does so twice, with the same backup. A monitor that saw entries
// after the backup must report recoveries, not a fork.
func TestRestore(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{})
	data, backup := c.DataDir("n1"), filepath.Join(t.TempDir(), "n1")
	copied := func(from, to string) {
		t.Helper()
		must(t, os.RemoveAll(to))
		if out, err := exec.CommandContext(c.ctx, "cp", "-a", from, to).CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	c.final("n1", c.appendOne("kept").Sequence+1)
	c.awaitKeys()
	c.stop("n1")
	copied(data, backup)
	must(t, os.RemoveAll(filepath.Join(backup, "signed")))
	c.start("n1")

	dir := t.TempDir()
	newest := filepath.Join(dir, "newest.txt")
	policy := filepath.Join(dir, "policy.txt")
	watch := func(names ...string) string {
		t.Helper()
		must(t, os.WriteFile(policy, []byte(c.policy(names...).String()), 0o600))
		return c.says(0, "monitor", "http://"+c.Nodes()[0].API, "--trust", policy, "--state", filepath.Join(dir, "monitor"), "--once")
	}
	c.pump("lost", 20, 10)
	final := c.final("n1", c.appendOne("lost too").Sequence+1)
	watch("n1", "n2", "n3")
	for _, n := range c.Nodes() {
		c.kill(n.Name)
	}

	var epoch uint64
	for round := range 2 {
		copied(backup, data)
		must(t, os.WriteFile(newest, final.Bytes(), 0o600))
		if said := c.recovers(0, "--data-dir", data, "--checkpoint", newest, "--reason", "restored", "--yes"); strings.Contains(said, "log key") {
			t.Errorf("the log has another key:\n%s", said)
		}
		c.start("n1")
		c.pump("after", 40, 10) // more than was lost
		final = c.final("n1", c.appendOne("after all").Sequence+1)
		head, err := c.on("n1").Head(c.ctx)
		if err != nil || head.Epoch%fsm.EpochsPerLedger == 0 || head.Epoch <= epoch {
			t.Errorf("epoch %d follows %d, %v", head.Epoch, epoch, err)
		}
		epoch = head.Epoch
		if said := watch("n1"); !strings.Contains(said, "behind that had been signed") {
			t.Errorf("the monitor does not tell what is lost:\n%s", said)
		}
		if round == 0 {
			c.kill("n1")
		}
	}
	c.join("n4").memberID("n4") // with an empty directory
	c.final("n1", c.appendOne("with n4").Sequence+1)
}

// awaitKeys waits until each node has the log's key, and the entries with all nodes' keys and names. A new cluster is
// ready a moment before that. A disk that is copied in between can't sign checkpoints, or knows its peers only by ID.
func (c *cluster) awaitKeys() {
	c.t.Helper()
	for _, n := range c.Nodes() {
		c.await(n.Name+" to have the log's key", func(context.Context) (bool, error) {
			keys, err := filepath.Glob(filepath.Join(c.DataDir(n.Name), "keys", "log-*.key"))
			return len(keys) > 0, err
		})
		c.policyAt(n.Name, len(c.Nodes()))
	}
}
