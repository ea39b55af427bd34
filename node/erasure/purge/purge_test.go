//level:full

package purge

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/ledger/ledgertest"
	"github.com/exonode/exonode/test/kit/leaderlog"
)

// TestDoneOnlyOnceRaftHasForgotten also checks that a restart keeps the time at which it was done.
func TestDoneOnlyOnceRaftHasForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := leaderlog.OpenDir(t, t.TempDir())
		defer dir.Close()
		builder := ledgertest.NewBuilder(1)
		if err := dir.Ledger.Commit(builder.NextN(3, 10)); err != nil {
			t.Fatal(err)
		}
		update := builder.Next()
		update.Entries = []chain.Sealing{builder.Redact(1)}
		update.Redact = []chain.Redaction{{Sequence: 1}}
		if err := dir.Ledger.Commit(update); err != nil {
			t.Fatal(err)
		}
		const redaction = 3
		failures := make(chan error, 1)
		failures <- errors.New("the disk is full")
		cfg := Config{Dir: dir, Growth: wait.NewGrowth(redaction + 1), Board: dir.Board, Now: time.Now, Log: dir.Log}
		cfg.Forget = func(context.Context, uint64) error { return <-failures }
		p, err := Open(cfg)
		if err != nil {
			t.Fatal(err)
		}
		stop := wait.Spawn(t.Context(), func(ctx context.Context) { _ = p.Run(ctx) })
		if state, _ := p.State(t.Context(), redaction); !state.Gone.IsZero() || state.Problem != "the disk is full" {
			t.Errorf("while raft has the payload: %+v", state)
		}
		close(failures)
		wait.For(t.Context(), 2*purgeAgain)
		done, _ := p.State(t.Context(), redaction)
		stop()
		if done.Gone.IsZero() || done.Problem != "" {
			t.Errorf("afterwards: %+v", done)
		}
		restarted, err := Open(cfg)
		if err != nil {
			t.Fatal(err)
		}
		if state, _ := restarted.State(t.Context(), redaction); !state.Gone.Equal(done.Gone) {
			t.Errorf("after a restart: %+v, want %+v", state, done)
		}
	})
}
