package node_test

import (
	"context"
	"crypto/ed25519"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/test/sim"
)

// Rotations of the log's key that are asked for at once come one after the other.
func TestRotationsAtOnce(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		n := startCluster(t, gates.Development, 1, nil)[0]
		if _, err := n.Await(ctx, nodeapi.Consistency{Level: nodeapi.Linearizable}); err != nil { // until it leads
			t.Fatal(err)
		}
		var asking sync.WaitGroup
		for range 8 {
			asking.Go(func() {
				if _, err := n.RotateLogKey(ctx, local); err != nil {
					t.Error(err)
				}
			})
		}
		asking.Wait()
	})
}

// A follower passes a rotation and a transfer on to the leader, which the caller may not reach.
func TestOperationsAtFollower(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		nodes := startCluster(t, gates.Development, 2, nil)
		for _, n := range nodes { // at least one follows
			if _, err := n.FinalCheckpoint(ctx, 1, false); err != nil {
				t.Fatal(err)
			}
			if key, err := n.RotateLogKey(ctx, local); err != nil || len(key) != ed25519.PublicKeySize {
				t.Errorf("key %x, %v", key, err)
			}
		}
		follower := nodes[0]
		if leader(t, ctx, nodes) == follower {
			follower = nodes[1]
		}
		if err := follower.Transfer(ctx, local, follower.NodeID()); err != nil || leader(t, ctx, nodes) != follower {
			t.Errorf("the follower doesn't lead: %v", err)
		}
		for _, n := range nodes {
			if err := n.Transfer(ctx, local, follower.NodeID()); err == nil || !strings.Contains(err.Error(), "is already the leader") {
				t.Errorf("a transfer to the leader: %v", err)
			}
		}
	})
}
