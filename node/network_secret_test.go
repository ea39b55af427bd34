package node_test

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/cluster/rotation"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/test/sim"
	"github.com/exonode/exonode/transport"
)

// A member that lacks entries from before a rotation may have missed a removal. It must keep the new secret to
// itself until it has caught up.
func TestLaggingMemberKeepsSecret(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		nodes := startCluster(t, gates.Development, 2, nil)
		file := func(i int) string { return filepath.Join(nodes[i].cfg.DataDir, "secret.json") }
		first := nodes[0].cfg.Cluster.Secret
		second, err := transport.NewSecret()
		t.Must(err)
		third, err := transport.NewSecret()
		t.Must(err)
		rotate := func() error {
			_, err := nodes[1].RotateSecret(ctx, local, nodeapi.Secret(second.Reveal()), nodeapi.Secret(third.Reveal()))
			return err
		}

		// The first node has learnt of a rotation that lies ahead of its chain.
		sameChains(t, ctx, nodes)
		head, err := nodes[0].Head(ctx)
		t.Must(err)
		ahead := rotation.Position{Epoch: head.Epoch, Size: head.Size + 100}
		state, err := rotation.State{}.Rotate(first, first, second, ahead)
		t.Must(err)
		text, err := json.Marshal(state)
		t.Must(err)
		nodes[0].stop()
		t.Must(os.WriteFile(file(0), text, 0o600))
		nodes[0] = nodes[0].again()
		sameChains(t, ctx, nodes)
		if err := rotate(); err == nil {
			t.Error("the second node knows the new secret")
		}
		if _, err := os.Stat(file(1)); err == nil {
			t.Fatal("the first node passed the secret on before it had caught up")
		}

		var events []chain.Event
		for i := range 100 {
			events = append(events, event("catch-up", i))
		}
		_, err = nodes[0].submit(ctx, events...)
		t.Must(err)
		sameChains(t, ctx, nodes)
		t.Must(rotate())
		text, err = os.ReadFile(file(0))
		t.Must(err)
		t.Must(json.Unmarshal(text, &state))
		if state.Secret != third.Reveal() || !ahead.Before(state.After) {
			t.Errorf("generation %d follows %+v, want the third secret after %+v", state.Generation, state.After, ahead)
		}
	})
}
