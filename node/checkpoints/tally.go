package checkpoints

import (
	"context"
	"time"

	"github.com/exonode/exonode/chain"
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
	// A failed count says nothing about the tally, so the node repeats it.
	for failures := 0; ; failures++ {
		root, err := p.cfg.TallyRoot(ctx, s.Size)
		if err == nil {
			return s.Compare(root)
		}
		if !wait.For(ctx, time.Second) {
			return ctx.Err()
		}
		if failures%60 == 0 {
			p.cfg.Log.Warn("failed to count the entries of a tally; this node doesn't cosign until it can", "entry", h.Sequence, "error", err)
		}
	}
}
