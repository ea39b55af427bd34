package tallies

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/tally"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/ledger/seek"
)

const (
	// shortestGap is the least time between two tallies of an epoch, and longestGap the most while events arrive.
	shortestGap = time.Minute
	longestGap  = 24 * time.Hour
	// retryAfter is the delay before a failed step, or an unanswered request, is repeated.
	retryAfter = time.Second
	// maxEmpty limits the empty workspaces that wait for a tally.
	maxEmpty = 1024
	// lookAhead is the number of entries that the search for an event counts at a time.
	lookAhead = 1 << 16
)

// Request asks the leader for a tally.
type Request struct {
	// After is the sequence of the newest begin that the caller can't use, or 0.
	After uint64 `json:"after"`
	// Empty is a workspace without entries that needs a leaf, or "".
	Empty string `json:"empty,omitempty"`
}

// RecorderConfig is what a Recorder needs from its node.
type RecorderConfig struct {
	Counter  *Counter
	View     func() *fsm.View
	Outlines func(ctx context.Context, from, to uint64, visit func(*seek.Outline)) error
	// Now is the clock that stamps entries.
	Now func() time.Time
	// Commit returns once this node has applied an act.
	Commit func(ctx context.Context, kind, id, subject string) error
	Log    *slog.Logger
	// Eager records a requested tally at once, without waiting for shortestGap.
	Eager bool
}

// Recorder records tallies while its node leads. It is safe for concurrent use.
type Recorder struct {
	cfg  RecorderConfig
	wake chan struct{}
	// quiet is the size up to which hasNewEvent has found none.
	quiet atomic.Uint64

	mu sync.Mutex // guards the fields below
	// wanted is the least sequence of a begin that satisfies all requests.
	wanted uint64
	empty  []string // oldest first
}

// NewRecorder returns a Recorder.
func NewRecorder(cfg RecorderConfig) *Recorder {
	return &Recorder{cfg: cfg, wake: make(chan struct{}, 1)}
}

// Want notes a request. That may get lost, so the caller repeats it until it has its tally.
func (r *Recorder) Want(q Request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.wanted = max(r.wanted, q.After+1)
	if q.Empty != "" && len(r.empty) < maxEmpty && !slices.Contains(r.empty, q.Empty) {
		r.empty = append(r.empty, q.Empty)
	}
	wait.Wake(r.wake, struct{}{})
}

// Lead records tallies until ctx ends.
func (r *Recorder) Lead(ctx context.Context) {
	for {
		pause := shortestGap
		if r.isWanted(r.cfg.View().Gates().Tallied()) {
			pause = retryAfter
		}
		select {
		case <-ctx.Done():
			return
		case <-r.wake:
		case <-time.After(pause):
		}
		if err := r.step(ctx); err != nil && ctx.Err() == nil {
			r.cfg.Log.Warn("failed to record a tally; will retry", "error", err)
			wait.For(ctx, retryAfter)
		}
	}
}

func (r *Recorder) isWanted(p tally.Progress) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return p.Size < r.wanted
}

// step begins a tally if one is due. It then finishes the open one, which an earlier leader may have begun.
func (r *Recorder) step(ctx context.Context) error {
	view := r.cfg.View()
	if possible := view.Gates().MayTally() == nil; !possible {
		return nil
	}
	if err := r.begin(ctx, view); err != nil {
		return err
	}
	p := r.cfg.View().Gates().Tallied()
	if !p.Open {
		return nil
	}
	root, err := r.cfg.Counter.Root(ctx, p.Size)
	if err != nil {
		return err
	}
	return r.cfg.Commit(ctx, tally.Kind, p.ID(), tally.Statement{Moment: p.Moment, Root: root}.Subject())
}

func (r *Recorder) begin(ctx context.Context, view *fsm.View) error {
	p := view.Gates().Tallied()
	wanted := r.isWanted(p)
	if p.Size == 0 && !wanted { // the first day counts from entry 0
		if err := r.cfg.Outlines(ctx, 0, 1, func(o *seek.Outline) { p.Time = o.Time }); err != nil {
			return err
		}
	}
	atOnce := r.cfg.Eager && wanted && !p.Open
	if !atOnce && !due(p, view.Head().Size, r.cfg.Now(), wanted) {
		return nil
	}
	if daily := !wanted && !followsRecovery(p); daily {
		if found, err := r.hasNewEvent(ctx, p.Size, view.Head().Size); !found {
			return err
		}
	}
	return r.cfg.Commit(ctx, tally.BeginKind, fmt.Sprint("tally-after-", p.Size), r.takeEmpty())
}

// hasNewEvent reports whether an entry since the newest begin is outside the workspace system. The cluster's own entries
// need no tally, and an idle cluster with retention periods records some every day.
func (r *Recorder) hasNewEvent(ctx context.Context, begin, size uint64) (bool, error) {
	index := r.cfg.Counter.Index(ctx)
	for from := max(begin, r.quiet.Load()); from < size; from += lookAhead {
		to := min(size, from+lookAhead)
		counts, err := index.CountWorkspaces(from, to)
		if err != nil {
			return false, err
		}
		if counts[catalog.SystemWorkspace] < to-from {
			return true, nil
		}
		r.quiet.Store(to)
	}
	return false, nil
}

// followsRecovery reports whether the newest begin is from an earlier epoch.
func followsRecovery(p tally.Progress) bool { return p.Size > 0 && !p.Open && !p.Recorded }

// due reports whether it is time for a tally in a chain of some size.
func due(p tally.Progress, size uint64, now time.Time, wanted bool) bool {
	age := now.Sub(time.Unix(0, p.Time))
	switch {
	case p.Open:
		return false
	case wanted:
		return !p.Recorded || age >= shortestGap
	case followsRecovery(p): // the age may be negative
		return true
	}
	grown := size > p.Size+2
	return grown && age >= longestGap
}

// takeEmpty returns as many of the waiting workspaces as fit into a begin's subject.
func (r *Recorder) takeEmpty() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var subject strings.Builder
	for len(r.empty) > 0 && subject.Len()+len(r.empty[0]) <= chain.MaxSubject {
		subject.WriteString(r.empty[0] + " ")
		r.empty = r.empty[1:]
	}
	return strings.TrimSpace(subject.String())
}
