package main

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/evidence"
	"github.com/exonode/exonode/client/tiledir"
	"github.com/exonode/exonode/server"
	"github.com/exonode/exonode/server/servertest"
)

// unwitnessed has a newer final checkpoint than the last one that outside witnesses cosigned.
type unwitnessed struct {
	*servertest.Node
	final, witnessed *checkpoint.Note
}

func (n *unwitnessed) FinalCheckpoint(_ context.Context, _ uint64, witnessed bool) (server.Checkpoint, error) {
	if witnessed {
		return server.Checkpoint{Note: n.witnessed.Bytes()}, nil
	}
	return server.Checkpoint{Note: n.final.Bytes()}, nil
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
	if code, _, stderr := command("export", "--tiles", out, "--policy", policy); code != exitOK {
		t.Fatalf("exit status %d: %s", code, stderr)
	}
	if b, err := os.ReadFile(filepath.Join(out, "checkpoint")); err != nil || !bytes.Equal(b, n.witnessed.Bytes()) {
		t.Errorf("%q, %v", b, err)
	}
}

// TestTilesFailures: what goes wrong has a code of its own, and says what to do.
func TestTilesFailures(t *testing.T) {
	file := &fs.PathError{Op: "open", Path: "x", Err: syscall.EACCES}
	for _, c := range []struct {
		err  error
		code code
		hint bool
	}{
		{tilesFailed("d", fmt.Errorf("%w: x", tiledir.ErrOther)), codeOtherLog, true},
		{tilesFailed("d", fmt.Errorf("%w: %w", tiledir.ErrDamaged, file)), codeCorrupt, true},
		{tilesFailed("d", tiledir.ErrBehind), codeOlderNote, true},
		{tilesFailed("d", tiledir.ErrSource), codeNotVerified, true},
		{tilesFailed("d", fmt.Errorf("%w: %w", tiledir.ErrBusy, file)), codeDataInUse, true},
		{tilesFailed("d", file), codeFile, false},
		{tilesFailed("d", &os.LinkError{Op: "rename", Err: syscall.EROFS}), codeFile, false},
		{untrusted.wrap(fmt.Errorf("x: %w", checkpoint.ErrQuorum), ""), codeNoQuorum, true},
		{untrusted.wrap(fmt.Errorf("x: %w", checkpoint.ErrSignature), ""), codeNotVerified, true},
	} {
		if _, hint := problem(c.err); codeOf(c.err) != string(c.code) || (hint != "") != c.hint {
			t.Errorf("%v: code %s, want %s, hint %q", c.err, codeOf(c.err), c.code, hint)
		}
	}
}

// TestForkIsKept: the evidence is a file, or at least in the message.
func TestForkIsKept(t *testing.T) {
	note := func(b byte) *checkpoint.Note {
		return &checkpoint.Note{
			Checkpoint: checkpoint.Checkpoint{Origin: "o", Size: 1, Root: chain.Hash{b}},
			Signatures: []checkpoint.Signature{{Name: "o", KeyID: 1, Bytes: []byte{b}}},
		}
	}
	fork := &tiledir.ForkError{Evidence: &evidence.Evidence{First: note(1), Second: note(2), Size: 1}}
	dir := filepath.Join(t.TempDir(), "log")
	err := tilesFailed(dir+"/", fork)
	b, readErr := os.ReadFile(dir + ".fork")
	if readErr != nil || string(b) != string(fork.Evidence.Bytes()) || codeOf(err) != string(codeFork) || !errors.Is(err, error(fork)) {
		t.Errorf("%v; kept %q, %v", err, b, readErr)
	}
	if _, hint := problem(err); !strings.Contains(hint, "exonode evidence verify "+dir+".fork") {
		t.Errorf("hint %q", hint)
	}
	err = tilesFailed(filepath.Join(dir, "missing", "log"), fork)
	if codeOf(err) != string(codeFork) || !strings.Contains(err.Error(), string(fork.Evidence.Bytes())) {
		t.Errorf("%v", err)
	}
}
