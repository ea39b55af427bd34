package stories

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/test/sim"
)

// startHeld starts a cluster as release 0.5.0 does with --hold-rules: with the first rules version.
func startHeld(t *sim.T, count int) []*sim.Node {
	nodes := t.AddCluster(count)
	for _, n := range nodes {
		asReleased(n)
	}
	t.Start(nodes...)
	t.AwaitWhole()
	hasRules(t, gates.FirstRules, nodes...)
	return nodes
}

func asReleased(n *sim.Node) {
	n.Config.Version = "0.5.0"
	n.Config.HoldRules = true
	n.Config.Platform.Without.Floor = true
}

// upgrade applies from the next start of some nodes. They keep --hold-rules.
func upgrade(nodes ...*sim.Node) {
	for _, n := range nodes {
		n.Config.Version = "0.6.0-dev"
		n.Config.Platform.Without.Floor = false
	}
}

// hasRules waits until some nodes have applied a rules version.
func hasRules(t *sim.T, want uint64, nodes ...*sim.Node) {
	t.Helper()
	for _, n := range nodes {
		t.Await(func() error {
			if got := n.Process().View().Rules(); got != want {
				return fmt.Errorf("%s has rules version %d, want %d", n.Config.Name, got, want)
			}
			return nil
		})
	}
}

// hasEvents checks that a node has risen to the floor in one step, and has a number of the events of submit.
func hasEvents(t *sim.T, n *sim.Node, want int) {
	t.Helper()
	hasRules(t, gates.LiveRules, n)
	events := len(entries(t, n, "app.step"))
	raises := len(entries(t, n, catalog.KindClusterRules))
	if events != want || raises != 1 {
		t.Errorf("%s has %d events and %d raises, want %d and 1", n.Config.Name, events, raises, want)
	}
}

// TestNewClusterBeginsAtFloor forms a cluster whose nodes hold the rules.
func TestNewClusterBeginsAtFloor(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		nodes := t.AddCluster(3)
		for _, n := range nodes {
			n.Config.HoldRules = true
		}
		t.Start(nodes...)
		hasRules(t, gates.LiveRules, nodes...)
		if raises := entries(t, nodes[0], catalog.KindClusterRules); len(raises) > 0 {
			t.Errorf("entry %d raises the version", raises[0].Sequence)
		}
	})
}

// TestHeldClusterUpgradesNodeByNode upgrades a standby and a voter below a leader that holds the rules. They must refuse
// writes until the operator has followed the status's advice.
func TestHeldClusterUpgradesNodeByNode(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		voters := startHeld(t, 3)
		leader, follower := voters[0], voters[2]
		lead(t, leader)
		standby := t.AddStandby(voters...)
		standby.Start()
		refusesWrites(t, standby)
		statusSays(t, standby, health.Degraded, "rules version 4", "without --hold-rules")

		follower.Stop()
		upgrade(follower)
		follower.Start()
		submit(t, leader, 3)
		refusesWrites(t, follower)
		sameChain(t, leader, follower)
		id := follower.Process().NodeID()
		statusSays(t, leader, health.Degraded, "`exonode cluster transfer "+id+"`")
		t.Must(clientOf(t, follower).Transfer(t.Context(), id))

		all := append(voters, standby)
		for _, n := range all {
			t.Await(n.Ready)
			submit(t, n, 1)
		}
		statusSays(t, leader, health.Healthy)
		for _, n := range all {
			hasEvents(t, n, 7)
			sameChain(t, follower, n)
		}
	})
}

// refusesWrites waits until a node is in its cluster below the floor. It must then refuse events and acts, and fail /readyz.
func refusesWrites(t *sim.T, n *sim.Node) {
	t.Helper()
	const why = "until the rules version has risen from 4 to 7"
	t.Await(func() error { return lacking(fmt.Sprint(n.Ready()), []string{why}) })
	status, body, err := request(t, n, "GET /readyz")
	t.Must(err)
	if status != http.StatusServiceUnavailable || !strings.Contains(body, why) {
		t.Errorf("/readyz answers %d: %s", status, body)
	}
	if err := submitOnce(t, n); api.CodeOf(err) != api.NotReady || !strings.Contains(err.Error(), why) {
		t.Errorf("an event gets %v", err)
	}
	_, err = n.Process().AddHold(t.Context(), nodeapi.Caller{Principal: "local"}, catalog.ChainHold{HoldID: "case", Reason: "a case"})
	if api.CodeOf(err) != api.NotReady || !strings.Contains(err.Error(), why) {
		t.Errorf("an act gets %v", err)
	}
}

// submitOnce gives an event to a node, and doesn't retry it.
func submitOnce(t *sim.T, n *sim.Node) error {
	event := chain.Event{Workspace: "default", Source: "story", ID: "once", Kind: "app.step", ContentType: "application/json", Payload: []byte(`{}`)}
	pending, err := n.Process().Submit(t.Context(), nodeapi.Caller{Principal: "local"}, []chain.Event{event})
	t.Must(err)
	acks, err := pending.Wait(t.Context())
	t.Must(err)
	return acks[0].Err
}

// TestRaiseKeepsUnappliedEvents crashes a held cluster, so that some acknowledged events are only in raft's log. A quorum
// then raises the version while a member is down. That member returns with its old build, and must get the same chain.
func TestRaiseKeepsUnappliedEvents(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		nodes := startHeld(t, 3)
		quorum, absent := nodes[:2], nodes[2]
		absent.Crash()
		for _, n := range quorum { // see TestKilledLeaderRestarts
			n.Stop()
		}
		t.Start(quorum...)
		pass(t, 10*time.Second)
		last := submit(t, nodes[0], 5)
		for _, n := range quorum {
			n.Crash()
		}
		for _, n := range quorum {
			if stored := headOnDisk(t, n); stored.Size > last {
				t.Fatalf("the ledger of %s has kept all events, so the start has nothing to apply", n.Config.Name)
			}
		}

		upgrade(quorum...)
		t.Start(quorum...)
		hasEvents(t, nodes[0], 5)
		t.Start(absent)
		final(t, absent, submit(t, absent, 1))
		for _, n := range nodes {
			hasEvents(t, n, 6)
			sameChain(t, nodes[0], n)
		}
	})
}

// TestRecoveryAndRestoreRise continues a held cluster's chain in both offline ways.
func TestRecoveryAndRestoreRise(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]func(t *sim.T, dir string) (next string){"recovery": recoverDir, "restore": restoreDir} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sim.Test(t, func(t *sim.T) {
				nodes := startHeld(t, 2)
				survivor := nodes[0]
				final(t, survivor, submit(t, survivor, 3))
				survivor.Stop()
				loseDisks(t, nodes[1])
				survivor.Config.DataDir = prepare(t, survivor.Config.DataDir)
				upgrade(survivor)
				t.Start(survivor)
				final(t, survivor, submit(t, survivor, 1))
				hasEvents(t, survivor, 4)
			})
		})
	}
}

func recoverDir(t *sim.T, dir string) string {
	_, err := node.Recover(node.RecoverConfig{DataDir: dir})
	t.Must(err)
	return dir
}

func restoreDir(t *sim.T, dir string) string {
	backup, err := ledger.OpenReadOnly(filepath.Join(dir, "ledger"), ledger.Options{})
	t.Must(err)
	restore := node.RestoreConfig{DataDir: t.TempDir(), Source: backup.Source(), Head: backup.Meta().Head, Now: time.Now}
	restore.Progress = func(uint64) {}
	_, err = node.Restore(t.Context(), restore)
	t.Must(errors.Join(err, backup.Close()))
	return restore.DataDir
}

// TestReleasedDataRises starts the directories that releases below the floor have written. The nodes hold the rules, and
// one of them starts only after the raise.
func TestReleasedDataRises(t *testing.T) {
	t.Parallel()
	for _, sample := range []string{"51b0d3d/city", "79cdd75/harbour", "a88cfd9c/orchard", "4c3aa112/meadow"} {
		t.Run(sample, func(t *testing.T) {
			if testing.Short() && sample != "79cdd75/harbour" {
				t.Skip("make test-full runs it; the sample of 79cdd75 has the oldest rules version")
			}
			t.Parallel()
			dir := unpack(t, sample)
			sim.Test(t, func(t *sim.T) {
				nodes := nodesOf(t, dir)
				quorum, absent := nodes[:2], nodes[2]
				t.Start(quorum...)
				hasRules(t, gates.LiveRules, quorum...)
				raised := nodes[0].Process().View().Head()

				t.Start(absent)
				t.Await(func() error {
					got, want := absent.Process().View().Head(), nodes[0].Process().View().Head()
					if got != want || got.Size < raised.Size {
						return fmt.Errorf("n3 has the head %v, and n1 has %v", got, want)
					}
					return nil
				})
				t.AwaitWhole()
			})
		})
	}
}

// unpack returns a directory with the files of a released cluster.
func unpack(t *testing.T, sample string) string {
	dir := t.TempDir()
	archive := filepath.Join("../../cmd/exonode/testdata/released", sample+".tar.gz")
	if out, err := exec.Command("tar", "xzf", archive, "--no-same-owner", "-C", dir).CombinedOutput(); err != nil {
		t.Fatalf("unpack %s: %v\n%s", archive, err, out)
	}
	return filepath.Join(dir, filepath.Base(sample))
}

// nodesOf adds the three nodes of a released cluster, and moves the clock beyond its entries.
func nodesOf(t *sim.T, dir string) []*sim.Node {
	file, err := node.LoadClusterFile(filepath.Join(dir, "cluster.json"))
	t.Must(err)
	time.Sleep(time.Until(file.Genesis.Created.Add(24 * time.Hour))) // on virtual time, so it takes none
	nodes := t.AddCluster(3)
	for _, n := range nodes {
		n.Config.Cluster = file
		n.Config.DataDir = filepath.Join(dir, n.Config.Name)
		n.Config.HoldRules = true
		location := filepath.Join(n.Config.DataDir, "ledger", "ARCHIVE")
		if _, err := os.Stat(location); err == nil { // the archive has moved with the nodes
			n.Config.Storage.Tiers.Archive = filepath.Join(dir, "archive")
			t.Must(os.WriteFile(location, []byte(n.Config.Storage.Tiers.Archive+"\n"), 0o600))
		}
	}
	return nodes
}
