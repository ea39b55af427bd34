package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/ledger/segments"
	"github.com/exonode/exonode/test/kit/level"
	"github.com/exonode/exonode/test/kit/processes"
)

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

// TestUpgradeFromReleaseBelowFloor upgrades a cluster that the release has begun with --hold-rules, and so with the first
// rules version. It follows the status's advice under load. The nodes then compress their entries, and gain checksums.
func TestUpgradeFromReleaseBelowFloor(t *testing.T) {
	level.Nightly(t, "upgrades")
	held := setup{hold: true}
	upgraded := setup{hold: true, next: true}
	m := startBuilds(t, processes.Released(t), exonode, map[string]setup{"n1": held, "n2": held, "n3": held})
	m.pump("history", segments.Length, 100) // a full segment, which needs no flag to be compressed
	l := m.startLoad("held", 4)
	names := []string{"n1", "n2", "n3"}
	plain := map[string]int64{}
	for _, name := range names {
		plain[name] = m.firstSegmentBytes(name)
	}
	m.advice(health.CodeRulesTooOld).says("rules version 4", "without --hold-rules")

	m.stop("n1")
	l.progress(50)
	m.setups["n1"] = upgraded
	must(t, m.Start("n1"))
	a := m.advice(health.CodeRulesTooOld)
	a.await("advice for the upgraded node", func(r health.Report, _ int) bool { return strings.Contains(fmt.Sprint(r), "Make n1 the leader") })
	a.advice(health.CodeRulesTooOld)
	l.progress(50)
	a.run("exonode cluster transfer")
	a.resolved()
	m.expectRules(gates.LiveRules, "") // the release leads too

	m.restart(l, "n1", held)
	for _, name := range names {
		m.restart(l, name, upgraded)
	}
	l.stop()
	l.check()
	m.checkIdentical()
	m.checkNoAlarm()
	if raises := m.count(catalog.KindClusterRules); raises != 1 {
		t.Errorf("%d entries raise the rules version, want 1", raises)
	}
	for _, name := range names {
		m.awaitCompression(name, plain[name])
		m.await("the checksums of "+name, func(context.Context) (bool, error) {
			_, err := os.Stat(filepath.Join(m.DataDir(name), "SUMS"))
			return err == nil, err
		})
	}
	m.checkDisks()
}

// awaitCompression waits until a node has compressed its first segment, which must lose half of its plain size.
func (c *cluster) awaitCompression(name string, plain int64) {
	first := segments.Range{To: segments.Length}.String()
	c.await(name+" to compress", func(context.Context) (bool, error) {
		files := c.entryFiles(name, "0000000000000000*")
		return slices.Equal(files, []string{first + ".headers", first + ".payloads"}), fmt.Errorf("it has %q", files)
	})
	if now := c.firstSegmentBytes(name); now > plain/2 {
		c.t.Errorf("the first segment of %s took %d bytes, and takes %d", name, plain, now)
	}
}

// TestUpgradeFromReleaseWithoutAlarm upgrades a cluster of the previous release under load, with a crash and a way back.
func TestUpgradeFromReleaseWithoutAlarm(t *testing.T) {
	level.Nightly(t, "upgrades")
	m := startBuilds(t, processes.Released(t), exonode, map[string]setup{})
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
	m.checkNoAlarm()
}

// checkNoAlarm checks that no node was taken for a copy, for an older disk or for a damaged one.
func (c *cluster) checkNoAlarm() {
	if copies, repairs := c.count(catalog.KindClusterCopy), c.count(catalog.KindClusterRepair); copies+repairs > 0 {
		c.t.Errorf("the chain records %d copies and %d repairs", copies, repairs)
	}
}
