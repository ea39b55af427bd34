package main

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/servertest"
)

// unwitnessed has a newer final checkpoint than the last one that outside witnesses cosigned.
type unwitnessed struct {
	*servertest.Node
	final, witnessed *checkpoint.Note
}

func (n *unwitnessed) FinalCheckpoint(_ context.Context, _ uint64, witnessed bool) (nodeapi.Checkpoint, error) {
	if witnessed {
		return nodeapi.Checkpoint{Note: n.witnessed.Bytes()}, nil
	}
	return nodeapi.Checkpoint{Note: n.final.Bytes()}, nil
}

// TestTilesWitnessed: while outside witnesses are down, a policy that asks for them has the newest
// checkpoint that they cosigned exported.
func TestTilesWitnessed(t *testing.T) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	log, err := checkpoint.NewLogSigner("log.example", key)
	if err != nil {
		t.Fatal(err)
	}
	witness, err := checkpoint.NewCosigner("witness.example", key)
	if err != nil {
		t.Fatal(err)
	}
	note := func(size uint64, by ...*checkpoint.Signer) *checkpoint.Note {
		n := &checkpoint.Note{Checkpoint: checkpoint.Checkpoint{Origin: "log.example", Size: size, Root: new(chain.Tree).Root()}}
		for _, s := range by {
			signature, err := s.Sign(&n.Checkpoint, 1)
			if err != nil {
				t.Fatal(err)
			}
			n.Add(signature)
		}
		return n
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	n := &unwitnessed{servertest.New(), note(1, log), note(0, log, witness)}
	command := served(t, n, l)
	dir := t.TempDir()
	policy, out := filepath.Join(dir, "policy.txt"), filepath.Join(dir, "log")
	lk, wk := log.Key(), witness.Key()
	if err := os.WriteFile(policy, []byte("log "+lk.String()+"\nwitness w "+wk.String()+"\nquorum w\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if code, _, stderr := command("export", "--tiles", out, "--trust", policy); code != cli.ExitOK {
		t.Fatalf("exit status %d: %s", code, stderr)
	}
	if b, err := os.ReadFile(filepath.Join(out, "checkpoint")); err != nil || !bytes.Equal(b, n.witnessed.Bytes()) {
		t.Errorf("%q, %v", b, err)
	}
}
