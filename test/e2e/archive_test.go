package e2e

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/test/kit/residue"
)

// TestArchive uses entries that only a directory has: it reads and redacts them, and lets a new node take them.
// test/s3 has the faults, with a real bucket.
func TestArchive(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Archive: true, Args: append([]string{"--local-window", "1s"}, shortLogs...)})
	gone, kept := c.submitSecret("gone"), c.submitSecret("kept")
	inArchive := func(s secret) bool {
		file, err := residue.Find(c.Archive(), s.payload)
		must(t, err)
		return file != ""
	}
	c.await("the upload", func(context.Context) (bool, error) { return inArchive(gone) && inArchive(kept), nil })
	c.outgrow("newer", kept)
	load := c.startLoad("archive", 1)
	leader := c.leader()
	c.kill(leader)
	c.start(leader)
	load.progress(300) // Raft's log loses its beginning
	load.stop()
	c.outgrow("later", kept) // a busy node may have closed that entry's segment only during the first round
	for _, name := range c.running() {
		c.awaitEviction(name, kept)
	}

	if report := c.redact("n1", gone.sequence); !report.Complete || inArchive(gone) || !inArchive(kept) {
		t.Errorf("redact says %+v; the archive has that payload: %t, and the other: %t", report, inArchive(gone), inArchive(kept))
	}
	joiner, err := c.Add()
	must(t, err)
	c.client = c.newClient(0)
	c.start(joiner.Name)
	c.outgrow("newest", kept) // the new node has put all earlier entries into one segment
	c.awaitEviction(joiner.Name, kept)
	if e, err := c.on(joiner.Name).Get(c.ctx, kept.sequence); err != nil || e.Envelope == nil || string(e.Envelope.Payload) != kept.payload {
		t.Errorf("the new node reads %+v, %v", e.Envelope, err)
	}
	load.check()
	c.checkIdentical()
	c.checkDisks()
}

// outgrow submits enough events for an entry to be evicted. Nodes keep the segments with the newest 4,096 entries, and each
// closes its segments at other times.
func (c *cluster) outgrow(source string, s secret) {
	for _, name := range c.running() {
		c.await(name+" to close the segment", func(ctx context.Context) (bool, error) {
			if _, err := c.on(name).Get(ctx, s.sequence); err != nil {
				return false, err
			}
			plain := c.entryFiles(name, "*.data")
			return len(plain) == 0 || plain[0] > fmt.Sprintf("%016d.data", s.sequence), fmt.Errorf("it has %q", plain)
		})
	}
	c.pump(source, 4200, 10)
}

func (c *cluster) awaitEviction(name string, s secret) {
	c.await(name+" to evict", func(context.Context) (bool, error) {
		files := c.entryFiles(name, "*")
		file, err := residue.Find(filepath.Join(c.DataDir(name), "ledger"), s.payload)
		return file == "" && err == nil && slices.ContainsFunc(files, func(f string) bool { return strings.HasSuffix(f, ".archived") }), fmt.Errorf("it has %q", files)
	})
}

// entryFiles returns the names of a node's files of entries that match a pattern.
func (c *cluster) entryFiles(name, pattern string) []string {
	names, err := fs.Glob(os.DirFS(filepath.Join(c.DataDir(name), "ledger", "entries")), pattern)
	must(c.t, err)
	return names
}
