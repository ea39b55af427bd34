package node_test

import (
	"context"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/ledger/segments"
	"github.com/exonode/exonode/test/sim"
)

// TestNewNodesNeedLittleRoom checks that a node compresses and evicts entries before they are part of its chain. Until
// then, it closes only full segments, and keeps the first one. So both cases share a chain of two full segments. The
// rules that allow compression begin in the second.
func TestNewNodesNeedLittleRoom(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-full runs it; TestCatchUp and TestRestoreResumes cover new nodes, and package ledger covers compression and eviction")
	}
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx := t.Context()
		cfg := config(t, newCluster(t, gates.Development), t.TempDir(), "old")
		cfg.HoldRules = true
		cfg.Platform.Without.Floor = true
		cfg.Checkpoints.Off = true
		cfg.Storage.Tiers.Archive = t.TempDir()
		old := start(t, cfg)
		old.fill(t, ctx, segments.Length)
		old.stop()
		cfg.Platform.Without.Floor = false
		old = start(t, cfg)
		for view := old.ready(t, ctx); view.Rules() < gates.ArchiveRules; view = old.View() {
			if err := old.AwaitSize(ctx, view.Head().Size+1); err != nil {
				t.Fatal(err)
			}
		}
		old.fill(t, ctx, 2*segments.Length+4096) // a node keeps that many of the newest entries

		joinerEvicts(t, old)
		old.stop()
		restoreCompresses(t, cfg)
	})
}

func joinerEvicts(t *sim.T, old *testNode) {
	cfg := old.cfg
	second := segments.Range{From: segments.Length, To: 2 * segments.Length}.String() + ".payloads"
	evicted := make(chan struct{}, 1)
	joiner := config(t, cfg.Cluster, t.TempDir(), "new")
	joiner.Discovery = node.Discovery{Seeds: []string{old.PeerAddr()}}
	joiner.Storage.Tiers = node.Tiers{Archive: cfg.Storage.Tiers.Archive, Window: ledger.Window{Bytes: 1}}
	joiner.Platform.Ledger = func(o *ledger.Options) {
		o.FS = errorfs.Wrap(vfs.Default, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpRemove && filepath.Base(op.Path) == second {
				wait.Wake(evicted, struct{}{})
			}
			return nil
		}))
	}
	// Peers don't dial a node while it catches up. This one stays in that state.
	hostOf(t, joiner).Adapt = func(c *node.Config) {
		listen := c.Platform.Listen
		c.Platform.Listen = func(addr string) (net.Listener, error) {
			l, err := listen(addr)
			return deafListener{l}, err
		}
	}
	n := start(t, joiner)
	select {
	case <-evicted:
	case <-time.After(10 * time.Minute):
		t.Fatalf("the new node has evicted nothing, and has compressed %q", compressedFiles(t, joiner.DataDir))
	}
	if size := n.View().Head().Size; size > 0 {
		t.Errorf("the new node has applied %d entries, so the test shows nothing about a catch-up", size)
	}
	n.stop()
}

func restoreCompresses(t *sim.T, cfg node.Config) {
	backup, err := ledger.OpenReadOnly(filepath.Join(cfg.DataDir, "ledger"), ledger.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer backup.Close()
	restore := node.RestoreConfig{DataDir: t.TempDir(), Source: backup.Source(), Head: backup.Meta().Head, Now: time.Now}
	var imported uint64
	restore.Progress = func(done uint64) {
		synctest.Wait()
		want := int(done / segments.Length)
		imported = done
		if done <= segments.Length { // an older build must still be able to read the directory
			want = 0
		}
		if files := compressedFiles(t, restore.DataDir); len(files) != want {
			t.Errorf("after %d entries, the compressed segments are %q; want %d", done, files, want)
		}
	}
	if _, err := node.Restore(t.Context(), restore); err != nil || imported != restore.Head.Size {
		t.Fatalf("imported %d of %d entries: %v", imported, restore.Head.Size, err)
	}
}

// fill submits events until the chain has at least size entries.
func (n *testNode) fill(t *sim.T, ctx context.Context, size uint64) {
	t.Helper()
	for have := n.ready(t, ctx).Head().Size; have < size; have = n.View().Head().Size {
		events := make([]chain.Event, min(size-have, 1000))
		for i := range events {
			events[i] = event("test:fill", int(have)+i)
		}
		acks, err := n.submit(ctx, events...)
		t.Must(err)
		t.Must(acks[0].Err)
	}
}

// ready returns the node's view once it serves.
func (n *testNode) ready(t testing.TB, ctx context.Context) *fsm.View {
	t.Helper()
	return leader(t, ctx, []*testNode{n}).View()
}

// compressedFiles returns one file of each compressed segment in a data directory.
func compressedFiles(t *sim.T, dir string) []string {
	files, err := fs.Glob(os.DirFS(filepath.Join(dir, "ledger", "entries")), "*.payloads")
	if err != nil {
		t.Error(err)
	}
	return files
}

// deafListener closes every connection.
type deafListener struct{ net.Listener }

func (l deafListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		conn.Close()
	}
}
