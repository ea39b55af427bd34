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
	"github.com/exonode/exonode/internal/nodeapi"
	"github.com/exonode/exonode/node/rotation"
	"github.com/exonode/exonode/transport"
)

// A member that lacks entries from before a rotation may have missed a removal. It must keep the new secret to
// itself until it has caught up.
func TestLaggingMemberKeepsSecret(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	nodes := startSteady(t, gates.Development, 2, nil)
	file := func(i int) string { return filepath.Join(nodes[i].cfg.DataDir, "secret.json") }
	first := nodes[0].cfg.Cluster.Secret
	second, err := transport.NewSecret()
	must(err)
	third, err := transport.NewSecret()
	must(err)
	rotate := func() error {
		_, err := nodes[1].RotateSecret(ctx, local, nodeapi.Secret(second.Reveal()), nodeapi.Secret(third.Reveal()))
		return err
	}

	// The first node has learnt of a rotation that lies ahead of its chain.
	sameChains(t, ctx, nodes)
	head, err := nodes[0].Head(ctx)
	must(err)
	ahead := rotation.Position{Epoch: head.Epoch, Size: head.Size + 100}
	state, err := rotation.State{}.Rotate(first, first, second, ahead)
	must(err)
	text, err := json.Marshal(state)
	must(err)
	nodes[0].stop(t)
	must(os.WriteFile(file(0), text, 0o600))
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
	must(err)
	sameChains(t, ctx, nodes)
	must(rotate())
	text, err = os.ReadFile(file(0))
	must(err)
	must(json.Unmarshal(text, &state))
	if state.Secret != third.Reveal() || !ahead.Before(state.After) {
		t.Errorf("generation %d follows %+v, want the third secret after %+v", state.Generation, state.After, ahead)
	}
}
