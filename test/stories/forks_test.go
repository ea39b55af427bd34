package stories

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/checkpoints/signing"
	"github.com/exonode/exonode/node/raftstore"
	"github.com/exonode/exonode/test/kit/forge"
	"github.com/exonode/exonode/test/sim"
)

// noSnapshots is a value of SnapshotLogs that these tests never reach. A node whose store will be forged needs it: a
// snapshot would contradict the forged entries, and the node would refuse to start.
const noSnapshots = 1 << 20

// forkAt stops a node, and changes one of its entries. The node then remembers that it has signed that history.
func forkAt(t *sim.T, n *sim.Node, sequence uint64) {
	t.Helper()
	origin := final(t, n, sequence).Checkpoint.Origin
	n.Stop()
	n.ExpectDamage()
	forge.Fork(t, n.Config.DataDir, sequence, true)
	forge.SignOwnChain(t, n.Config.DataDir, origin)
}

// TestForkedAndShorter cuts entries out of a node's chain. It never reaches the size of a final checkpoint again, since
// the ledger is idle. It must still stop serving.
func TestForkedAndShorter(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		nodes := t.AddCluster(3)
		n := nodes[2]
		n.Config.Storage.SnapshotLogs = noSnapshots
		t.Start(nodes...)
		t.AwaitWhole()
		t.Await(func() error {
			if n.Process().View().Rules() < gates.NewestRules || entries(t, n, catalog.KindChainCheckpoint) == nil {
				return errors.New("the chain lacks the newest rules, or its first checkpoint")
			}
			return nil
		})
		origin := final(t, n, submit(t, n, 200)).Checkpoint.Origin
		n.Stop()
		n.ExpectDamage()
		forge.Rewrite(t, n.Config.DataDir, func(r chain.Record, h *chain.Header) []byte {
			if h.Workspace != catalog.SystemWorkspace {
				return nil
			}
			return r.Envelope
		})
		forge.SignOwnChain(t, n.Config.DataDir, origin)
		n.Start()
		fenced(t, n, forked)
		logged(t, n, "in a final checkpoint of")
	})
}

// TestForkedStore lets a forked node lead. No node has a final checkpoint left that would show it the
// fork. It must still get no cosignatures, because the other voters remember what they have signed.
func TestForkedStore(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		nodes := t.StartCluster(3)
		honest, forger := nodes[:2], nodes[2]
		awaitKeys(t, nodes)
		forkAt(t, forger, submit(t, honest[0], 40))
		final(t, honest[0], submit(t, honest[0], 1))
		for _, n := range honest {
			n.Stop()
			forge.Forget(t, n.Config.DataDir, "final.txt")
		}
		t.Start(honest[1], forger) // together, the honest nodes could make a new final checkpoint
		lead(t, forger)
		t.Start(honest[0])

		sequence := submit(t, forger, 1)
		c := clientOf(t, forger)
		ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
		defer cancel()
		if note, err := c.Checkpoint(ctx, sequence+1); api.CodeOf(err) != api.NotFinal {
			t.Fatalf("entry %d: got %v and %v, want %s", sequence, note, err, api.NotFinal)
		}
		for _, n := range honest {
			t.Await(func() error {
				status, err := c.Status(t.Context())
				t.Must(err)
				refusal := status.Checkpoint.Refusals[n.Process().NodeID()]
				if status.Checkpoint.Problem == "" || !strings.Contains(refusal, "contradicts") {
					return fmt.Errorf("the leader doesn't say why %s refuses: %+v", n.Config.Name, status.Checkpoint)
				}
				return nil
			})
			logged(t, n, "refused to sign a checkpoint", "contradicts an earlier signature")
		}
	})
}

// TestForkedWhileAway forks a node's store while another voter is away. The voter then catches up
// from the forked node, which leads. It must not cosign these entries: the third node, which was
// never away, shows it the checkpoint that was final.
func TestForkedWhileAway(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		nodes := t.AddCluster(3)
		for _, n := range nodes {
			n.Config.Storage.LogBackend = raftstore.BoltDB // the other store drops only whole segments
			n.Config.Storage.SnapshotLogs = 16
		}
		away, honest, forger := nodes[0], nodes[1], nodes[2]
		forger.Config.Storage.SnapshotLogs = noSnapshots
		t.Start(nodes...)
		awaitKeys(t, nodes)
		origin := final(t, away, submit(t, away, 1)).Checkpoint.Origin
		away.Crash()
		const beyondLog = 200 // a node keeps 128 commands behind its snapshot
		at := submit(t, honest, beyondLog)
		final(t, honest, at)
		forkAt(t, forger, at)
		forger.Config.Storage.SnapshotLogs = 16

		// While no leader proposes checkpoints, the forger doesn't learn of its fork.
		honest.Stop()
		honest.Config.Checkpoints.Off = true
		forger.Config.Checkpoints.Off = true
		t.Start(honest, forger)
		lead(t, forger)
		snapshots := strings.Count(forger.Log(), "snapshot taken")
		submit(t, forger, beyondLog)
		if !t.Within(time.Minute, func() bool { return strings.Count(forger.Log(), "snapshot taken") > snapshots }) {
			t.Fatal("the forger takes no snapshot")
		}
		t.Start(away)
		submit(t, forger, 1)
		sameChain(t, forger, away) // raft's log would have given it the honest entries

		honest.Stop()
		honest.Config.Checkpoints.Off = false
		t.Start(honest)
		final(t, honest, at)
		c := clientOf(t, honest)
		t.Await(func() error {
			err := shows(t, away, forked)
			if err != nil { // if it led, it and the forger would form a quorum for the fork
				err = errors.Join(err, c.Transfer(t.Context(), away.Process().NodeID()))
			}
			return err
		})
		fenced(t, away, forked)
		logged(t, away, "contradicts a final checkpoint; it stops serving")
		statusSays(t, away, health.Down, "The chain has forked", "has stopped serving because its chain has forked", "a final checkpoint of")
		away.Stop()
		memory, err := signing.OpenMemory(filepath.Join(away.Config.DataDir, "signed", "cosign.json"), nil)
		t.Must(err)
		if last, _ := memory.Last(origin); last.Size > at {
			t.Errorf("n1 has cosigned %d entries, and the fork is at entry %d", last.Size, at)
		}
	})
}
