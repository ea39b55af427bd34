package e2e

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chaos/lab"
)

// ownKeys returns the files with a node's identity key and cosigning keys.
func (c *cluster) ownKeys(name string) (keys [][]byte) {
	c.t.Helper()
	for _, pattern := range []string{"identity/*", "keys/cosign*"} {
		paths, err := filepath.Glob(filepath.Join(c.DataDir(name), pattern))
		must(c.t, err)
		for _, path := range paths {
			keys = append(keys, contents(c.t, path))
		}
	}
	return keys
}

// copyData copies the data directory of a stopped node, for a node with another name.
func (c *cluster) copyData(from, to string) {
	c.t.Helper()
	must(c.t, os.CopyFS(c.DataDir(to), os.DirFS(c.DataDir(from))))
	must(c.t, filepath.WalkDir(c.DataDir(to), func(path string, _ fs.DirEntry, _ error) error { return os.Chmod(path, 0o700) }))
}

// TestNodeKeyRotation rotates the keys of all nodes under load. No write may fail.
func TestNodeKeyRotation(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{})
	names := []string{"n1", "n2", "n3"}
	file := func(name string) string { return filepath.Join(c.Dir(), name) }
	rotate := func(status int, args ...string) string {
		t.Helper()
		return c.cli(status, "n1", append([]string{"cluster", "rotate-node-key"}, args...)...)
	}
	l := c.startLoad("node-keys", 3)
	l.progress(30)
	before := c.policy(names...)
	must(t, os.WriteFile(file("before.txt"), []byte(before.String()), 0o600))
	early, err := c.client.Receipt(c.ctx, c.appendOne("early").Sequence, true)
	must(t, err)
	c.stop("n3")
	c.copyData("n3", "copy")
	c.start("n3")

	rotate(2)
	rotate(2, "--all", "n1")
	old := make(map[string][][]byte)
	for _, name := range names {
		old[name] = c.ownKeys(name)
	}
	rotate(0, "--all")
	for _, name := range names {
		now := c.ownKeys(name)
		if len(now) != 2 || bytes.Contains(now[0], old[name][0]) || bytes.Equal(now[1], old[name][1]) {
			t.Errorf("%s still has an old key, among %d", name, len(now))
		}
	}
	l.progress(30)
	if text := c.cli(1, "n1", "check", "--cluster", c.ClusterFile(), "--data-dir", c.DataDir("copy"), "--seeds", c.Nodes()[0].Peer,
		"--peer-listen", freeAddr(t), "--gossip-listen", freeAddr(t), "--api-listen", freeAddr(t)); !strings.Contains(text, "from before a rotation") {
		t.Errorf("check misses that the copy can't start:\n%s", text)
	}
	l.lightly(func() { c.join("copy").ended("retired_key") })
	l.progress(30)

	// n3 misses two rotations of each of the others, which have no voter to spare.
	c.kill("n3")
	if text := rotate(4, "--all"); strings.Count(text, "were not rotated") != 1 {
		t.Errorf("n3 is down, but the output is:\n%s", text)
	}
	rotate(0, "n1", "n2")
	c.start("n3")
	for _, name := range names {
		c.kill(name)
		c.start(name)
		l.progress(30)
	}
	l.stop()
	l.check()
	for _, name := range names {
		if m, err := c.member(c.ctx, c.ids[name]); err != nil || m.Name != name || m.Suffrage != "voter" {
			t.Errorf("%s is now %+v, %v", name, m, err)
		}
	}

	// A receipt verifies under the policy of its time, and the old policy leads to the new one.
	late, err := c.client.Receipt(c.ctx, c.appendOne("late").Sequence, true)
	must(t, err)
	c.cli(0, "n1", "export", "--out", file("chain.bin"))
	c.cli(0, "n1", "trust", "follow", "--trust", file("before.txt"), "--file", file("chain.bin"), "--out", file("after.txt"))
	c.cli(0, "n1", "verify", "--trust", file("before.txt"), "--file", file("chain.bin"))
	after, err := checkpoint.ParsePolicy(contents(t, file("after.txt")))
	must(t, err)
	_, err = early.Verify(before)
	must(t, err)
	_, err = late.Verify(after)
	must(t, err)
	if _, err := late.Verify(before); err == nil {
		t.Error("the old keys still sign checkpoints")
	}

	// A node with an empty ledger trusts the rotated members.
	c.join("n4").memberID("n4")
	rotate(0, "n4")
}
