package e2e

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/ledger/segments"
	"github.com/exonode/exonode/test/kit/processes"
	"github.com/exonode/exonode/test/kit/releases"
)

// The first release that can upgrade node by node, and its rules version.
const releasedCommit, releasedRules = "79cdd75", 4

// inReleasedLayout reports whether a file belongs to a plain segment that begins where the previous one was full.
func inReleasedLayout(file string) bool {
	base, suffix, _ := strings.Cut(file, ".")
	first, err := strconv.ParseUint(base, 10, 64)
	return err == nil && first%segments.Length == 0 && (suffix == "data" || suffix == "index")
}

// firstSegmentBytes returns the size of a node's files of entries, except those of later segments. Their size
// depends on the rate of the load.
func (c *cluster) firstSegmentBytes(name string) (total int64) {
	for _, file := range c.entryFiles(name, "*") {
		if first, err := strconv.ParseUint(file[:min(len(file), 16)], 10, 64); err == nil && first >= segments.Length {
			continue
		}
		info, err := os.Stat(filepath.Join(c.DataDir(name), "ledger", "entries", file))
		must(c.t, err)
		total += info.Size()
	}
	return total
}

// TestUpgradeFromRelease upgrades a cluster of releasedCommit node by node under load. It goes back while
// the rules are held, and then completes the upgrade. Only then may the nodes compress their entries.
func TestUpgradeFromRelease(t *testing.T) {
	long(t)
	m := startBuilds(t, processes.Released(t, releasedCommit), exonode, map[string]setup{})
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
		files := m.entryFiles(name, "*")
		if len(files) < 4 || slices.ContainsFunc(files, func(file string) bool { return !inReleasedLayout(file) }) {
			t.Fatalf("%s has closed or compressed a segment while the rules are held: %q", name, files)
		}
		plain[name] = m.firstSegmentBytes(name)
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
	first := segments.Range{To: segments.Length}.String()
	for _, name := range names {
		m.await(name+" to compress", func(context.Context) (bool, error) {
			files := m.entryFiles(name, "0000000000000000*")
			return slices.Equal(files, []string{first + ".headers", first + ".payloads"}), fmt.Errorf("it has %q", files)
		})
		now := m.firstSegmentBytes(name)
		t.Logf("the first segment of %s took %d bytes, and takes %d", name, plain[name], now)
		if now > plain[name]/2 {
			t.Errorf("the first segment of %s hasn't shrunk by half", name)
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

// TestUpgradeFromReleaseWithoutAlarm upgrades clusters of the last releases under load, with a crash and a way back.
// No node may be taken for a copy, or for an older disk.
func TestUpgradeFromReleaseWithoutAlarm(t *testing.T) {
	long(t)
	for _, commit := range releases.Since("a88cfd9c") {
		t.Run(commit, func(t *testing.T) { upgradeWithoutAlarm(t, commit) })
	}
}

func upgradeWithoutAlarm(t *testing.T, commit string) {
	m := startBuilds(t, processes.Released(t, commit), exonode, map[string]setup{})
	l := m.startLoad("released", 4)
	names := []string{"n1", "n2", "n3"}
	m.restart(l, "n1", setup{next: true})
	m.kill("n1")
	m.restart(l, "n1", setup{})
	for range 2 { // the second round runs under the new rules
		for _, name := range names {
			m.restart(l, name, setup{next: true})
			m.statusSays(name, 0, "is healthy")
		}
		m.expectRules(gates.NewestRules, "")
	}
	l.stop()
	t.Logf("longest time without an acknowledgement: %v", l.longestPause())
	l.check()
	m.checkIdentical()
	if copies, repairs := m.count(catalog.KindClusterCopy), m.count(catalog.KindClusterRepair); copies+repairs > 0 {
		t.Errorf("the chain records %d copies and %d repairs", copies, repairs)
	}
}
