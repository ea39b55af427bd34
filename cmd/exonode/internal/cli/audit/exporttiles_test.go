package audit

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/evidence"
	"github.com/exonode/exonode/client/tiledir"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// TestTilesFailures: what goes wrong has a code of its own, and says what to do.
func TestTilesFailures(t *testing.T) {
	file := &fs.PathError{Op: "open", Path: "x", Err: syscall.EACCES}
	for _, c := range []struct {
		err  error
		code cli.Code
		hint bool
	}{
		{tilesFailed("d", fmt.Errorf("%w: x", tiledir.ErrOther)), cli.CodeOtherLog, true},
		{tilesFailed("d", fmt.Errorf("%w: %w", tiledir.ErrDamaged, file)), cli.CodeCorrupt, true},
		{tilesFailed("d", tiledir.ErrBehind), cli.CodeOlderNote, true},
		{tilesFailed("d", tiledir.ErrSource), cli.CodeNotVerified, true},
		{tilesFailed("d", fmt.Errorf("%w: %w", tiledir.ErrBusy, file)), cli.CodeDataInUse, true},
		{tilesFailed("d", file), cli.CodeFile, true},
		{tilesFailed("d", &os.LinkError{Op: "rename", Err: syscall.EROFS}), cli.CodeFile, false},
		{untrusted.Wrap(fmt.Errorf("x: %w", checkpoint.ErrQuorum), ""), cli.CodeNoQuorum, true},
		{untrusted.Wrap(fmt.Errorf("x: %w", checkpoint.ErrSignature), ""), cli.CodeNotVerified, true},
	} {
		if _, hint := new(cli.Printer).Describe(c.err); cli.CodeOf(c.err) != string(c.code) || (hint != "") != c.hint {
			t.Errorf("%v: code %s, want %s, hint %q", c.err, cli.CodeOf(c.err), c.code, hint)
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
	if readErr != nil || string(b) != string(fork.Evidence.Bytes()) || cli.CodeOf(err) != string(cli.CodeFork) || !errors.Is(err, error(fork)) {
		t.Errorf("%v; kept %q, %v", err, b, readErr)
	}
	if _, hint := new(cli.Printer).Describe(err); !strings.Contains(hint, "exonode evidence verify "+dir+".fork") {
		t.Errorf("hint %q", hint)
	}
	err = tilesFailed(filepath.Join(dir, "missing", "log"), fork)
	if cli.CodeOf(err) != string(cli.CodeFork) || !strings.Contains(err.Error(), string(fork.Evidence.Bytes())) {
		t.Errorf("%v", err)
	}
}
