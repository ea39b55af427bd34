package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/chaos/lab"
)

// archiveSecret submits an event, and waits until n1 has found it in the archive.
func (c *cluster) archiveSecret(id string) secret {
	c.t.Helper()
	s := c.submitSecret(id)
	c.await("the upload", func(context.Context) (bool, error) {
		stubs := c.entryFiles("n1", "*.archived") // they are named FIRST-LAST
		checked := len(stubs) > 0 && stubs[len(stubs)-1][17:33] >= fmt.Sprintf("%016d", s.sequence)
		return checked && c.hasPayload(c.Archive(), s), fmt.Errorf("n1 has %q", stubs)
	})
	return s
}

// snapshotAll stops all nodes, and copies each one's data directory to snapshot-NAME.
func (c *cluster) snapshotAll() (names []string) {
	c.t.Helper()
	names = c.running()
	for _, name := range names {
		c.stop(name)
	}
	for _, name := range names {
		c.copyData(name, "snapshot-"+name)
	}
	return names
}

// revertAll kills all nodes, and gives them the data directories of snapshotAll.
func (c *cluster) revertAll() {
	c.t.Helper()
	for _, name := range c.running() {
		c.kill(name)
		must(c.t, c.ReplaceDisk(name, c.DataDir("snapshot-"+name)))
	}
}

var (
	namedObject = regexp.MustCompile(`(\w+/segments/[\w-]+)\.payloads`)
	entryRange  = regexp.MustCompile(`entries \d+ to (\d+)`)
)

// moveOtherHistory follows the advice for the objects of another history in an archive, until all nodes have noticed
// the handover and name no more objects.
func (c *cluster) moveOtherHistory(location string) {
	c.t.Helper()
	a := c.advice(health.CodeArchiveErasure)
	a.says("belongs to a history that this cluster has left", "move them and their .headers somewhere safe")
	exported := a.moveObjects(location, a.Text, 0)
	a.await("the end of the other history", func(r health.Report, _ int) bool {
		done := true
		for _, p := range r.Problems {
			switch p.Code {
			case health.CodeArchiveErasure:
				exported = a.moveObjects(location, p.Text, exported)
				done = false
			case health.CodeArchiveOwner, health.CodeArchiveHistory:
				done = false
			}
		}
		return done
	})
}

// moveObjects exports the objects that a text names, and moves them out of an archive. It skips those that are gone.
// exported is the last entry that an export has had so far, and the result is that afterwards.
func (a *advice) moveObjects(location, text string, exported int) int {
	t := a.c.t
	t.Helper()
	safe := t.TempDir()
	objects := slices.DeleteFunc(namedObject.FindAllStringSubmatch(text, -1), func(m []string) bool {
		_, err := os.Stat(filepath.Join(location, m[0]))
		return err != nil
	})
	for _, m := range objects {
		export := a.command("exonode export", "LOCATION", location, "NAME", m[0], "FILE", filepath.Join(safe, filepath.Base(m[1])+".jsonl"))
		out, err := a.shell(export...).CombinedOutput()
		last := -1
		if entries := entryRange.FindSubmatch(out); entries != nil {
			last, _ = strconv.Atoi(string(entries[1])) // it has only digits
		}
		// Status names an object beyond the chain's end only once the chain has grown. The earlier ones may be gone by then.
		inEarlierExport := strings.Contains(string(out), "their export may already have") && last <= exported
		if last < 0 || err != nil && !inEarlierExport {
			t.Fatalf("exonode %s: %v\n%s", strings.Join(export, " "), err, out)
		}
		exported = max(exported, last)
	}
	for _, m := range objects {
		for _, name := range []string{m[1] + ".payloads", m[1] + ".headers"} {
			must(t, os.Rename(filepath.Join(location, name), filepath.Join(safe, filepath.Base(name))))
		}
	}
	return exported
}

func TestAdviceArchiveUnavailable(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Nodes: 1, Archive: true})
	c.archiveSecret("before")
	away := c.Archive() + ".away"
	must(t, os.Rename(c.Archive(), away))
	must(t, os.Symlink(c.Archive(), c.Archive())) // each access fails
	during := c.submitSecret("during")
	a := c.advice(health.CodeArchiveUnavailable)
	a.says("Check the bucket")
	must(t, os.Remove(c.Archive()))
	must(t, os.Rename(away, c.Archive()))
	a.resolved()
	c.await("the upload", func(context.Context) (bool, error) { return c.hasPayload(c.Archive(), during), nil })
}

func TestAdviceArchiveNotSet(t *testing.T) {
	t.Parallel()
	archive, without := t.TempDir(), "n3"
	c := startCluster(t, lab.Config{NodeArgs: func(n lab.Node) []string {
		if n.Name == without {
			return nil
		}
		return []string{"--archive", archive}
	}})
	a := c.advice(health.CodeArchiveNotSet)
	a.says("n3 has no archive", "Restart it with the same --archive")
	without = ""
	c.stop("n3")
	c.start("n3")
	a.resolved()
}

// TestAdviceArchiveObject loses objects three times: with a copy on the node, in a backup, and nowhere.
func TestAdviceArchiveObject(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Nodes: 1, Archive: true, Args: []string{"--local-window", "1s"}})
	empty := func() {
		chains, err := filepath.Glob(filepath.Join(c.Archive(), "[0-9a-f]*"))
		must(t, err)
		must(t, os.Rename(chains[0], filepath.Join(t.TempDir(), "deleted")))
		c.cli(1, "n1", "cluster", "scrub")
	}
	c.archiveSecret("local")
	empty()
	a := c.advice(health.CodeArchiveObject)
	a.says("Upload the entries that nodes still have")
	a.run("exonode cluster refill-archive")
	a.resolved()

	c.pump("old", 3000, 100)
	c.evictSoFar("first")
	backup := t.TempDir()
	c.cli(0, "n1", "backup", "--series", backup)
	empty()
	a = c.advice(health.CodeArchiveObject)
	a.says("(no node)")
	a.run("exonode cluster refill-archive --from", "BACKUP", backup)
	a.resolved()

	c.damageLargest("*.payloads")
	c.cli(1, "n1", "cluster", "scrub")
	a = c.advice(health.CodeArchiveObject)
	a.says("If no copy is left")
	a.confirm("exonode cluster record-loss", "TEXT", "the backup is gone too")
	a.resolved()
}

// TestAdviceArchiveOwner recovers a node from before two redactions. One of them stands, and the other is undone.
func TestAdviceArchiveOwner(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Nodes: 1, Archive: true, Args: []string{"--local-window", "1s"}})
	gone, wanted := c.submitSecret("gone"), c.submitSecret("wanted")
	c.evictAll(wanted)
	backup := t.TempDir()
	c.cli(0, "n1", "backup", "--series", backup)
	c.start(c.snapshotAll()...)
	c.redact("n1", gone.sequence)
	c.redact("n1", wanted.sequence)
	c.archiveSecret("later")
	c.stop("n1")
	must(t, c.ReplaceDisk("n1", c.DataDir("snapshot-n1")))
	c.recovers(0, "--data-dir", c.DataDir("n1"), "--reason", "went back", "--yes")
	c.start("n1")

	owner := c.advice(health.CodeArchiveOwner)
	owner.confirm("exonode cluster take-archive", "LOCATION", c.Archive())
	c.moveOtherHistory(c.Archive())
	a := c.advice(health.CodeArchiveObject)
	a.says("erased payloads in", fmt.Sprint(gone.sequence), "If no node has a copy")
	// The redaction stays pending for as long as the object lacks the other payload.
	redact := append(a.command("exonode redact", "SEQUENCE", fmt.Sprint(gone.sequence), "TEXT", "again"), "--yes", "--wait", "1s")
	c.cli(4, "n1", redact...)
	a.run("exonode cluster refill-archive --restore-erased --from", "BACKUP", backup)
	a.resolved()
	if c.hasPayload(c.Archive(), gone) || !c.hasPayload(c.Archive(), wanted) {
		t.Error("the archive has the redacted payload again, or lacks the other one")
	}
}

// TestAdviceArchiveOwnerStillRuns gives a recovered copy of a cluster an archive of its own, as for a clone for tests.
func TestAdviceArchiveOwnerStillRuns(t *testing.T) {
	t.Parallel()
	var args []string
	c := startCluster(t, lab.Config{
		Nodes: 1, Archive: true, Args: []string{"--local-window", "1s"}, NodeArgs: func(lab.Node) []string { return args },
	})
	evicted := c.submitSecret("evicted")
	c.evictAll(evicted)
	c.start(c.snapshotAll()...)
	c.archiveSecret("later")
	c.revertAll()
	c.recovers(0, "--data-dir", c.DataDir("n1"), "--reason", "a clone for tests", "--yes")
	c.start("n1")

	a := c.advice(health.CodeArchiveOwner)
	a.says("If that cluster still runs, copy the archive, restart this cluster's nodes with the copy as --archive")
	copied := t.TempDir()
	must(t, os.CopyFS(copied, os.DirFS(c.Archive())))
	args = []string{"--archive", copied}
	c.stop("n1")
	c.start("n1")
	a.confirm("exonode cluster take-archive", "LOCATION", copied)
	c.moveOtherHistory(copied)
	a.resolved()
	if report := c.redact("n1", evicted.sequence); !report.Complete || !c.hasPayload(c.Archive(), evicted) {
		t.Errorf("redact says %+v, or has changed the original's archive", report)
	}
}

// TestAdviceArchiveHistory lets another history use the archive while the cluster is down. The cluster can't tell whether
// that was a clone, or itself before it went back to a snapshot.
func TestAdviceArchiveHistory(t *testing.T) {
	t.Parallel()
	meet := func(t *testing.T) (*cluster, *advice) {
		c := startCluster(t, lab.Config{Archive: true})
		c.archiveSecret("shared")
		names := c.snapshotAll()
		c.start(names...)
		other := c.archiveSecret("other")
		c.await("a published checkpoint", func(context.Context) (bool, error) {
			files, err := filepath.Glob(filepath.Join(c.Archive(), "*", "checkpoints", "*.txt"))
			return slices.ContainsFunc(files, func(f string) bool { return filepath.Base(f) > fmt.Sprintf("%016d", other.sequence+1) }), err
		})
		c.revertAll()
		c.start(names...)
		return c, c.advice(health.CodeArchiveHistory)
	}
	t.Run("clone", func(t *testing.T) {
		t.Parallel()
		c, a := meet(t)
		a.says("If a clone of it has used the archive, stop that")
		a.confirm("exonode cluster take-archive", "LOCATION", c.Archive())
		c.moveOtherHistory(c.Archive())
		a.resolved()
		c.archiveSecret("later")
	})
	t.Run("snapshot", func(t *testing.T) {
		t.Parallel()
		c, a := meet(t)
		a.says("first stop all nodes", "start the others with empty data directories")
		for _, name := range c.running() {
			c.stop(name)
		}
		a.confirm("exonode cluster recover", "DIR", c.DataDir("n1"), "TEXT", "went back to a snapshot")
		must(t, os.RemoveAll(c.DataDir("n2")))
		must(t, os.RemoveAll(c.DataDir("n3")))
		c.start("n1", "n2", "n3")
		a.confirm("exonode cluster take-archive", "LOCATION", c.Archive())
		c.moveOtherHistory(c.Archive())
		a.resolved()
		c.archiveSecret("later")
	})
}

func TestAdviceExpiryPaused(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Nodes: 1, Policy: []byte("environment: development\nretain: [{what: \"app.*\", for: 400d}]")})
	c.stop("n1")
	c.recovers(0, "--data-dir", c.DataDir("n1"), "--reason", "a test", "--yes")
	c.start("n1")
	a := c.advice(health.CodeExpiryPaused)
	a.says("restored or recovered")
	a.run("exonode expiry resume", "TEXT", "no hold was lost")
	a.resolved()
}

func TestAdviceExpiryWaits(t *testing.T) {
	t.Parallel()
	const policy = "environment: development\napprovals: [{kind: governance.amend, roles: [approver], ttl: 1d}]\nretain: [{what: \"app.*\", for: %s}]"
	c := startCluster(t, lab.Config{Nodes: 1, Principals: true, Policy: fmt.Appendf(nil, policy, "400d")})
	file := filepath.Join(t.TempDir(), "policy.yaml")
	must(t, os.WriteFile(file, fmt.Appendf(nil, policy, "10 years"), 0o600))
	(&advice{c: c}).asks("policy", "amend", file, "--reason", "a new law", "--yes")
	a := c.advice(health.CodeExpiryWaits)
	a.isNotice()
	a.run("exonode request show")
	c.approve(a.command("exonode request show")[2])
	a.resolved()
}

// TestAdviceHoldIncomplete erases the only entry of a hold that waits for approval, and so the key of its filters.
func TestAdviceHoldIncomplete(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Nodes: 1, Principals: true, Policy: []byte("environment: development\nprotect: [{what: chain.hold}]")})
	a := &advice{c: c}
	waits := func(args ...string) string {
		out, _ := a.shell(args...).CombinedOutput()
		return requestsIn(string(out))[0]
	}
	a.exonode("submit", "--kind", "app.chart", "--subject", "patient/1", "--data", "1")
	request := waits("hold", "add", "--id", "case-7", "--person", "patient/1", "--reason", "case 7")
	a.exonode("redact", "--subject", "patient/1", "--reason", "too early", "--yes")
	c.approve(request)
	a.exonode("submit", "--kind", "app.chart", "--subject", "patient/1", "--data", "2")
	a = c.advice(health.CodeHoldIncomplete)
	a.says("case-7")
	c.approve(waits(a.command("exonode hold add", "ID", "case-7", "NAME", "patient/1", "TEXT", "case 7")...))
	a.resolved()
}
