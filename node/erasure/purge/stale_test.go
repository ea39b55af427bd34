package purge

import (
	"context"
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/files/damage"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/node/ledger/ledgertest"
	"github.com/exonode/exonode/test/kit/leaderlog"
)

// This file has cases in which a purge looks done, although the disk may still have the payload.

// redactedAt is the sequence of the redaction in withRedaction's chain.
const redactedAt = 3

func withRedaction(t *testing.T, story func(*testing.T, Config)) {
	synctest.Test(t, func(t *testing.T) {
		dir := leaderlog.OpenDir(t, t.TempDir())
		defer dir.Close()
		builder := ledgertest.NewBuilder(1)
		if err := dir.Ledger.Commit(builder.NextN(redactedAt, 10)); err != nil {
			t.Fatal(err)
		}
		update := builder.Next()
		update.Entries = []chain.Sealing{builder.Redact(1)}
		update.Redact = []chain.Redaction{{Sequence: 1}}
		if err := dir.Ledger.Commit(update); err != nil {
			t.Fatal(err)
		}
		forget := func(context.Context, uint64) error { return nil }
		story(t, Config{Dir: dir, Growth: wait.NewGrowth(redactedAt + 1), Board: dir.Board, Now: time.Now, Log: dir.Log, Forget: forget})
	})
}

// TestRecordOfAnotherChainIsIgnored has the file of an earlier purge, as after a restore.
func TestRecordOfAnotherChainIsIgnored(t *testing.T) {
	withRedaction(t, func(t *testing.T, cfg Config) {
		for _, sequence := range []uint64{redactedAt, redactedAt + 10} {
			text, err := json.Marshal(purged{Sequence: sequence, Hash: chain.Hash{1}, At: time.Now()})
			if err == nil {
				err = cfg.Dir.Replace(datadir.PurgedFile, text)
			}
			if err != nil {
				t.Fatal(err)
			}
			p, err := Open(cfg)
			if err != nil {
				t.Fatal(err)
			}
			if state, _ := p.State(t.Context(), redactedAt); !state.Gone.IsZero() {
				t.Errorf("with a record up to entry %d: %+v", sequence, state)
			}
		}
	})
}

// TestNotDoneWhileRejoining also asks about the entry after the last, which may be a redaction that this node lacks.
func TestNotDoneWhileRejoining(t *testing.T) {
	withRedaction(t, func(t *testing.T, cfg Config) {
		ctx := t.Context()
		cfg.Board.Update(func(s *damage.State) { s.Rejoining = true })
		p, err := Open(cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer wait.Spawn(ctx, func(ctx context.Context) { _ = p.Run(ctx) })()
		if state, _ := p.State(ctx, redactedAt); !state.Gone.IsZero() || state.Problem == "" {
			t.Errorf("while the previous state is on the disk: %+v", state)
		}
		cfg.Board.Update(func(s *damage.State) { s.Rejoining = false })
		wait.For(ctx, 2*purgeAgain)
		for sequence, done := range map[uint64]bool{redactedAt: true, redactedAt + 1: false} {
			if state, _ := p.State(ctx, sequence); state.Gone.IsZero() == done {
				t.Errorf("entry %d: %+v, want done: %t", sequence, state, done)
			}
		}
	})
}
