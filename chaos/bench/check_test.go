//go:build unix

package bench

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// TestOnlyFindingsAreLosses: an interrupted verification must not look like lost events.
func TestOnlyFindingsAreLosses(t *testing.T) {
	interrupted, cancel := context.WithCancel(t.Context())
	cancel()
	for _, c := range []struct {
		ctx    context.Context
		script string
		lost   bool
	}{
		{t.Context(), "exit 1", true},
		{t.Context(), "exit 130", false}, // Ctrl-C reaches the whole process group
		{t.Context(), "kill -9 $$", false},
		{interrupted, "exit 1", false},
	} {
		binary := filepath.Join(t.TempDir(), "exonode")
		if err := os.WriteFile(binary, []byte("#!/bin/sh\n"+c.script+"\n"), 0o700); err != nil {
			t.Fatal(err)
		}
		_, err := verifyNode(c.ctx, binary, "n1", "dir")
		if err == nil || errors.As(err, new(*LostError)) != c.lost {
			t.Errorf("%s: %v; want a loss: %v", c.script, err, c.lost)
		}
	}
}
