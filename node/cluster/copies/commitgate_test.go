package copies

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func TestCommitGate(t *testing.T) {
	for name, test := range map[string]struct {
		watches bool
		gap     time.Duration
		// decide ends the wait. It is nil if the command must not wait.
		decide func(*CommitGate)
		want   error
	}{
		"a late beat":                {watches: true, gap: pausedAfter - time.Millisecond},
		"a pause among other voters": {gap: time.Hour},
		"a pause without a twin": {watches: true, gap: pausedAfter, decide: func(g *CommitGate) {
			g.beginCheck()
			g.open()
		}},
		"a pause with a successor": {watches: true, gap: pausedAfter, decide: (*CommitGate).lock, want: raft.ErrNotLeader},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				now := time.Now()
				g := NewCommitGate(func() time.Time { return now })
				g.watch(test.watches)
				now = now.Add(test.gap) // no beat has noticed that yet
				result := make(chan error, 1)
				go func() { result <- g.Pass(7, 0) }()
				synctest.Wait()
				if waits := len(result) == 0; waits != (test.decide != nil) || waits != (len(g.paused) == 1) {
					t.Errorf("the command waits: %v; signals: %d", waits, len(g.paused))
				}
				if test.decide != nil {
					test.decide(g)
				}
				err := <-result
				if !errors.Is(err, test.want) || (g.lastPassed() == 7) != (err == nil) {
					t.Errorf("the result is %v, want %v; index %d has passed", err, test.want, g.lastPassed())
				}
			})
		})
	}
}

// TestCommitGateAfterSecondPause pauses the process during its check, whose answers then prove nothing.
func TestCommitGateAfterSecondPause(t *testing.T) {
	now := time.Now()
	g := NewCommitGate(func() time.Time { return now })
	g.watch(true)
	for pause := range 2 {
		now = now.Add(pausedAfter)
		g.open()
		if !g.isClosed() || !g.beginCheck() {
			t.Fatalf("pause %d needs no check", pause)
		}
	}
	g.open()
	if g.isClosed() || g.beginCheck() {
		t.Error("the gate stays closed after a whole check")
	}
}
