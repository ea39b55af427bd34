package stories

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/files/damage"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/test/sim"
)

// TestRevertedNode reverts a voter to a snapshot. It joins again once the other voters form a quorum.
func TestRevertedNode(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		nodes := t.StartCluster(3)
		n1, n2, n3 := nodes[0], nodes[1], nodes[2]
		previous := n3.Process().NodeID()
		awaitKeys(t, nodes)
		n3.Stop()
		snapshot := n3.CopyDisk()
		lead(t, n2) // so that it meets n3's next run
		t.Start(n3)
		submit(t, n1, 1)
		n3.Stop()
		n3.SetDisk(snapshot)
		n1.Stop()
		n2.Stop()
		n2.Start() // it knows only what it has saved
		n3.Start()
		fenced(t, n3, barred)
		logged(t, n3, "this node's disk seems to have gone back to an earlier state")

		// The bar outlasts a restart, and the accuser's silence.
		n2.Stop()
		n3.Stop()
		n3.Start()
		fenced(t, n3, barred)
		statusSays(t, n3, health.Down, "n3 doesn't vote, since n2 has seen more of it", "no other node responds")

		t.Start(n1, n2)
		t.Await(n3.Ready)
		t.AwaitWhole()
		repair := awaitRepair(t, n3)
		rejoined := repair.Remedy == string(damage.Rejoin) && strings.HasPrefix(repair.File, "raft") && repair.Found != ""
		if !rejoined || repair.PreviousNodeID != previous || repair.NodeID == previous {
			t.Errorf("the repair is %+v, want a new ID for %s", repair, previous)
		}
		sameChain(t, n1, n2)
		sameChain(t, n1, n3)
		report := statusSays(t, n3, health.Healthy, "n3 took a new ID")
		blames := regexp.MustCompile(`(?i).*([^/]damage|failing|crashed).*`) // the folder's name stays
		if said := blames.FindString(report + n3.Log()); said != "" {
			t.Errorf("a reverted disk is called damaged: %s", said)
		}
		if copies := entries(t, n1, catalog.KindClusterCopy); len(copies) > 0 {
			t.Errorf("the chain records %d copies", len(copies))
		}
	})
}

// awaitRepair waits until the chain records a repair of a node.
func awaitRepair(t *sim.T, n *sim.Node) (repair catalog.ClusterRepair) {
	t.Helper()
	t.Await(func() error {
		for _, record := range entries(t, n, catalog.KindClusterRepair) {
			envelope, err := chain.DecodeEnvelope(record.Envelope)
			t.Must(err)
			t.Must(json.Unmarshal(envelope.Payload, &repair))
			if repair.NodeID == n.Process().NodeID() {
				return nil
			}
		}
		return errors.New("the chain records no repair")
	})
	return repair
}

// TestSnapshotOfFounder starts a disk from the time when its node was the only voter: beside the original, and in its place.
func TestSnapshotOfFounder(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		founder := t.StartCluster(1)[0]
		founder.Stop()
		snapshot := founder.CopyDisk()
		joiner := t.AddNode(founder)
		t.Start(founder, joiner, t.AddNode(founder))
		t.AwaitWhole()

		clone := t.AddNode(founder)
		clone.SetDisk(snapshot)
		before := headOnDisk(t, clone)
		clone.Start()
		if err := clone.Ended(); !errors.Is(err, datadir.ErrCopy) {
			t.Errorf("the clone has ended with %v", err)
		}
		statusSays(t, founder, health.Degraded, "keeps its seat")
		if after := headOnDisk(t, clone); after != before {
			t.Errorf("the clone's chain has grown from %v to %v", before, after)
		}

		founder.Crash()
		reverted := t.AddNode(founder, joiner)
		reverted.SetDisk(snapshot)
		reverted.Start()
		logged(t, reverted, "gone back to an earlier state", "caught up, and deleted the state")
	})
}

// headOnDisk verifies the chain of a node that is down, and returns its head.
func headOnDisk(t *sim.T, n *sim.Node) chain.Head {
	t.Helper()
	store, err := ledger.OpenReadOnly(filepath.Join(n.Config.DataDir, "ledger"), ledger.Options{})
	t.Must(err)
	defer store.Close()
	report, err := chain.Verify(t.Context(), store.Source(), chain.VerifyOptions{Check: fsm.NewReplay().Check})
	t.Must(err)
	return report.Head
}

// TestOldCloneOfSoleVoter starts a disk from before the cluster shrank to one node. That node keeps its seat.
func TestOldCloneOfSoleVoter(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		nodes := t.StartCluster(2)
		stays, goes := nodes[0], nodes[1]
		old := stays.CopyDisk()
		t.Must(goes.Process().Leave(t.Context(), nodeapi.Caller{Principal: "local"}))
		if err := goes.Ended(); err != nil && !errors.Is(err, membership.ErrRemoved) {
			t.Fatalf("the node that left has ended with %v", err)
		}
		goes.SetDisk(old) // its machine is one of the other's seeds
		goes.Start()
		statusSays(t, stays, health.Down, "two hosts have the same identity")
		submit(t, stays, 1)
	})
}

// TestClonedImage starts two hosts from an image whose node had already made its key. Neither stops.
func TestClonedImage(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		nodes := t.AddCluster(3)
		n1, n2, n3 := nodes[0], nodes[1], nodes[2]
		n1.Start()
		statusSays(t, n1, health.Down, "not formed")
		n1.Stop()
		n2.SetDisk(n1.CopyDisk())
		n1.Start()
		n2.Start()
		for _, n := range nodes[:2] {
			statusSays(t, n, health.Down, "two hosts have the same identity", n1.Config.Listen.Peer, n2.Config.Listen.Peer)
		}
		n2.Stop()
		t.Must(os.RemoveAll(n2.Config.DataDir))
		t.Start(n2, n3)
		statusSays(t, n1, health.Healthy)
	})
}
