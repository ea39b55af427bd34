package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/checkpoints"
	"github.com/exonode/exonode/node/journal"
)

const (
	// sweepAgain is the delay before a failed sweep is repeated.
	sweepAgain = 2 * time.Second
	// heartbeatEvery is the longest time without a recorded checkpoint while payloads can expire. It must be well
	// below gates.MaxTimeGap.
	heartbeatEvery = 24 * time.Hour
)

// sweepEvery returns the interval between sweeps. A payload outlives its period by at most this much.
func sweepEvery(p *gates.Policy) time.Duration { return min(p.ShortestRetention()/4, 24*time.Hour) }

// sweeper lets payloads expire. It runs on the leader. A sweep takes four entries: two checkpoints, which advance the
// time by which deadlines pass, the chain.expire, and its root.
type sweeper struct {
	*leadership
	// done covers only payloads that have expired. It is the last sweep, or a later one that would have added nothing.
	done *chain.Sweep
	// rooted is the newest Expiry that is known to have its root.
	rooted *chain.Expiry
	// due is the time that final checkpoints must reach, or 0. sweeping is set if a sweep follows.
	due      int64
	sweeping bool
	attempts int

	// proposed has the policies of the pending amendments, by request. Expiry waits for the request awaited, unless that is 0.
	proposed map[uint64]*gates.Policy
	awaited  uint64
	// crowded is the hold whose later matches have cut the last sweep short, or "".
	crowded string
	// failure is why the last plan couldn't find out what must stay, or nil.
	failure error
}

func (l *leadership) runSweeps(ctx context.Context) {
	s := &sweeper{leadership: l}
	if sweeps := l.store.view().Expiry().Sweeps(); len(sweeps) > 0 {
		s.done = sweeps[len(sweeps)-1]
	}
	defer l.checkpoints.AdvanceTo(0)
	defer l.upkeep.keeping.Store(nil)
	tick := cmp.Or(l.cfg.Checkpoints.Interval, checkpoints.DefaultInterval)
	for {
		pause := tick
		swept := s.step(ctx)
		if err := errors.Join(swept, s.recordRoot(ctx)); err != nil && ctx.Err() == nil {
			// A hold, a request or an amendment may have come first.
			l.log.Warn("failed to let payloads expire; will retry", "error", err)
			pause = sweepAgain
		}
		l.upkeep.keeping.Store(new(s.problems(ctx, l.store.view().Gates())))
		if !wait.For(ctx, pause) {
			return
		}
	}
}

func (s *sweeper) step(ctx context.Context) error {
	view := s.store.view()
	state := view.Gates()
	if state.Paced() == 0 {
		s.due = 0
		s.sweeping = false
		s.checkpoints.AdvanceTo(0)
		return nil
	}
	if s.due == 0 {
		s.plan(ctx, view)
		s.checkpoints.AdvanceTo(s.due)
	}
	if s.due == 0 || state.Covered() < s.due {
		return s.failure
	}
	sweeping := s.sweeping
	s.due = 0
	s.sweeping = false
	if !sweeping {
		return nil
	}
	return s.sweep(ctx)
}

// sweep commits the sweep that is allowed now, if there is one.
func (s *sweeper) sweep(ctx context.Context) (err error) {
	state := s.store.view().Gates()
	sweep := state.NextSweep()
	if sweep == nil {
		return nil
	}
	if sweep, err = s.sparing(ctx, state, sweep); err != nil {
		return err
	}
	// That may have taken long. The fold notices a new hold, but not a new request for a longer period.
	if s.awaited, err = s.longerPeriod(ctx, s.store.view().Gates()); err != nil || s.awaited != 0 {
		return err
	}
	if err := s.commit(ctx, sweep); err != nil {
		return err
	}
	s.done = sweep
	s.log.Info("swept expired payloads", "clock", time.Unix(0, sweep.Clock).UTC())
	return nil
}

// plan decides whether to sweep, or to record a checkpoint that shows that time passes plausibly.
func (s *sweeper) plan(ctx context.Context, view *fsm.View) {
	state := view.Gates()
	now := s.clocks.Time().UnixNano()
	s.sweeping, s.failure = s.isDue(ctx, view, now)
	if s.sweeping || now-state.Paced() >= int64(heartbeatEvery) {
		s.due = now
	}
}

// isDue reports whether a sweep at a time would let a payload expire that nothing should keep.
func (s *sweeper) isDue(ctx context.Context, view *fsm.View, now int64) (_ bool, err error) {
	state := view.Gates()
	if s.awaited, err = s.longerPeriod(ctx, state); err != nil {
		return false, err
	}
	policy := state.Policy()
	next := state.SweepAt(policy, view.Head().Size, now)
	if _, jumped := state.Jump(); jumped || s.awaited != 0 {
		return false, nil
	}
	if !loosens(s.done, next) && now-s.done.Clock < int64(sweepEvery(policy)) {
		return false, nil
	}
	adds := func() bool { return addsTo(s.store.read(ctx), view.Expiry(), s.done, next) }
	due := adds()
	if due { // only now is it worth searching for the later matches of holds
		if next, err = s.sparing(ctx, state, next); err != nil {
			return false, err
		}
		due = adds()
	} else {
		s.crowded = ""
	}
	if !due {
		s.done = next
	}
	return due, nil
}

func (s *sweeper) commit(ctx context.Context, sweep *chain.Sweep) error {
	s.attempts++
	id := s.journal.ID(fmt.Sprintf("expire/%d/%d", sweep.Clock, s.attempts))
	n := journal.Note{Kind: catalog.KindChainExpire, ID: id, Time: s.journal.Clock().UnixNano(), Payload: sweep.Encode()}
	return commitOne(ctx, s.pipeline, n.Proposal(s.id))
}
