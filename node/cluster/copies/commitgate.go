package copies

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/internal/timing/wait"
)

const (
	// A process counts as paused if pausedAfter passes between two beats. It beats every beatEvery.
	beatEvery   = 250 * time.Millisecond
	pausedAfter = time.Second
)

// CommitGate holds back a sole voter's commands while it decides whether a twin has its seat. It closes by itself after
// a pause of the process, in which an operator may have started the disk elsewhere. A process often hangs in a write, so
// a command passes twice: before raft takes it, and before it is applied. The gate is safe for concurrent use.
type CommitGate struct {
	now func() time.Time
	// paused signals that the gate has closed by itself.
	paused chan struct{}

	mu sync.Mutex // guards the fields below
	// lastBeat is zero unless the gate watches for pauses.
	lastBeat time.Time
	// opened is nil while the gate is open. It is closed when the gate opens, or is locked for good.
	opened chan struct{}
	locked bool
	// unchecked is set from a pause until beginCheck.
	unchecked bool
	// passed is the highest Raft index that has passed, to be applied.
	passed uint64
}

// NewCommitGate returns an open gate. now is the host's clock.
func NewCommitGate(now func() time.Time) *CommitGate {
	return &CommitGate{now: now, paused: make(chan struct{}, 1)}
}

// watch is a beat. It also starts or ends the watch for pauses.
func (g *CommitGate) watch(on bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !on {
		g.lastBeat = time.Time{}
		return
	}
	g.notePause()
	g.lastBeat = g.now()
}

// notePause closes the gate if the last beat is long ago. After a pause, any goroutine may be the first to run, so
// each use of the gate checks that. The caller holds g.mu.
func (g *CommitGate) notePause() {
	if g.lastBeat.IsZero() {
		return
	}
	now := g.now()
	// The monotonic clock stands still while a machine is suspended.
	gap := max(now.Sub(g.lastBeat), now.Round(0).Sub(g.lastBeat.Round(0)))
	if gap < pausedAfter {
		return
	}
	g.lastBeat = now
	g.unchecked = true
	if g.opened == nil {
		g.opened = make(chan struct{})
	}
	wait.Wake(g.paused, struct{}{})
}

// beginCheck reports whether the process has been paused since the last call. The caller must then look for a twin, and
// open or lock the gate.
func (g *CommitGate) beginCheck() (paused bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.notePause()
	paused = g.unchecked
	g.unchecked = false
	return paused
}

func (g *CommitGate) isClosed() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.notePause()
	return g.opened != nil || g.locked
}

// Pass returns once the gate is open. index is that of a committed entry, or 0 for a new command.
// A timeout of 0 means none. The errors are raft's for a command that it hasn't taken.
func (g *CommitGate) Pass(index uint64, timeout time.Duration) error {
	var expired <-chan time.Time
	for {
		opened, err := g.tryPass(index)
		if opened == nil {
			return err
		}
		if expired == nil && timeout > 0 {
			expired = time.After(timeout)
		}
		select {
		case <-opened:
		case <-expired:
			return raft.ErrEnqueueTimeout
		}
	}
}

// tryPass returns a channel to wait for if the gate is closed.
func (g *CommitGate) tryPass(index uint64) (opened <-chan struct{}, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.notePause()
	if g.locked {
		return nil, raft.ErrNotLeader
	}
	if g.opened == nil {
		g.passed = max(g.passed, index)
	}
	return g.opened, nil
}

// lastPassed returns the highest Raft index that callers may see. It doesn't change while the gate is closed.
func (g *CommitGate) lastPassed() uint64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.passed
}

// close closes the gate. It reports false if the gate wasn't open.
func (g *CommitGate) close() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.notePause()
	if g.opened != nil {
		return false
	}
	g.opened = make(chan struct{})
	return true
}

// open lets the waiting commands pass, unless the process has been paused again.
func (g *CommitGate) open() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.notePause()
	if !g.unchecked {
		g.release()
	}
}

// release ends the wait of all commands. The caller holds g.mu.
func (g *CommitGate) release() {
	if g.opened != nil {
		close(g.opened)
		g.opened = nil
	}
}

// lock refuses all commands from now on.
func (g *CommitGate) lock() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.locked = true
	g.release()
}

// retire opens the gate for good, unless it is locked. Nothing would check a later pause.
func (g *CommitGate) retire() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.lastBeat = time.Time{}
	g.release()
}
