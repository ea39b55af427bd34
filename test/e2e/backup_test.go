package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/chaos/lab"
)

// TestBackup writes a series from a follower under load, loses every node, and restores the series
// twice: into five nodes, and into one. Earlier receipts must stay valid, and a monitor that saw
// entries after the backup must report recoveries, not a fork.
func TestBackup(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Nodes: 5})
	dir := t.TempDir()
	series, policy, receipt := filepath.Join(dir, "series"), filepath.Join(dir, "policy.txt"), filepath.Join(dir, "receipt")
	watch := func(names ...string) string {
		t.Helper()
		must(t, os.WriteFile(policy, []byte(c.policy(names...).String()), 0o600))
		return c.says(0, "monitor", "http://"+c.addr("n1"), "--trust", policy, "--state", filepath.Join(dir, "monitor"), "--once")
	}
	all := c.running()
	load := c.startLoad("load", 2)
	erased := c.submitSecret("erased")
	c.says(0, "backup", "--addr", c.addr(c.follower()), "--series", series)
	c.redact("n1", erased.sequence)
	kept := c.appendOne("kept")
	c.says(0, "backup", "--addr", c.addr(c.follower()), "--series", series)
	load.stop()
	c.says(0, "receipt", "--addr", c.addr("n1"), fmt.Sprint(kept.Sequence), "--out", receipt)
	c.pump("lost", 20, 10)
	c.final("n1", c.appendOne("lost too").Sequence+1)
	watch(all...)
	oldPolicy := filepath.Join(dir, "old-policy.txt")
	must(t, os.Rename(policy, oldPolicy))

	var epoch uint64
	for _, names := range [][]string{all, {"n1"}} {
		for _, name := range c.running() {
			c.kill(name)
			must(t, os.RemoveAll(c.DataDir(name)))
		}
		args := []string{"restore", series}
		for _, name := range names {
			args = append(args, "--data-dir", c.DataDir(name))
		}
		c.says(0, args...)
		for _, name := range names {
			if c.hasOnDisk(name, erased) {
				t.Errorf("%s has the redacted payload again", name)
			}
		}
		// The founder starts last. The others must wait for it, although they expect to form a cluster.
		names = slices.Clone(names)
		slices.Reverse(names)
		c.start(names...)
		c.client = c.newClient(0)
		c.await("all nodes to vote", func(ctx context.Context) (bool, error) {
			p, err := c.on("n1").TrustPolicy(ctx)
			return err == nil && len(p.Witnesses) == len(names), err
		})
		for _, name := range names {
			c.ids[name] = c.status(name).NodeID
		}
		c.pump("after", 40, 10)
		c.final("n1", c.appendOne("after all").Sequence+1)
		c.checkIdentical()
		c.holds(kept)
		head, err := c.on("n1").Head(c.ctx)
		must(t, err)
		if head.Epoch <= epoch {
			t.Errorf("epoch %d follows epoch %d", head.Epoch, epoch)
		}
		epoch = head.Epoch
		if said := watch(names...); !strings.Contains(said, "behind that had been signed") {
			t.Errorf("the monitor does not tell what is lost:\n%s", said)
		}
		c.says(0, "receipt", "verify", receipt, "--trust", oldPolicy)
		c.says(0, "verify", "--addr", c.addr("n1"), "--trust", policy, "--full-coverage")
	}
}
