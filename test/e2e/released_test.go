package e2e

import (
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"testing"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/ledger/segments"
)

// The last release, and the newest rules version that it supports.
const releasedCommit, releasedRules = "79cdd75", 4

// buildReleased returns a build of the last release: the one that EXONODE_RELEASED names, or a new one
// from the repository's history.
func buildReleased(t *testing.T) string {
	if program := os.Getenv("EXONODE_RELEASED"); program != "" {
		return program
	}
	dir := t.TempDir()
	for _, args := range [][]string{
		{"git", "-C", "../..", "archive", "--output", filepath.Join(dir, "source.tar"), releasedCommit},
		{"tar", "-C", dir, "-xf", filepath.Join(dir, "source.tar")},
		{"go", "-C", dir, "build", "-ldflags=-s -w", "-o", "exonode", "./cmd/exonode"},
	} {
		cmd := exec.Command(args[0], args[1:]...)
		cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("build commit %s: %v: %v\n%s", releasedCommit, args, err, out)
		}
	}
	return filepath.Join(dir, "exonode")
}

// TestUpgradeFromRelease upgrades a cluster of the last release node by node under load. It goes back while
// the rules are held, and then completes the upgrade. Only then may the nodes compress their entries.
func TestUpgradeFromRelease(t *testing.T) {
	long(t)
	m := startBuilds(t, buildReleased(t), exonode, map[string]setup{})
	m.pump("history", segments.Length, 100) // a full segment, which needs no flag to be compressed
	l := m.startLoad("released", 4)
	names := []string{"n1", "n2", "n3"}
	waits := fmt.Sprintf("; version %d waits: ", gates.NewestRules)

	m.restart(l, "n1", setup{next: true, closing: true})
	m.restart(l, "n2", setup{next: true})
	m.expectRules(releasedRules, waits+"n3 runs an older build")
	m.restart(l, "n3", setup{next: true, hold: true, closing: true})
	m.expectRules(releasedRules, waits+"n3 runs with --hold-rules")

	plain := map[string]int64{}
	for _, name := range names {
		if plain[name] = m.entryBytes(name); len(m.entryFiles(name, "*")) != 4 || len(m.entryFiles(name, "*-*")) > 0 {
			t.Fatalf("%s has closed or compressed a segment while the rules are held: %q", name, m.entryFiles(name, "*"))
		}
	}

	m.kill("n3") // the release must also read what a crash of this build leaves
	for _, name := range []string{"n3", "n2", "n1"} {
		m.restart(l, name, setup{})
	}
	m.expectRules(releasedRules, "")

	for _, name := range names {
		m.restart(l, name, setup{next: true})
	}
	m.expectRules(gates.NewestRules, "")
	for _, name := range names {
		m.await(name+" to compress", func(context.Context) (bool, error) {
			files := m.entryFiles(name, "0000000000000000*")
			return len(files) == 2 && path.Ext(files[0]) == ".headers" && path.Ext(files[1]) == ".payloads", fmt.Errorf("it has %q", files)
		})
		now := m.entryBytes(name)
		if t.Logf("the entries of %s took %d bytes, and take %d", name, plain[name], now); now >= plain[name] {
			t.Errorf("%s hasn't shrunk", name)
		}
	}

	m.stop("n2")
	before := fingerprint(t, m.DataDir("n2"))
	m.expectRefusal("n2", 1, "newer_data", fmt.Sprintf("supports rules up to version %d", releasedRules))
	if !maps.Equal(before, fingerprint(t, m.DataDir("n2"))) {
		t.Error("the release changed the data directory")
	}
	m.restart(l, "n2", setup{next: true})
	l.stop()
	t.Logf("longest time without an acknowledgement: %v; slowest event: %v", l.longestPause(), l.slowest())
	l.check()
	m.checkIdentical()
	if raises, repairs := m.count(catalog.KindClusterRules), m.count(catalog.KindClusterRepair); raises != 1 || repairs != 0 {
		t.Errorf("%d entries raise the rules version and %d record a repair, want 1 and 0", raises, repairs)
	}
	for _, name := range names {
		m.await("the checksums of "+name, func(context.Context) (bool, error) {
			_, err := os.Stat(filepath.Join(m.DataDir(name), "SUMS"))
			return err == nil, err
		})
	}
	m.checkDisks()
}
