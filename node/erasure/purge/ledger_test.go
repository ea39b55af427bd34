package purge

import (
	"context"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/ledger/ledgertest"
	"github.com/exonode/exonode/node/reads"
	"github.com/exonode/exonode/test/kit/leaderlog"
)

// This file has cases in which the ledger can't erase a payload, or can't supply an entry.

// member is a node whose chain begins with a few events.
type member struct {
	Config
	t       *testing.T
	builder *ledgertest.Builder
}

func withMember(t *testing.T, story func(*testing.T, member)) {
	synctest.Test(t, func(t *testing.T) {
		dir := leaderlog.OpenDir(t, t.TempDir())
		defer dir.Close()
		forget := func(context.Context, uint64) error { return nil }
		const anySize = 1000
		cfg := Config{Dir: dir, Growth: wait.NewGrowth(anySize), Board: dir.Board, Now: time.Now, Log: dir.Log, Forget: forget}
		m := member{cfg, t, ledgertest.NewBuilder(1)}
		m.must(dir.Ledger.Commit(m.builder.NextN(3, 10)))
		story(t, m)
	})
}

func (m member) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

// redact returns the sequence of the redaction.
func (m member) redact(target uint64) uint64 {
	update := m.builder.Next()
	update.Entries = []chain.Sealing{m.builder.Redact(target)}
	update.Redact = []chain.Redaction{{Sequence: target}}
	m.must(m.Dir.Ledger.Commit(update))
	return m.builder.Head.Size - 1
}

// compress lets the ledger close, compress and rewrite its segments.
func (m member) compress() {
	farFuture := func() time.Time { return time.Now().AddDate(100, 0, 0) } // so that the open segment is old enough
	stop := wait.Spawn(m.t.Context(), func(ctx context.Context) { _ = m.Dir.Ledger.Compress(ctx, ledger.Compression{Now: farFuture}) })
	wait.For(m.t.Context(), 10*time.Minute)
	stop()
}

// makeUnreadable damages the record of an entry. To a purge, that is the same as an archive that doesn't supply the entry.
func (m member) makeUnreadable(seq uint64) {
	m.t.Helper()
	const recordSize = 28 // see package segments
	m.must(m.Dir.Ledger.Flush())
	path := m.Dir.Path("ledger/entries/0000000000000000.index")
	records, err := os.ReadFile(path)
	m.must(err)
	records[seq*recordSize] ^= 1
	m.must(os.WriteFile(path, records, 0o600))
	if _, err := m.Dir.Ledger.Header(seq); !reads.NotAtHand(err) {
		m.t.Fatalf("read the damaged entry %d: %v", seq, err)
	}
}

// stateAfterRun starts a purge, lets it run for a while, and asks it about a redaction.
func (m member) stateAfterRun(redaction uint64) State {
	m.t.Helper()
	p, err := Open(m.Config)
	m.must(err)
	defer wait.Spawn(m.t.Context(), func(ctx context.Context) { _ = p.Run(ctx) })()
	wait.For(m.t.Context(), 2*purgeAgain)
	state, err := p.State(m.t.Context(), redaction)
	m.must(err)
	return state
}

func TestNotDoneWhileLedgerErases(t *testing.T) {
	withMember(t, func(t *testing.T, m member) {
		m.compress()
		redaction := m.redact(1)
		if state := m.stateAfterRun(redaction); state != (State{}) {
			t.Errorf("while a compressed segment has the payload: %+v", state)
		}
		m.compress()
		if state := m.stateAfterRun(redaction); state.Gone.IsZero() {
			t.Errorf("after its rewrite: %+v", state)
		}
	})
}

func TestObstacleOfLedgerIsReported(t *testing.T) {
	withMember(t, func(t *testing.T, m member) {
		m.makeUnreadable(1)
		if state := m.stateAfterRun(m.redact(1)); !state.Gone.IsZero() || !strings.Contains(state.Problem, "must be repaired") {
			t.Errorf("while a damaged record has the payload: %+v", state)
		}
	})
}

func TestUnreadableRedactionIsNotSkipped(t *testing.T) {
	withMember(t, func(t *testing.T, m member) {
		redaction := m.redact(1)
		m.makeUnreadable(redaction)
		if state := m.stateAfterRun(redaction); !state.Gone.IsZero() || !strings.Contains(state.Problem, "look for redactions") {
			t.Errorf("got %+v, want a problem", state)
		}
	})
}

// TestSweepCoversUnreadableRedaction also checks that the next sweep doesn't change the redaction's time.
func TestSweepCoversUnreadableRedaction(t *testing.T) {
	withMember(t, func(t *testing.T, m member) {
		sweep := func(id string) {
			m.must(m.Dir.Ledger.Commit(m.builder.Next(chain.Event{Workspace: "system", Source: "test", ID: id, Kind: chain.ExpireKind})))
		}
		m.stateAfterRun(m.redact(1)) // so that the record of purges has an earlier time
		redaction := m.redact(2)
		sweep("first")
		m.makeUnreadable(redaction)
		done := m.stateAfterRun(redaction)
		if done.Gone.IsZero() {
			t.Fatalf("after the first sweep: %+v", done)
		}
		sweep("second")
		if state := m.stateAfterRun(redaction); !state.Gone.Equal(done.Gone) {
			t.Errorf("after the second sweep: %+v, want %+v", state, done)
		}
	})
}

func TestRestartKeepsUnreadableRedactionDone(t *testing.T) {
	withMember(t, func(t *testing.T, m member) {
		redaction := m.redact(1)
		done := m.stateAfterRun(redaction)
		m.makeUnreadable(redaction)
		if state := m.stateAfterRun(redaction); done.Gone.IsZero() || !state.Gone.Equal(done.Gone) {
			t.Errorf("after a restart: %+v, want %+v", state, done)
		}
	})
}
