package stories

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/gates/policyfile"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/test/sim"
)

// TestKilledLeaderRestarts kills a leader whose log ends with an event that no other node has. At its next start, it must
// apply the committed events that its ledger has lost, and not that one.
func TestKilledLeaderRestarts(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		nodes := t.StartCluster(3)
		leader, others := nodes[0], nodes[1:]
		// Pebble writes its log when a block is full. A restart begins an empty block, so the crash loses the next commits.
		leader.Stop()
		t.Start(leader)
		lead(t, leader)
		time.Sleep(10 * time.Second) // a new cluster records its members, and each record syncs the ledger
		submit(t, leader, 5)
		heal := t.Cut(leader, others...)
		strand(t, leader, "app.stranded")
		committed := leader.Process().View().Head()
		leader.Crash()
		if stored := headOnDisk(t, leader); stored.Size >= committed.Size {
			t.Fatalf("the ledger has kept all %d entries, so the start has nothing to apply", stored.Size)
		}

		leader.Start()
		submit(t, others[0], 5)
		if got := leader.Process().View().Head(); got != committed {
			t.Errorf("n1 has restarted with %d entries, and %d were committed", got.Size, committed.Size)
		}
		heal()
		t.Await(leader.Ready)
		final(t, leader, submit(t, leader, 1))
		sameChain(t, others[0], leader)
		if got := len(entries(t, leader, "app.stranded")); got != 0 {
			t.Errorf("the chain has %d events that were never committed", got)
		}
	})
}

// strand gives an event to a leader that has just been cut off, and checks that it ends the leader's log uncommitted.
func strand(t *sim.T, leader *sim.Node, kind string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond) // less than its lease
	defer cancel()
	event := chain.Event{Workspace: "default", Source: "story", ID: "stranded", Kind: kind, ContentType: "application/json", Payload: []byte(`{}`)}
	pending, err := leader.Process().Submit(ctx, nodeapi.Caller{Principal: "local"}, []chain.Event{event})
	t.Must(err)
	acks, err := pending.Wait(ctx)
	t.Must(err)
	status, err := leader.Process().Status(t.Context())
	t.Must(err)
	if acks[0].Err == nil || status.LastLogIndex <= status.CommitIndex {
		t.Fatalf("the event got %v; the log ends at %d, and is committed up to %d", acks[0].Err, status.LastLogIndex, status.CommitIndex)
	}
}

// TestExpiredPayloadStaysHidden restarts a node without a quorum, so that no commit reminds it of the expiry. Its disk
// is too full to erase the payload.
func TestExpiredPayloadStaysHidden(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		nodes := t.AddCluster(3)
		n := nodes[0]
		n.Config.Platform.Ledger = func(o *ledger.Options) { o.FS = fullDisk{vfs.Default} }
		t.Start(nodes...)
		amend(t, n, "{version: 1, environment: development, retain: [{what: app.step, for: 60s}]}")
		sequence := submit(t, n, 1)
		hidden := func() error {
			record, err := n.Process().Record(t.Context(), sequence)
			if err == nil && record.Envelope != nil {
				return fmt.Errorf("n1 shows the payload of entry %d", sequence)
			}
			return err
		}
		t.Await(hidden)
		logged(t, n, "too little to rewrite a segment")
		for _, n := range nodes {
			n.Stop()
		}
		n.Start()
		t.Must(hidden())
	})
}

// fullDisk reports little free space, but takes all writes.
type fullDisk struct{ vfs.FS }

func (fullDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: 32 << 20, TotalBytes: 1 << 30}, nil
}

// amend replaces the first policy. It waits until the cluster's rules allow that.
func amend(t *sim.T, n *sim.Node, file string) {
	t.Helper()
	policy, err := policyfile.Parse([]byte(file))
	t.Must(err)
	c := clientOf(t, n)
	t.Await(func() error {
		_, err := c.Amend(t.Context(), client.Amendment{ID: "story", Document: string(policy.Encode()), From: 1, Reason: "test"})
		return err
	})
}
