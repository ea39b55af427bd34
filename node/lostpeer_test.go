package node_test

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/test/sim"
)

// TestLostPeer checks that the chain shows when the node at a seed's address stops, and when it returns.
func TestLostPeer(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		nodes := startCluster(t, gates.Development, 3, nil)
		next := uint64(0)
		// await returns the node and address in the next entry of a kind.
		await := func(kind string) (about struct {
			catalog.DiscoveryLost
			Name string
		},
		) {
			t.Helper()
			for ; ; next++ {
				if err := nodes[1].AwaitSize(ctx, next+1); err != nil {
					t.Fatalf("no entry of kind %s: %v", kind, err)
				}
				r, err := nodes[1].Record(ctx, next)
				if err != nil {
					t.Fatal(err)
				}
				e, err := r.Decode()
				if err != nil {
					t.Fatal(err)
				}
				if e.Header.Kind == kind {
					if err := json.Unmarshal(e.Envelope.Payload, &about); err != nil {
						t.Fatal(err)
					}
					next++
					return about
				}
			}
		}
		leader(t, ctx, nodes)
		for range 6 { // each node has heard the other two
			await(catalog.KindMeshConnect)
		}
		seed := nodes[0]
		seed.stop()
		lost := await(catalog.KindDiscoveryLost)
		if lost.NodeID == "" || lost.Address != seed.cfg.Listen.Peer || lost.Method != "seed" {
			t.Errorf("lost %+v, want the node at the seed %s", lost, seed.cfg.Listen.Peer)
		}
		if gone := await(catalog.KindMeshDisconnect); lost.Name != seed.cfg.Name || gone.Name != seed.cfg.Name {
			t.Errorf("%+v and %+v lack the name %s", lost, gone, seed.cfg.Name)
		}
		seed.again()
		for await(catalog.KindDiscoveryFound) != lost {
		}
	})
}
