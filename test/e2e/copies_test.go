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
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/test/kit/level"
)

// These tests need a process that really exits, pauses or replaces itself. test/stories has the other stories about copies.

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
	level.Smoke(t)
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
