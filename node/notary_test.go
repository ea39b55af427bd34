package node_test

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"io"
	"net/http"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/internal/network/outbound/outboundtest"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/checkpoints"
	"github.com/exonode/exonode/node/checkpoints/signing"
	"github.com/exonode/exonode/test/sim"
)

// trust is the policy that the node exports now.
func (n *testNode) trust(t *sim.T, ctx context.Context) *checkpoint.Policy {
	t.Helper()
	text, err := n.TrustPolicy(ctx)
	if err != nil {
		t.Fatal(err)
	}
	p, err := checkpoint.ParsePolicy([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// TestCheckpointAfterRotation: once the log has another key, no checkpoint is given out that the
// policy of that moment does not accept, though the old ones cover the entry.
func TestCheckpointAfterRotation(t *testing.T) {
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		signer, err := checkpoint.NewCosigner("witness.example", ed25519.NewKeyFromSeed(bytes.Repeat([]byte{1}, ed25519.SeedSize)))
		if err != nil {
			t.Fatal(err)
		}
		var outside atomic.Pointer[signing.Witness]
		ready := make(chan struct{}) // closed once outside is set; the node may ask before that
		server := outboundtest.Serve(t.T, outboundtest.Cleartext, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body) // what is missing is answered as malformed
			select {
			case <-ready:
			case <-r.Context().Done():
				return
			}
			a := checkpoints.AnswerWitness(outside.Load(), body)
			w.Header().Set("Content-Type", a.ContentType)
			w.WriteHeader(a.Status)
			_, _ = w.Write(a.Body) // who asked has gone
		}))
		n := startCluster(t, gates.Development, 1, func(c *node.Config) {
			c.Checkpoints.Witnesses = &checkpoint.Policy{
				Witnesses: []checkpoint.PolicyWitness{{Name: "w", Key: signer.Key(), URL: server.URL}}, Quorum: "w",
			}
		})[0]
		memory, err := signing.OpenMemory(filepath.Join(t.TempDir(), "witness.json"), atomicfile.OS{})
		if err != nil {
			t.Fatal(err)
		}
		knows := func(p *checkpoint.Policy) {
			t.Helper()
			w, err := signing.NewWitness(memory, []checkpoint.Key{p.Logs[0].Key}, time.Now, signer)
			if err != nil {
				t.Fatal(err)
			}
			outside.Store(w)
		}
		seq, err := n.append(ctx, event("rotated", 0))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := n.FinalCheckpoint(ctx, seq+1, false); err != nil {
			t.Fatal(err)
		}
		before := n.trust(t, ctx)
		knows(before)
		close(ready)
		accepted := func(witnessed bool) {
			t.Helper()
			c, err := n.FinalCheckpoint(ctx, seq+1, witnessed)
			if err != nil {
				t.Fatal(err)
			}
			note, err := checkpoint.ParseNote(c.Note)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := n.trust(t, ctx).Verify(note); err != nil {
				t.Errorf("witnessed: %t: %v\n%s", witnessed, err, c.Note)
			}
		}
		accepted(true)
		if _, err := n.RotateLogKey(ctx, local); err != nil {
			t.Fatal(err)
		}
		accepted(false)

		// The witness does not know the new key yet.
		soon, end := context.WithTimeout(ctx, time.Second)
		defer end()
		if c, err := n.FinalCheckpoint(soon, seq+1, true); api.CodeOf(err) != api.NotFinal {
			t.Errorf("%v, with\n%s", err, c.Note)
		}
		knows(n.trust(t, ctx))
		accepted(true)
	})
}
