package node

import (
	"context"
	"errors"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm/verifier"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/ledger/losses"
	"github.com/exonode/exonode/node/nodeapi"
)

// A new node replays the chain, so it needs all headers, and all payloads of workspace system. The record of a loss
// doesn't say whose payloads are lost, and lost data may turn up again. So a node reads the range to find out.

const (
	// A node looks for new losses every lossPoll. It checks the blocking ones again every lossRecheck.
	lossPoll    = 10 * time.Second
	lossRecheck = 10 * time.Minute
)

// lossCheck says which of the chain's first losses keep nodes from joining.
type lossCheck struct {
	checked  int // the number of losses
	blocking chain.Losses
	at       time.Time
}

// blockingLoss returns the recorded losses that keep nodes from joining, or nil. It reads nothing. A loss of headers
// counts until a check shows otherwise.
func (s *storage) blockingLoss() *nodeapi.BlockingLoss {
	unchecked := s.view().Losses()
	var blocking chain.Losses
	if last := s.lossCheck.Load(); last != nil {
		blocking = append(blocking, last.blocking...)
		unchecked = unchecked[min(last.checked, len(unchecked)):]
	}
	for _, l := range unchecked {
		if l.Headers {
			blocking = append(blocking, l)
		}
	}
	if len(blocking) == 0 {
		return nil
	}
	out := &nodeapi.BlockingLoss{Description: losses.Describe(blocking...)}
	for _, l := range blocking {
		from, _ := verifier.ResumesAt(&chain.LostError{Loss: l})
		out.ReadableFrom = max(out.ReadableFrom, from)
	}
	return out
}

// runLossChecks keeps lossCheck up to date.
func (s *storage) runLossChecks(ctx context.Context) error {
	for wait.For(ctx, lossPoll) {
		s.checkNewLosses(ctx)
		last := s.lossCheck.Load()
		blocked := last != nil && len(last.blocking) > 0
		if blocked && time.Since(last.at) > lossRecheck {
			s.checkLosses(ctx)
		}
	}
	return nil
}

// checkNewLosses calls checkLosses if the chain has a loss that wasn't checked yet.
func (s *storage) checkNewLosses(ctx context.Context) {
	checked := 0
	if last := s.lossCheck.Load(); last != nil {
		checked = last.checked
	}
	if len(s.view().Losses()) != checked {
		s.checkLosses(ctx)
	}
}

// checkLosses sets lossCheck. If a read fails for another reason, such as an outage, it leaves that to a later call.
func (s *storage) checkLosses(ctx context.Context) {
	all := s.view().Losses()
	result := &lossCheck{checked: len(all), at: time.Now()}
	for _, l := range all {
		err := readNeeded(s.ledger.Reader(ctx, ledger.ReachArchive), l)
		if errors.As(err, new(*chain.LostError)) {
			result.blocking = append(result.blocking, l)
		} else if err != nil {
			return
		}
	}
	s.lossCheck.Store(result)
}

// readNeeded reads the parts of a lost range that a new node needs.
func readNeeded(r ledger.Reader, l chain.Loss) error {
	filter := chain.Filter{Workspace: catalog.SystemWorkspace}
	if l.Headers {
		filter = chain.Filter{}
	}
	for _, err := range r.Scan(filter, l.First, l.Last+1, false) {
		if err != nil {
			return err
		}
	}
	return nil
}
