package checkpoints

import (
	"context"
	"errors"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/sweeproot"
	"github.com/exonode/exonode/chain/tally"
	"github.com/exonode/exonode/internal/timing/wait"
)

// checkTally implements fsm.Replay.Tally. The node starts to count at a begin, as the leader does, and cosigns meanwhile.
func (p *replayer) checkTally(ctx context.Context, h *chain.Header) error {
	if p.cfg.TallyRoot == nil {
		return nil
	}
	if tally.IsBegin(h) {
		begin := h.Sequence
		p.counting.Go(func() { _, _ = p.cfg.TallyRoot(ctx, begin) }) // the check of the tally meets an error again
		return nil
	}
	s, err := tally.Parse(h.Subject)
	if err != nil {
		return err
	}
	return p.untilKnown(ctx, h, tally.ErrFalse, func() error {
		root, err := p.cfg.TallyRoot(ctx, s.Size)
		if err != nil {
			return err
		}
		return s.Compare(root)
	})
}

// checkSweepRoot implements fsm.Replay.SweepRoot.
func (p *replayer) checkSweepRoot(ctx context.Context, h *chain.Header, expiry *chain.Expiry) error {
	if p.cfg.CheckSweepRoot == nil {
		return nil
	}
	return p.untilKnown(ctx, h, sweeproot.ErrFalse, func() error { return p.cfg.CheckSweepRoot(ctx, h, expiry) })
}

// untilKnown repeats the check of an entry until it passes, or returns isFalse. A failed read says nothing about the entry.
func (p *replayer) untilKnown(ctx context.Context, h *chain.Header, isFalse error, check func() error) error {
	for failures := 0; ; failures++ {
		err := check()
		if err == nil || errors.Is(err, isFalse) {
			return err
		}
		if !wait.For(ctx, time.Second) {
			return ctx.Err()
		}
		if failures%60 == 0 {
			p.cfg.Log.Warn("failed to compute an entry's root; this node doesn't cosign until it can", "entry", h.Sequence, "kind", h.Kind, "error", err)
		}
	}
}
