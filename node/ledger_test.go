package node_test

import (
	"bytes"
	"context"
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/ledger/ledgertest"
	"github.com/exonode/exonode/node/ledger/segments"
	"github.com/exonode/exonode/test/sim"
)

// TestDamageEndsLeader: a single node whose entry has valid checksums, but the wrong hash, ends, instead of
// refusing all events for ever.
func TestDamageEndsLeader(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		cfg := config(t, newCluster(t, gates.Development), t.TempDir(), "n1")
		cfg.Checkpoints.Off = true // their replay could meet the damage first
		n := start(t, cfg)
		events := make([]chain.Event, 3*chain.TileWidth) // the start checks the last tiles
		for i := range events {
			events[i] = event("s", i)
		}
		damaged, err := n.append(t.Context(), events[0])
		if err == nil {
			_, err = n.submit(t.Context(), events[1:]...)
		}
		if err != nil {
			t.Fatal(err)
		}
		n.stop()
		err = ledgertest.Tamper(vfs.Default, filepath.Join(cfg.DataDir, "ledger"), damaged, func(e *segments.Entry) {
			e[segments.Header] = bytes.Replace(e[segments.Header], []byte("default"), []byte("damaged"), 1)
		})
		if err != nil {
			t.Fatal(err)
		}
		ended := make(chan error, 8)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		cfg.Fatal = func(err error) { // the caller would retry for ever, since the process doesn't end
			cancel()
			select {
			case ended <- err:
			default:
			}
		}
		n = start(t, cfg)
		if _, err := n.append(ctx, events[0]); err == nil {
			t.Fatal("the event of a damaged entry was acknowledged")
		}
		select {
		case err = <-ended:
		case <-time.After(time.Minute):
			err = errors.New("nothing")
		}
		// The scrub may come first, and names the entry whose link is broken.
		if c, ok := errors.AsType[*ledger.CorruptError](err); !ok || c.Sequence != damaged && c.Sequence != damaged+1 {
			t.Errorf("ended with %v, want damage at entry %d", err, damaged)
		}
		n.stop()
		_ = n.host.Ended() // its error is the same
	})
}
