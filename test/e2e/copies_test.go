package e2e

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/damage"
)

// statusSays waits until status exits with a status, and prints all texts.
func (c *cluster) statusSays(name string, status int, texts ...string) {
	c.t.Helper()
	c.await(fmt.Sprintf("status to say %q", texts), func(context.Context) (bool, error) {
		cmd := exec.CommandContext(c.ctx, exonode, "status", "--addr", c.addr(name))
		cmd.Env = lab.Environment()
		out, err := cmd.CombinedOutput()
		lacks := func(text string) bool { return !strings.Contains(string(out), text) }
		return cmd.ProcessState.ExitCode() == status && !slices.ContainsFunc(texts, lacks), fmt.Errorf("%w: %s", err, out)
	})
}

// peerAddr returns the address at which the node listens for peers.
func (o *outsider) peerAddr() string { return o.args[slices.Index(o.args, "--peer-listen")+1] }

// takeEvent waits until the node at an API address has acknowledged an event of a kind.
func (c *cluster) takeEvent(addr, kind string) {
	c.t.Helper()
	c.await(addr+" to listen", func(ctx context.Context) (bool, error) {
		_, err := c.metricAt(ctx, addr, "exonode_barred")
		return err == nil, err
	})
	c.says(0, "submit", "--addr", addr, "--timeout", "1m", "--kind", kind, "--data", "{}")
}

// copyRunning copies a node's disk, as a snapshot of its machine would.
func (c *cluster) copyRunning(from, to string) {
	c.t.Helper()
	must(c.t, c.Pause(from))
	c.copyData(from, to)
	must(c.t, c.Resume(from))
}

// barred waits until a node runs with a bar.
func (c *cluster) barred(name string) {
	c.t.Helper()
	c.await(name+" to be barred", func(ctx context.Context) (bool, error) {
		v, err := c.tryMetric(ctx, name, "exonode_barred")
		return v == 1, err
	})
}

// TestClonedNode starts a copy of a voter's disk on a fourth host, and then follows the remedy.
func TestClonedNode(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{})
	c.appendOne("before")
	c.copyRunning("n3", "n4")
	seat := c.Nodes()[2].Peer
	clone := c.join("n4")
	clone.ended("copied_node")
	c.statusSays("n3", 4, "n3 at "+seat+" keeps its seat, and a copy at 127.0.0.1")
	if c.metric("n1", "exonode_node_copies")+c.metric("n2", "exonode_node_copies") == 0 {
		t.Error("no metric shows the copy")
	}
	c.await("the record", func(context.Context) (bool, error) { return c.count(catalog.KindClusterCopy) > 0, nil })

	for _, name := range []string{"n1", "n2"} {
		c.await(name+" to forget the copy's address", func(context.Context) (bool, error) {
			c.appendOne("after")
			return !slices.ContainsFunc(c.status(name).Members, func(m client.Member) bool { return m.PeerAddr == clone.peerAddr() }), nil
		})
	}

	// It remembers, even if the original is down.
	c.stop("n3")
	before := fingerprint(t, clone.data)
	clone.start()
	clone.ended(seat)
	if !maps.Equal(before, fingerprint(t, clone.data)) {
		t.Error("the copy's second start changed its directory")
	}
	c.start("n3")
	if id := c.status("n3").NodeID; id != c.ids["n3"] {
		t.Errorf("the original has become %s", id)
	}

	must(t, os.Rename(clone.data, c.DataDir("kept")))
	clone.start()
	clone.memberID("n4")
	c.statusSays("n3", 0, "is healthy")
	c.recovers(0, "--data-dir", c.DataDir("kept"), "--yes") // it may be all that is left one day
	c.says(0, "verify", "--data-dir", c.DataDir("kept"))
}

// TestRevertedNode reverts a voter to a snapshot. It joins again once the other voters form a quorum.
func TestRevertedNode(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{})
	c.awaitKeys()
	c.stop("n3")
	c.copyData("n3", "snapshot")
	c.lead("n2") // so that it meets n3's next run
	c.start("n3")
	c.appendOne("later")
	c.stop("n3")
	must(t, os.RemoveAll(c.DataDir("n3")))
	c.copyData("snapshot", "n3")
	c.stop("n1")
	c.stop("n2")
	must(t, c.Start("n2")) // it knows only what it has saved
	must(t, c.Start("n3"))
	c.barred("n3")
	c.logged("n3", "this node's disk is older than its peers know it to be")
	c.fenced("n3")

	// The bar outlasts a restart, and the accuser's silence.
	c.stop("n2")
	c.stop("n3")
	must(t, c.Start("n3"))
	c.barred("n3")
	c.statusSays("n3", 1, "n3 doesn't vote, since n2 has seen more of it", "no other node responds")

	c.start("n1", "n2")
	must(t, c.WaitReady(c.ctx, "n3"))
	previous := c.replaced("n3")
	if r := c.repaired("n3", "raft", damage.Rejoin); r.PreviousNodeID != previous {
		t.Errorf("the repair is %+v, want the previous ID %s", r, previous)
	}
	c.checkIdentical()
	c.statusSays("n3", 0, "n3 took a new ID")
	blames := regexp.MustCompile(`(?i).*([^/]damage|failing|crashed).*`) // the folder's name stays
	if said := blames.FindString(c.cli(0, "n3", "status") + string(contents(t, c.LogFile("n3")))); said != "" {
		t.Errorf("a reverted disk is called damaged: %s", said)
	}
	if copies := c.count(catalog.KindClusterCopy); copies > 0 {
		t.Errorf("the chain records %d copies", copies)
	}
}

// TestClonedSoleVoter clones a cluster's only node, as if to add a second.
func TestClonedSoleVoter(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Nodes: 1})
	c.stop("n1")
	c.copyData("n1", "cold")
	c.start("n1")
	c.appendOne("before")
	c.copyRunning("n1", "hot")
	for _, name := range []string{"cold", "hot"} {
		clone := c.join(name)
		clone.ended("copied_node")
		c.statusSays("n1", 4, "a copy at "+clone.peerAddr()+" has stopped")
	}
}

// TestSnapshotOfFounder starts a disk from the time when its node was the only voter: beside the original, and in its place.
func TestSnapshotOfFounder(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Nodes: 1})
	c.stop("n1")
	c.copyData("n1", "clone")
	c.copyData("n1", "snapshot")
	c.start("n1")
	n2, n3 := c.join("n2"), c.join("n3")
	c.promoted("n2", n2.memberID("n2"))
	c.promoted("n3", n3.memberID("n3"))
	before := c.verifyDisk("clone").Head
	c.join("clone").ended("copied_node")
	c.statusSays("n1", 4, "keeps its seat")
	if after := c.verifyDisk("clone").Head; after != before {
		t.Errorf("the clone's chain has grown from %v to %v", before, after)
	}

	c.kill("n1")
	reverted := c.join("snapshot", "--seeds", n2.peerAddr())
	c.await("the snapshot to join again", func(context.Context) (bool, error) {
		return strings.Contains(string(contents(t, c.LogFile("snapshot"))), "caught up, and deleted the state"), nil
	})
	c.contains(reverted.log(), "older than its peers know it to be")
}

// TestOldCloneOfSoleVoter starts a disk from before the cluster shrank to one node. That node keeps its seat.
func TestOldCloneOfSoleVoter(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Nodes: 2})
	c.copyRunning("n1", "old")
	c.cli(0, "n2", "cluster", "leave", "--yes")
	<-c.Ended()
	c.join("old", "--peer-listen", c.Nodes()[1].Peer) // one of n1's seeds
	c.statusSays("n1", 1, "two hosts have the same identity")
	c.cli(0, "n1", "submit", "--kind", "test.event", "--data", "{}")
}

// TestClonedImage starts two hosts from an image whose node had already made its key. Neither stops.
func TestClonedImage(t *testing.T) {
	t.Parallel()
	c := newCluster(t, lab.Config{})
	must(t, c.Start("n1"))
	c.statusSays("n1", 1, "not formed")
	c.stop("n1")
	c.copyData("n1", "n2")
	must(t, c.Start("n1"))
	must(t, c.Start("n2"))
	for _, name := range []string{"n1", "n2"} {
		c.statusSays(name, 1, "two hosts have the same identity", c.Nodes()[0].Peer, c.Nodes()[1].Peer)
	}
	c.stop("n2")
	must(t, os.RemoveAll(c.DataDir("n2")))
	must(t, c.Start("n2"))
	c.start("n3")
	c.statusSays("n1", 0, "is healthy")
}

// TestWokenSoleVoter starts a hung node's disk elsewhere, and lets it take an event. The old process then wakes, with a
// request waiting for it.
func TestWokenSoleVoter(t *testing.T) {
	t.Parallel()
	elsewhere := freeAddr(t)
	c := startCluster(t, lab.Config{Nodes: 1, Args: []string{"--seeds", elsewhere}})
	c.appendOne("before")
	must(t, c.Pause("n1"))
	c.copyData("n1", "moved")
	moved := c.join("moved", "--peer-listen", elsewhere)
	c.takeEvent(moved.api, "app.moved")

	waiting, err := net.Dial("tcp", c.addr("n1"))
	must(t, err)
	defer waiting.Close()
	event := "ce-specversion: 1.0\r\nce-source: test\r\nce-id: late\r\nce-type: app.late\r\ncontent-type: application/json\r\n"
	_, err = fmt.Fprintf(waiting, "POST /v1/events HTTP/1.1\r\nHost: %s\r\nConnection: close\r\n%scontent-length: 2\r\n\r\n{}", c.addr("n1"), event)
	must(t, err)
	must(t, c.Resume("n1"))
	if answer, _ := io.ReadAll(waiting); bytes.HasPrefix(answer, []byte("HTTP/1.1 2")) { // the process may reset the connection
		t.Errorf("the old process has acknowledged an event: %s", answer)
	}
	c.ends("n1", 3, "copied_node", elsewhere)
	c.contains(c.says(0, "list", "--addr", moved.api, "--kind", "app.moved"), "app.moved")
}

// TestBarByCopyEnds lets the clone of a hung node bar an idle peer. The bar ends when the original answers again.
func TestBarByCopyEnds(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Nodes: 2})
	c.awaitKeys()
	c.stop("n2")
	must(t, c.Pause("n1"))
	cloneOf := func(name string, args ...string) *outsider {
		c.copyData(name, "clone-"+name)
		return c.join("clone-"+name, args...)
	}
	first := cloneOf("n1")
	second := cloneOf("n2", "--seeds", first.peerAddr())
	c.takeEvent(first.api, "app.staging")
	second.stop()

	must(t, c.Start("n2"))
	first.stop()
	first.start() // it looks for its peer at the old address again
	c.barred("n2")
	c.statusSays("n2", 1, "a copy of it has caused this")
	first.stop()
	must(t, c.Resume("n1"))
	must(t, c.WaitReady(c.ctx, "n1", "n2"))
	c.logged("n2", "the process that barred this node was a copy")
	if id := c.status("n2").NodeID; id != c.ids["n2"] {
		t.Errorf("n2 has become %s", id)
	}
	c.appendOne("after")
	c.checkIdentical()
}
