package nodes

import (
	"log/slog"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/exonode/exonode/node"
)

func TestFitHost(t *testing.T) {
	const before = 1 << 50
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(before))
	for _, c := range []struct {
		env   string
		limit uint64
		want  int64
		warns bool
	}{{"", 0, before, false}, {"", 4 << 30, 3 << 30, false}, {"off", 4 << 30, before, false}, {"", 128 << 20, 96 << 20, true}} {
		t.Setenv("GOMEMLIMIT", c.env)
		var log strings.Builder
		fitHost(node.Config{Logger: slog.New(slog.NewTextHandler(&log, nil)), Diagnostics: node.Diagnostics{MemoryLimit: c.limit}})
		if got := debug.SetMemoryLimit(before); got != c.want || strings.Contains(log.String(), "too low") != c.warns {
			t.Errorf("%+v: the runtime's limit is %d, and the log has %q", c, got, &log)
		}
	}
}

func TestEphemeralLedger(t *testing.T) {
	dir := t.TempDir()
	if ephemeral("/dev/shm") == "" || ephemeral(dir) == ephemeral("/dev/shm") {
		t.Skip("the test needs one directory in memory, and one elsewhere")
	}
	before := ephemeral(dir)
	if err := os.Symlink("/dev/shm", filepath.Join(dir, "ledger")); err != nil {
		t.Fatal(err)
	}
	if got := ephemeral(dir); got == before {
		t.Errorf("a ledger in memory makes no difference: %q", got)
	}
}
