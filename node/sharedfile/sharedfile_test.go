//level:full

package sharedfile

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func larger(a, b int) int { return max(a, b) }

func config(t *testing.T, peers ...string) Config[int] {
	return Config[int]{Path: filepath.Join(t.TempDir(), "value.json"), Peers: func() []string { return peers }, Log: slog.New(slog.DiscardHandler)}
}

func TestPeersLearnChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		peer := Open(config(t), larger)
		var cutOff atomic.Bool
		cfg := config(t, "peer", "hung")
		cfg.Exchange = func(ctx context.Context, nodeID string, mine int) (int, error) {
			if nodeID == "hung" || cutOff.Load() {
				<-ctx.Done()
				return 0, errors.New("no answer")
			}
			return peer.Add(mine), nil
		}
		v := Open(cfg, larger)
		go v.Run(t.Context())

		v.Add(1)
		synctest.Wait()
		if got := peer.Get(); got != 1 {
			t.Errorf("the peer has %d, want 1 at once", got)
		}

		cutOff.Store(true)
		v.Add(2)
		<-time.After(time.Hour)
		cutOff.Store(false)
		<-time.After(2 * syncEvery)
		if got := peer.Get(); got != 2 {
			t.Errorf("the peer has %d after a partition, want 2", got)
		}

		peer.Add(3)
		v.Sync(t.Context())
		if v.Get() != 3 {
			t.Errorf("the value is %d after Sync, want the peer's 3", v.Get())
		}
	})
}

func TestFile(t *testing.T) {
	cfg := config(t)
	v := Open(cfg, larger)
	v.Add(7)
	stopped, stop := context.WithCancel(t.Context())
	stop()
	if err := v.Run(stopped); err != nil {
		t.Fatal(err)
	}
	if got := Open(cfg, larger).Get(); got != 7 {
		t.Errorf("the value is %d after a restart, want 7", got)
	}
	if err := os.WriteFile(cfg.Path, []byte("7?"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := Open(cfg, larger).Get(); got != 0 {
		t.Errorf("a damaged file gives %d, want 0", got)
	}
}
