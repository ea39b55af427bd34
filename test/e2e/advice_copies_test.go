package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/chaos/lab"
)

// moveAway moves the data directories of stopped nodes to a safe place.
func (c *cluster) moveAway(names ...string) {
	c.t.Helper()
	for _, name := range names {
		must(c.t, os.Rename(c.DataDir(name), c.DataDir(name+"-kept")))
	}
}

// stopAll stops the nodes that are running.
func (c *cluster) stopAll() {
	c.t.Helper()
	for _, name := range c.running() {
		c.stop(name)
	}
}

// revert gives a stopped node the disk that copyData has saved.
func (c *cluster) revert(name, snapshot string) {
	c.t.Helper()
	must(c.t, c.ReplaceDisk(name, c.DataDir(snapshot)))
}

// joinAnew starts new nodes without --bootstrap-expect, and returns their API addresses.
func (c *cluster) joinAnew(names ...string) (addrs []string) {
	c.t.Helper()
	for _, name := range names {
		addrs = append(addrs, c.join(name).api)
	}
	return addrs
}

func TestAdviceCopyStopped(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{})
	c.awaitKeys()
	c.copyRunning("n3", "n4")
	clone := c.join("n4")
	clone.ended("copied_node")
	a := c.advice(health.CodeCopyStopped)
	a.says("move its data directory away, and give it a name of its own")
	c.moveAway("n4")
	clone.start()
	a.resolved()
}

// TestAdviceCopyRunning lets a sole voter and its clone both take events before they meet.
func TestAdviceCopyRunning(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Nodes: 1})
	c.stop("n1")
	c.copyData("n1", "clone")
	clone := c.join("clone")
	c.takeEvent(clone.api, "app.clone")
	clone.stop()
	c.start("n1")
	c.appendOne("original")
	clone.start()

	a := c.advice(health.CodeCopyRunning)
	c.takeEvent(clone.api, "app.clone") // neither has given way
	a.says("stop the other", "Move that one's data directory to a safe place")
	clone.stop()
	c.moveAway("clone")
	a.resolved()
}

// TestAdviceCloneRefused copies all disks for staging. Its nodes then reach production, which must stay as it is.
func TestAdviceCloneRefused(t *testing.T) {
	t.Parallel()
	names := []string{"n1", "n2", "n3"}
	c := startCluster(t, lab.Config{})
	c.awaitKeys()
	c.stopAll()
	var clones []*outsider
	for _, name := range names {
		c.copyData(name, "clone-"+name)
		var seeds []string
		for _, other := range clones {
			seeds = append(seeds, "--seeds", other.peerAddr())
		}
		clones = append(clones, c.join("clone-"+name, seeds...))
	}
	for _, clone := range clones {
		c.takeEvent(clone.api, "app.staging")
	}
	for _, clone := range clones {
		clone.stop()
	}
	c.start(names...)
	c.appendOne("production")
	for _, clone := range clones {
		clone.start()
	}

	a := c.advice(health.CodeCloneRefused)
	c.appendOne("beside the clone")
	a.says("Stop that copy")
	for _, clone := range clones {
		clone.stop()
	}
	a.resolved()
	for _, name := range names {
		if id := c.status(name).NodeID; id != c.ids[name] || strings.Contains(string(contents(t, c.LogFile(name))), "the node must") {
			t.Errorf("%s has restarted, or has become %s", name, id)
		}
	}
	c.checkIdentical()
}

func TestAdviceDiskReverted(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{})
	c.awaitKeys()
	// A snapshot whose outbox still has the events of n3's start would show an interrupted start.
	c.await("the three starts to be recorded", func(context.Context) (bool, error) { return c.count("boot.ready") >= 3, nil })
	c.final("n3", c.appendOne("before").Sequence+1)
	c.copyRunning("n3", "snapshot")
	c.stop("n3")
	c.start("n3")
	c.appendOne("later")
	c.stop("n1")
	c.stop("n3")
	c.revert("n3", "snapshot")
	must(t, c.Start("n3"))
	c.barred("n3")
	c.fenced("n3")
	a := c.advice(health.CodeDiskReverted)
	a.says("Start the other voters")
	c.start("n1")
	a.resolved()

	a = c.advice(health.CodeRevertRepaired)
	previous := c.replaced("n3")
	c.final("n1", c.appendOne("after").Sequence+1)
	if trust := a.run("exonode trust export"); !strings.Contains(trust, c.ids["n3"]) || strings.Contains(trust, previous) {
		t.Errorf("the trust file lacks n3's new ID, or has its old one:\n%s", trust)
	}
	blames := regexp.MustCompile(`(?i).*([^/]damage|failing|crashed).*`) // the folder's name stays
	if said := blames.FindString(c.cli(0, "n3", "status", "--details") + string(contents(t, c.LogFile("n3")))); said != "" {
		t.Errorf("a reverted disk is called damaged: %s", said)
	}
}

// TestAdviceDiskRevertedWithoutRepair reverts a node that may not join again by itself.
func TestAdviceDiskRevertedWithoutRepair(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Args: []string{"--no-repair"}})
	c.awaitKeys()
	c.copyRunning("n3", "snapshot")
	c.stop("n3")
	c.start("n3")
	c.stop("n3")
	c.revert("n3", "snapshot")
	must(t, c.Start("n3"))
	c.statusSays("n1", 4, "automatic repair is off")
	a := c.advice(health.CodeDiskReverted)
	a.says("stop it, move its data directory to a safe place, and start it")
	c.stop("n3")
	c.moveAway("n3")
	c.start("n3")
	a.resolved()
}

// TestAdviceDisksReverted restores all nodes from snapshots that were taken one after another.
func TestAdviceDisksReverted(t *testing.T) {
	t.Parallel()
	names := []string{"n1", "n3", "n2"}
	c := startCluster(t, lab.Config{})
	c.awaitKeys()
	for _, name := range names {
		c.appendOne("before the snapshot of " + name)
		c.stop(name) // it saves what it has seen
		c.copyData(name, "snapshot-"+name)
		c.start(name)
	}
	c.stopAll()
	for _, name := range names {
		c.revert(name, "snapshot-"+name)
		must(t, c.Start(name))
	}
	c.barred("n1")
	c.barred("n3")
	c.statusSays("n1", 1, "the disks of n1 and n3 have gone back", "On n2, whose log ends last")

	a := c.advice(health.CodeDisksReverted)
	a.says("Stop all nodes")
	c.stopAll()
	a.run("exonode cluster recover", "DIR", c.DataDir(a.Node))
	c.start(a.Node)
	a.says("move the other nodes' data directories away")
	c.moveAway("n1", "n3")
	a.addrs = append(c.joinAnew("n1", "n3"), c.addr(a.Node))
	c.takeEvent(a.addrs[0], "app.after")
	c.takeEvent(a.addrs[1], "app.after")
	a.resolved()
}

// forkWithClone lets n2 form a quorum with n1, and a clone of n2 one with n3. Each side takes an event of its own kind,
// and makes it final. All nodes are stopped afterwards. It returns the first sequence that can differ.
func (c *cluster) forkWithClone() (split uint64) {
	c.t.Helper()
	c.awaitKeys()
	c.stopAll()
	c.copyData("n2", "clone")
	split = min(c.verifyDisk("n1").Head.Size, c.verifyDisk("n2").Head.Size, c.verifyDisk("n3").Head.Size)
	for _, side := range []string{"n3", "n1"} {
		c.start(side, "n2")
		c.cli(0, side, "submit", "--kind", "app.side."+side, "--data", "{}")
		c.final(side, c.status(side).Head.Size)
		c.stopAll()
		if side == "n3" {
			c.revert("n2", "clone")
		}
	}
	return split
}

func TestAdviceChainSplit(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{})
	least := c.forkWithClone()
	must(t, c.Start("n1"))
	must(t, c.Start("n3"))
	c.statusSays("n1", 1, "the chain has forked at entry")
	a := c.advice(health.CodeChainSplit)
	var split uint64
	if _, err := fmt.Sscanf(a.Text, "the chain has forked at entry %d", &split); err != nil || split < least {
		t.Fatalf("the chains agree up to entry %d, but status says: %s", least, a.Text)
	}

	a.says("Stop all nodes")
	c.stopAll()
	for _, name := range []string{"n1", "n2", "n3"} {
		out, _ := a.shell(a.command("exonode cluster recover", "DIR", c.DataDir(name))...).CombinedOutput() // it ends with "Nothing was done"
		c.contains(string(out), " entries, head hash ")
	}
	saved := filepath.Join(t.TempDir(), "saved.jsonl")
	a.run("exonode export", "DIR", c.DataDir("n3"), "FILE", saved)
	c.contains(string(contents(t, saved)), `"kind":"app.side.n3"`)
	root := func(name string, size uint64) string {
		out := c.says(0, "export", "--data-dir", c.DataDir(name), "--to", fmt.Sprint(size), "--out", saved+".part")
		_, after, _ := strings.Cut(out, "root")
		return strings.Fields(after)[0]
	}
	if root("n1", split) != root("n3", split) || root("n1", split+1) == root("n3", split+1) {
		t.Errorf("entry %d isn't the first that differs", split)
	}
	a.run("exonode cluster recover --data-dir DIR --yes", "DIR", c.DataDir("n1"))
	c.start("n1")
	a.says("Move all other data directories to a safe place")
	c.moveAway("n2", "n3")
	a.addrs = append(c.joinAnew("n2", "n3"), c.addr("n1"))
	c.takeEvent(a.addrs[0], "app.after")
	c.contains(c.says(0, "list", "--addr", a.addrs[0], "--kind", "app.side.n1"), "app.side.n1")
	c.takeEvent(a.addrs[1], "app.after")
	a.resolved()
	c.cli(0, "n1", "verify")

	for _, want := range []string{"0 refused", " 0 sealed"} { // the second run repeats the first
		out, err := a.shell("submit", "--file", saved).CombinedOutput()
		if err != nil {
			t.Fatalf("submit the saved events: %v: %s", err, out)
		}
		c.contains(string(out), want)
	}
	c.contains(c.cli(0, "n1", "list", "--kind", "app.side.n3"), "app.side.n3")
}

// TestAdviceForked gives a follower the disk of a history that the others don't continue.
func TestAdviceForked(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{})
	at := c.appendOne("honest").Sequence
	c.final("n1", at+1)
	c.forge("n3", at, true)
	must(t, c.Start("n3"))
	c.statusSays("n1", 1, fmt.Sprint("the histories split at entry ", at))

	a := c.advice(health.CodeForked)
	a.says("Stop n3")
	c.stop("n3")
	saved := filepath.Join(t.TempDir(), "saved.jsonl")
	export := a.command("exonode export", "DIR", c.DataDir("n3"), "FILE", saved)
	if out, err := a.shell(export...).CombinedOutput(); err != nil { // the chain has the honest history's checkpoint, if n3 got it in time
		a.says("repeat it with --to and that entry's number")
		entry := regexp.MustCompile(`entry (\d+)`).FindSubmatch(out)
		if entry == nil {
			t.Fatalf("the export fails without naming an entry: %s", out)
		}
		a.exonode(append(export, "--to", string(entry[1]))...)
	}
	c.contains(string(contents(t, saved)), `"forged":true`)
	a.says("Move its data directory to a safe place")
	c.moveAway("n3")
	c.start("n3")
	a.resolved()
}

func TestAdviceRehearsal(t *testing.T) {
	t.Parallel()
	var args []string
	c := startCluster(t, lab.Config{Nodes: 1, NodeArgs: func(lab.Node) []string { return args }})
	c.stop("n1")
	args = []string{"--rehearsal"}
	must(t, c.Start("n1"))
	a := c.advice(health.CodeRehearsal)
	a.says("restart the node without --rehearsal")
	c.stop("n1")
	args = nil
	c.start("n1")
	a.resolved()
}
