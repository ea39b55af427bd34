package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/test/kit/residue"
)

// These tests bring the archive to disagree with the chain, and follow the way out that the status names.

// evictAll grows the chain until no running node has an entry on its disk any more.
func (c *cluster) evictAll(s secret) {
	c.t.Helper()
	for _, name := range c.running() {
		c.await(name+" to compress the segment", func(context.Context) (bool, error) {
			files := c.entryFiles(name, "*.headers")
			return len(files) > 0 && files[len(files)-1][17:] >= fmt.Sprintf("%016d", s.sequence), fmt.Errorf("it has %q", files)
		})
	}
	c.pump(fmt.Sprint("after-", s.sequence), 4200, 10)
	for _, name := range c.running() {
		c.await(name+" to evict", func(context.Context) (bool, error) { return !c.hasPayload(c.DataDir(name)+"/ledger", s), nil })
	}
}

func (c *cluster) hasPayload(dir string, s secret) bool {
	file, err := residue.Find(dir, s.payload)
	if err != nil { // a file has vanished meanwhile
		return c.ctx.Err() == nil && c.hasPayload(dir, s)
	}
	return file != ""
}

// archiveProblems waits until a node reports exactly these kinds of problem.
func (c *cluster) archiveProblems(name string, want ...string) {
	c.t.Helper()
	c.await(fmt.Sprintf("%s to report %q", name, want), func(context.Context) (bool, error) {
		var kinds []string
		usage := c.status(name).Storage.Usage
		if usage == nil {
			return false, nil
		}
		for _, p := range usage.Archive.Problems {
			kinds = append(kinds, p.Kind)
		}
		return slices.Equal(kinds, want), fmt.Errorf("it reports %v", usage.Archive.Problems)
	})
}

func TestRefillArchive(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Archive: true, Args: []string{"--local-window", "1s"}})
	gone, kept, backup := c.submitSecret("gone"), c.submitSecret("kept"), t.TempDir()
	c.evictAll(kept)
	c.cli(0, "n1", "backup", "--series", backup)
	c.says(0, "restore", backup, "--data-dir", c.DataDir("spare"), "--cluster", c.ClusterFile())
	if report := c.redact("n1", gone.sequence); !report.Complete {
		t.Fatalf("redact says %+v", report)
	}
	follower := c.follower()

	// One bit changes, and the file keeps its size and time.
	file, err := residue.Find(c.Archive(), kept.payload)
	must(t, err)
	info, err := os.Stat(file)
	must(t, err)
	content, err := os.ReadFile(file)
	must(t, err)
	content[20] ^= 1
	must(t, os.WriteFile(file, content, 0o600))
	must(t, os.Chtimes(file, info.ModTime(), info.ModTime()))
	c.contains(c.cli(0, follower, "cluster", "scrub", follower), "Entries in the archive were skipped")
	c.contains(c.cli(1, follower, "cluster", "scrub"), "Damage remains", filepath.Base(file))
	c.contains(c.cli(4, follower, "status"), "refill-archive")
	c.contains(c.cli(1, follower, "cluster", "refill-archive"), "name a backup with --from")
	c.cli(0, follower, "cluster", "refill-archive", "--from", c.DataDir("spare"))
	c.cli(0, follower, "status")

	// A lifecycle rule empties the archive.
	chains, err := filepath.Glob(filepath.Join(c.Archive(), "[0-9a-f]*"))
	must(t, err)
	must(t, os.RemoveAll(chains[0]))
	c.cli(1, follower, "cluster", "scrub")
	c.cli(0, follower, "cluster", "refill-archive", "--from", backup)
	c.cli(0, follower, "status")
	if c.hasPayload(c.Archive(), gone) || !c.hasPayload(c.Archive(), kept) {
		t.Error("the archive has the redacted payload again, or lacks the other one")
	}
	c.contains(c.cli(0, follower, "cluster", "scrub"), "No damage", "in the archive")
	c.cli(0, follower, "verify")
	c.evictAll(c.submitSecret("later"))
}

// TestTakeArchiveWithoutClaim checks that take-archive replaces a lost claim for any epoch, but only after asking.
func TestTakeArchiveWithoutClaim(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Nodes: 1, Archive: true})
	find := func(location, pattern string) []string {
		names, err := filepath.Glob(filepath.Join(location, "[0-9a-f]*", pattern))
		must(t, err)
		return names
	}
	takes := func(location string) {
		t.Helper()
		c.contains(c.cli(2, "n1", "cluster", "take-archive", location), "has lost its owner's claim")
		c.contains(c.cli(0, "n1", "cluster", "take-archive", location, "--yes"), "now belongs to this cluster")
		if claims := find(location, "owners/*"); len(claims) != 1 {
			t.Fatalf("the archive has the claims %q", claims)
		}
	}
	c.await("a checkpoint", func(context.Context) (bool, error) { return find(c.Archive(), "checkpoints/*.txt") != nil, nil })
	c.stop("n1")
	copied := t.TempDir() // no leader claims this copy by itself
	must(t, os.CopyFS(copied, os.DirFS(c.Archive())))
	must(t, os.RemoveAll(find(copied, "owners")[0]))
	c.start("n1")
	takes(copied)

	c.stop("n1")
	must(t, os.RemoveAll(find(c.Archive(), "owners")[0]))
	c.recovers(0, "--data-dir", c.DataDir("n1"), "--reason", "a drill", "--yes")
	c.start("n1")
	c.archiveProblems("n1", api.ArchiveOwner)
	takes(c.Archive())
}

// TestSoleVoterGoesBack reverts a node to a snapshot from before a redaction.
func TestSoleVoterGoesBack(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Nodes: 1, Archive: true, Args: []string{"--local-window", "1s"}})
	gone := c.submitSecret("gone")
	c.evictAll(gone)
	c.stop("n1")
	c.copyData("n1", "snapshot")
	c.start("n1")
	c.redact("n1", gone.sequence)
	later := c.submitSecret("later")
	c.await("the upload", func(context.Context) (bool, error) { return c.hasPayload(c.Archive(), later), nil })
	c.kill("n1")
	must(t, os.RemoveAll(c.DataDir("n1")))
	c.copyData("snapshot", "n1")
	for range 2 { // a refused start adds nothing to the chain
		must(t, c.Start("n1"))
		c.ends("n1", 1, "archive_ahead", "the archive knows more than this node", "exonode cluster recover")
	}

	c.recovers(0, "--data-dir", c.DataDir("n1"), "--reason", "went back", "--yes")
	c.start("n1")
	c.archiveProblems("n1", api.ArchiveOwner)
	saved := t.TempDir()
	c.says(0, "export", "--archive", c.Archive(), "--out", filepath.Join(saved, "export"))
	c.says(0, "verify", "--file", filepath.Join(saved, "export"))
	c.cli(0, "n1", "cluster", "take-archive", c.Archive(), "--yes")
	c.contains(c.cli(1, "n1", "cluster", "refill-archive"), fmt.Sprintf("the payload of entry %d: erased by another history", gone.sequence))
	c.cli(4, "n1", "redact", fmt.Sprint(gone.sequence), "--reason", "again", "--yes", "--wait", "1s")
	c.archiveProblems("n1", api.ArchiveErasure)
	for _, name := range regexp.MustCompile(`\w+/segments/[\w-]+`).FindAllString(c.status("n1").Storage.Usage.Archive.Problems[0].Text, -1) {
		for _, suffix := range []string{".payloads", ".headers"} {
			must(t, os.Rename(filepath.Join(c.Archive(), name+suffix), filepath.Join(saved, filepath.Base(name)+suffix)))
		}
	}
	if report := c.redact("n1", gone.sequence); !report.Complete {
		t.Errorf("redact says %+v", report)
	}
	c.archiveProblems("n1")
	c.cli(0, "n1", "status")
	c.cli(0, "n1", "backup", "--out", filepath.Join(t.TempDir(), "full.backup"))
	if c.hasPayload(c.Archive(), gone) {
		t.Error("the redacted payload is back")
	}
}
