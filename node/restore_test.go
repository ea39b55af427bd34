package node_test

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/test/sim"
)

// TestRestoreResumes interrupts a restore while it imports, and after each step. No node may start in
// between, and the completed directory must serve.
func TestRestoreResumes(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cluster := t.Context(), newCluster(t, gates.Development)
		cluster.Genesis.Created = time.Now().Add(-time.Hour).UTC()
		cluster = clusterOf(t, cluster.Secret, cluster.Genesis)
		lost := start(t, config(t, cluster, t.TempDir(), "lost"))
		_, err := lost.append(ctx, event("test:first", 0))
		t.Must(err)
		const durable = 8192 // an import is flushed after this many entries
		for from := 0; from < durable; from += 512 {
			var events []chain.Event
			for i := range 512 {
				events = append(events, event("test:before", from+i))
			}
			_, err := lost.submit(ctx, events...)
			t.Must(err)
		}
		lost.stop()
		store, err := ledger.OpenReadOnly(filepath.Join(lost.cfg.DataDir, "ledger"), ledger.Options{})
		t.Must(err)
		cfg := node.RestoreConfig{DataDir: t.TempDir(), Source: store.Source(), Head: store.Meta().Head, Now: time.Now, Progress: func(uint64) {}}
		refused := func(when string) {
			t.Helper()
			early := config(t, cluster, cfg.DataDir, "early")
			err := hostOf(t, early).TryStart()
			if _, err := early.CheckData(); !errors.Is(err, datadir.ErrRestoring) {
				t.Errorf("after %s: check: %v", when, err)
			}
			_, recovery := node.PlanRecovery(node.RecoverConfig{DataDir: cfg.DataDir})
			other := cfg
			other.Head.Hash[0]++
			if mixed := node.CheckRestore(ctx, other); !errors.Is(err, datadir.ErrRestoring) || !errors.Is(recovery, datadir.ErrRestoring) || !errors.Is(mixed, datadir.ErrRestoring) {
				t.Fatalf("after %s: start: %v; recovery: %v; another backup: %v", when, err, recovery, mixed)
			}
		}

		behind := cfg
		behind.Now = func() time.Time { return time.Now().Add(-10 * time.Minute) }
		if _, err := node.Restore(ctx, behind); !errors.Is(err, datadir.ErrEpoch) {
			t.Fatalf("with a clock that is behind: %v", err)
		}
		importing, cancel := context.WithCancel(ctx)
		cut := cfg
		cut.Progress = func(uint64) { cancel() }
		if _, err := node.Restore(importing, cut); !errors.Is(err, context.Canceled) {
			t.Fatalf("interrupted import: %v", err)
		}
		refused("a part of the import")
		cfg.Progress = func(done uint64) {
			if done <= durable {
				t.Errorf("the first %d entries were imported again", done)
			}
		}
		stopped := errors.New("stopped")
		for _, last := range []string{"open", "import", "adopt", "seal", "manifest"} {
			_, err := node.Restore(ctx, cfg.Reaching(func(step string) error {
				if step == last {
					return stopped
				}
				return nil
			}))
			if !errors.Is(err, stopped) {
				t.Fatalf("up to %s: %v", last, err)
			}
			refused(last)
		}
		done, err := node.Restore(ctx, cfg)
		t.Must(err)
		if done.Resumed != cfg.Head.Size || done.Epoch == 0 || done.Epoch%fsm.EpochsPerLedger != 0 {
			t.Errorf("restored %+v, want %d resumed entries and the first epoch of a range", done, cfg.Head.Size)
		}
		if again, err := node.Restore(ctx, cfg); err != nil || again != done {
			t.Errorf("repeated after its end: %+v, %v; want %+v", again, err, done)
		}

		// The cluster wasn't lost after all. The founder must report it.
		t.Must(store.Close())
		lost = lost.again()
		_, err = lost.append(ctx, event("test:meanwhile", 0))
		t.Must(err)
		founder := config(t, cluster, cfg.DataDir, "restored")
		if data, err := founder.CheckData(); err != nil || !data.Used {
			t.Errorf("the check takes the founder for a new node, which needs a cluster to join: %v", err)
		}
		founder.Discovery.Seeds = []string{lost.PeerAddr()}
		restored := start(t, founder)
		_, err = restored.append(ctx, event("test:after", 0))
		t.Must(err)
		if !t.Within(time.Minute, func() bool { return strings.Contains(restored.host.Log(), "a second cluster runs") }) {
			t.Error("the founder does not report the old cluster")
		}
	})
}
