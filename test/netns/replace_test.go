//go:build linux && netns

package netns_test

import (
	"os"
	"strings"
	"testing"
	"time"
)

const threeSeeds = "10.77.0.1,10.77.0.2,10.77.0.3"

// TestLostDisk restarts a machine with an empty disk, under the same name and address. The cluster
// must replace the lost voter, and then survive the loss of another one.
func TestLostDisk(t *testing.T) {
	ctx := bounded(t, 3*time.Minute)
	c := newCluster(ctx, t, newNet(ctx, t))
	nodes := c.nodes(ctx, 1, 3, "--seeds", threeSeeds, "--bootstrap-expect", "3")
	formed(ctx, t, nodes...)
	lost := nodes[2]
	lost.kill()
	if err := os.RemoveAll(lost.data); err != nil {
		t.Fatal(err)
	}
	lost.restart()
	awaitReady(ctx, t, lost)
	awaitVoters(ctx, t, nodes) // exactly these three
	nodes[1].kill()
	nodes[0].submit(ctx, "after the second loss")
}

// TestAnotherAddress checks that a node is found again after its address changes while it runs.
func TestAnotherAddress(t *testing.T) {
	ctx := bounded(t, 3*time.Minute)
	c := newCluster(ctx, t, newNet(ctx, t))
	nodes := c.nodes(ctx, 1, 3, "--seeds", threeSeeds, "--bootstrap-expect", "3")
	formed(ctx, t, nodes...)
	lead, others := leader(ctx, t, nodes...)
	if err := others[0].host.Readdress(ctx, "10.77.0.99"); err != nil {
		t.Fatal(err)
	}
	others[1].kill() // so that the leader needs the node that moved
	last := lead.submit(ctx, "moved").Sequence
	sameChain(ctx, t, last+1, lead, others[0])
	for _, m := range lead.mustStatus(ctx).Members {
		if m.NodeID == others[0].id && !strings.HasPrefix(m.PeerAddr, "10.77.0.99:") {
			t.Errorf("the node that moved is shown at %s", m.PeerAddr)
		}
	}
}

// TestSharedAddress makes all nodes announce one address, as behind a router. They know each
// other's own addresses as seeds, so they must form a cluster and stay in it.
func TestSharedAddress(t *testing.T) {
	ctx := bounded(t, 2*time.Minute)
	c := newCluster(ctx, t, newNet(ctx, t))
	nodes := c.nodes(ctx, 1, 3, "--seeds", threeSeeds, "--bootstrap-expect", "3", "--advertise", "203.0.113.5")
	formed(ctx, t, nodes...)
	nodes[2].kill()
	nodes[2].restart()
	formed(ctx, t, nodes...)
	gossiping(ctx, t, nodes...)
}
