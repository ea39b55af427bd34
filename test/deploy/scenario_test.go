//go:build linux && deploy

package deploy

import (
	"bytes"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/test/kit/level"
)

// TestScenario takes one cluster through the events of its life. After each, every node must have
// every acknowledged event.
func TestScenario(t *testing.T) {
	level.Nightly(t, "deploy")
	began := time.Now()
	c := &cluster{hosts: newHosts(t), t: t}
	nodes := []int{1, 2, 3}
	without := func(node int) []int { return slices.Delete(slices.Clone(nodes), node-1, node) }
	passed := func(step string) (leader int) {
		t.Helper()
		leader, _ = c.await(nodes...)
		c.submit(nodes...)
		c.hasAll(nodes...)
		t.Logf("%3.0fs: %s; %d nodes have all %d events", time.Since(began).Seconds(), step, len(nodes), len(c.acks))
		return leader
	}

	c.start(released, nodes...)
	leader := passed("formed a cluster")

	c.plug(leader, false)
	c.submit(without(leader)...)
	c.plug(leader, true)
	leader = passed("cut the leader off, and reconnected it")

	c.lose(leader)
	c.start(released, leader)
	c.submit(without(leader)...)
	c.awaitHealthy(leader)
	second := without(leader)[0]
	c.lose(second)
	c.start(released, second)
	c.submit(without(second)...)
	c.awaitHealthy(second)
	passed("lost the leader with its disk, replaced it immediately, and another node once it was healthy")

	c.roll(upgraded, nodes)
	passed("upgraded node by node")
	c.roll(released, nodes)
	passed("downgraded node by node")

	backup := output(t, c.command(4, "backup", "--addr", c.internal(2), "--out", "-"))
	c.lose(nodes...)
	nodes = []int{1, 2, 3, 4, 5}
	for _, node := range nodes {
		restore := c.command(node, "restore", "-", "--data-dir", c.disk(node), fmt.Sprint("--join=", node > 1))
		restore.Stdin = bytes.NewReader(backup)
		output(t, restore)
	}
	c.start(released, nodes...)
	passed("lost all nodes, and restored a backup into five")

	files := map[string][]byte{}
	eventually(t, "wait for a healthy status", func(context.Context) error { return c.follow("To run a command", files) })
	must(t, c.follow("To back up", files))
	truncated := map[string][]byte{"monday.backup": files["monday.backup"][:1000]}
	c.refuses("To restore", truncated, "damaged")
	c.hasAll(nodes...)
	must(t, c.follow("To restore", files))
	passed("backed up and restored as the compose file says")

	must(t, c.follow("To start that service", files))
	eventually(t, "wait for the first part", func(context.Context) error {
		status, err := c.typed(nil, "run", "--rm", "-T", "cli", "status", "--output=json")
		if err == nil && !bytes.Contains(status, []byte(`/backups"`)) {
			err = fmt.Errorf("the status lacks the backup: %s", status)
		}
		return err
	})
	c.chooseSeries()
	c.hasAll(nodes...)
	must(t, c.follow("To go back to that backup", files))
	passed("ran the service backup, and restored a series of its directory")
}

// chooseSeries tries wrong values for the compose file's variables, and leaves them set to the only series.
func (c *cluster) chooseSeries() {
	const paragraph = "To go back to that backup"
	c.t.Setenv("RESTORE_FLAGS", "--until 2001-01-01T00:00:00Z")
	failure := c.refuses(paragraph, nil, "old enough")
	c.t.Setenv("RESTORE_FLAGS", "--until 2101-01-01T00:00:00Z")
	c.t.Setenv("RESTORE_SERIES", "20270310T080000Z-k3w7q2ab")
	c.refuses(paragraph, nil, "is none")
	c.t.Setenv("RESTORE_SERIES", regexp.MustCompile(`\d{8}T\d{6}Z-\w{8}`).FindString(failure))
}

// refuses checks that the commands under a paragraph fail with some words, and returns the error's text.
func (c *cluster) refuses(paragraph string, files map[string][]byte, words string) string {
	c.t.Helper()
	err := c.follow(paragraph, files)
	if err == nil || !strings.Contains(err.Error(), words) {
		c.t.Fatalf("%s: got %v, want an error with %q", paragraph, err, words)
	}
	return err.Error()
}

// roll changes the build of one node after the other, under load.
func (c *cluster) roll(to build, nodes []int) {
	_, before := c.await(nodes...)
	pause := c.underLoad(func() {
		for _, node := range nodes {
			c.stop(node)
			c.start(to, node)
			if _, now := c.await(nodes...); now[node] == before[node] {
				c.t.Fatalf("node %d still runs version %s", node, now[node])
			}
		}
	})
	c.t.Logf("the longest write took %v", pause.Round(time.Millisecond))
	if pause >= *maxPause {
		c.t.Errorf("want less than %v", *maxPause)
	}
}
