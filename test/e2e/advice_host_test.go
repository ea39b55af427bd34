package e2e

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/internal/host/hostinfo"
	"github.com/exonode/exonode/node/ledger/segments"
)

// confined returns a program that runs exonode in namespaces of its own, after a shell command has prepared them. namespace
// is a flag of unshare. The test is skipped if the system doesn't allow that.
func confined(t *testing.T, namespace, prepare string) string {
	t.Helper()
	unshare := []string{"--map-root-user", namespace, "sh", "-c", prepare}
	if out, err := exec.CommandContext(t.Context(), "unshare", unshare...).CombinedOutput(); err != nil {
		t.Skipf("needs user namespaces: %v: %s", err, out)
	}
	program := filepath.Join(t.TempDir(), "confined")
	script := fmt.Sprintf("#!/bin/sh\nexec unshare --map-root-user %s sh -c '%s && exec \"$0\" \"$@\"' %s \"$@\"\n", namespace, prepare, exonode)
	must(t, os.WriteFile(program, []byte(script), 0o700))
	return program
}

// awaitConfinement waits until a confined node runs in its namespaces.
func (c *cluster) awaitConfinement(name string) {
	c.t.Helper()
	pid, err := c.PID(name)
	must(c.t, err)
	want, err := filepath.EvalSymlinks(exonode)
	must(c.t, err)
	c.await(name+" to start", func(context.Context) (bool, error) {
		program, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid))
		return program == want, err
	})
}

func TestAdviceDiskLow(t *testing.T) {
	t.Parallel()
	disk := t.TempDir()
	program := confined(t, "--mount", fmt.Sprintf("mount -t tmpfs -o size=200m tmpfs %s && fallocate -l 140m %[1]s/other", disk))
	c := startCluster(t, lab.Config{Nodes: 1, NodeBinary: func(lab.Node) string { return program }, Args: []string{"--data-dir", filepath.Join(disk, "data")}})
	a := c.advice(health.CodeDiskLow)
	a.says("remove other files from it")
	pid, err := c.PID("n1")
	must(t, err)
	must(t, os.Remove(fmt.Sprintf("/proc/%d/root%s/other", pid, disk)))
	a.resolved()
}

// TestAdviceMemoryLow shows the node the files of a cgroup with a low limit.
func TestAdviceMemoryLow(t *testing.T) {
	t.Parallel()
	groups := t.TempDir()
	setLimit := func(bytes int) {
		for _, dir := range []string{groups, filepath.Join(groups, "memory")} { // versions 2 and 1
			must(t, os.MkdirAll(dir, 0o700))
			must(t, os.WriteFile(filepath.Join(dir, "memory.max"), fmt.Appendln(nil, bytes), 0o600))
		}
	}
	setLimit(200 << 20)
	program := confined(t, "--mount", "mount --bind "+groups+" /sys/fs/cgroup")
	c := startCluster(t, lab.Config{Nodes: 1, NodeBinary: func(lab.Node) string { return program }})
	a := c.advice(health.CodeMemoryLow)
	a.says("to 512 MiB or more, and restart the node")
	setLimit(512 << 20)
	c.stop("n1")
	c.start("n1")
	a.resolved()
}

func TestAdviceDataEphemeral(t *testing.T) {
	t.Parallel()
	tempDirIn := func(parent string, ephemeral bool) string {
		dir, err := os.MkdirTemp(parent, "exonode-e2e-")
		if err != nil {
			t.Skip(err)
		}
		t.Cleanup(func() { must(t, os.RemoveAll(dir)) })
		if (hostinfo.Ephemeral(dir) != "") != ephemeral {
			t.Skip("needs /dev/shm in memory, and /var/tmp on a disk")
		}
		return filepath.Join(dir, "data")
	}
	data := tempDirIn("/dev/shm", true)
	onDisk := tempDirIn("/var/tmp", false)
	c := startCluster(t, lab.Config{Nodes: 1, NodeArgs: func(lab.Node) []string { return []string{"--data-dir", data, "--exit-with-stdin=false"} }})
	before := c.appendOne("before")
	a := c.advice(health.CodeDataEphemeral)
	a.says("Keep --data-dir on a disk", "stop the node, and move the directory")
	c.stop("n1")
	if out, err := exec.CommandContext(c.ctx, "mv", data, onDisk).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	data = onDisk
	c.start("n1")
	a.resolved()
	c.holds(before)
}

func TestAdviceSnapshotFailing(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Nodes: 1, Args: shortLogs})
	dir := filepath.Join(c.DataDir("n1"), "raft", "manifests")
	must(t, os.Rename(dir, dir+".moved"))
	must(t, os.WriteFile(dir, nil, 0o600))
	c.pump("load", 100, 100)
	a := c.advice(health.CodeSnapshotFailing)
	a.says(dir, "The node retries automatically")
	must(t, os.Remove(dir))
	must(t, os.Rename(dir+".moved", dir))
	a.resolved()
}

// damageEntry flips a bit in the file that has the event of a source.
func (c *cluster) damageEntry(name, source string) {
	c.t.Helper()
	for _, file := range c.entryFiles(name, "*.data") {
		path := filepath.Join(c.DataDir(name), "ledger", "entries", file)
		at := bytes.Index(contents(c.t, path), []byte(source))
		if at < 0 {
			continue
		}
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		must(c.t, err)
		_, err = f.WriteAt([]byte{source[0] ^ 1}, int64(at))
		must(c.t, err)
		must(c.t, f.Close())
		return
	}
	c.t.Fatalf("%s has no event of %s", name, source)
}

// TestAdviceDamagedEntries damages an entry while only one other node runs, whose copy is damaged too.
func TestAdviceDamagedEntries(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{})
	seq := c.appendOne("victim").Sequence
	c.pump("later", 50, 10)
	for _, name := range c.running() {
		c.final(name, seq+50)
	}
	for _, name := range c.running() {
		c.stop(name) // it writes all entries to its files
	}
	c.start("n2", "n3")
	c.damageEntry("n2", "victim")
	c.damageEntry("n3", "victim")
	_, _ = (&advice{c: c}).shell("cluster", "scrub").Output() // it fails, since it finds the damage
	a := c.advice(health.CodeDamagedEntries)
	a.says("Start the other nodes")
	c.start("n1")
	a.resolved()

	a = c.advice(health.CodeFilesRepaired)
	a.says("Unless you know the cause")
	c.await("the record of the repair", func(context.Context) (bool, error) { return c.count("cluster.repair") > 0, nil })
	c.contains(a.run("exonode list"), "cluster.repair")
	a.healthy()
}

// TestAdviceDamagedEverywhere damages the only copy of an entry.
func TestAdviceDamagedEverywhere(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Nodes: 1})
	seq := c.appendOne("victim").Sequence
	c.pump("later", 50, 10)
	c.final("n1", seq+50)
	backup := filepath.Join(t.TempDir(), "backup")
	c.cli(0, "n1", "backup", "--out", backup)
	c.damageEntry("n1", "victim")
	_, _ = (&advice{c: c}).shell("cluster", "scrub").Output() // it fails, since it finds the damage
	a := c.advice(health.CodeDamagedEntries)
	a.says("If no node has an intact copy", "stop all nodes, move their data directories away")
	c.stop("n1")
	must(t, os.Rename(c.DataDir("n1"), c.DataDir("kept")))
	a.run("exonode restore", "BACKUP", backup, "DIR", c.DataDir("n1"), "FILE", c.ClusterFile())
	c.start("n1")
	a.resolved()
}

// TestAdviceCompressionFailing puts directories in the place of the files that the node will try to write.
func TestAdviceCompressionFailing(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Nodes: 1, Args: []string{"--segment-age", "20s"}})
	size := c.appendOne("before").Sequence
	dir := filepath.Join(c.DataDir("n1"), "ledger", "entries")
	var obstacles []string
	for end := size; end < size+20; end++ { // the node adds entries of its own
		for attempt := range 30 {
			name := fmt.Sprintf("%v.headers.%d.tmp", segments.Range{To: end}, attempt)
			obstacles = append(obstacles, filepath.Join(dir, name))
			must(t, os.MkdirAll(filepath.Join(dir, name, "content"), 0o700))
		}
	}
	a := c.advice(health.CodeCompressionFailing)
	a.says(dir, "The node retries automatically")
	for _, path := range obstacles {
		must(t, os.RemoveAll(path))
	}
	a.resolved()
}
