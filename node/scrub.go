package node

import (
	"context"
	"errors"
	"time"

	"github.com/exonode/exonode/internal/damage"
	"github.com/exonode/exonode/internal/wait"
)

const (
	// scrubRest is how much longer a pass rests than it works, up to scrubPause per step. It thus takes about
	// a tenth of one core, or of a slow disk's time.
	scrubRest  = 9
	scrubPause = time.Second
	// scrubAgain is the delay before a pass is repeated that couldn't read a file for another reason than damage.
	scrubAgain = time.Minute
	// unrepairedEvery is the interval at which the status learns of entries that no peer has supplied.
	unrepairedEvery = 2 * time.Second
)

// runScrubs reads all files in the background: after the start, then at the configured interval, and on request.
func (s *storage) runScrubs(ctx context.Context) error {
	for first := true; ; first = false {
		pause := s.cfg.Storage.Repair.ScrubInterval
		switch err := s.scrub(ctx, first); {
		case ctx.Err() != nil || s.ledger.Err() != nil: // watchLedger ends the node
			return nil
		case errors.As(err, new(*damage.Error)):
			s.cfg.Fatal(err)
			return nil
		case err != nil:
			s.log.Warn("failed to check the node's files; will retry", "error", err)
			pause = min(pause, scrubAgain)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-s.board.ScrubRequests():
		case <-time.After(pause):
		}
	}
}

// scrub runs one pass. The first one leaves out the files that the start has just read in full.
func (s *storage) scrub(ctx context.Context, first bool) error {
	began := time.Now()
	s.board.Update(func(b *damage.State) { b.Scrub.Running, b.Scrub.Done, b.Scrub.Total = true, 0, 0 })
	defer s.board.Update(func(b *damage.State) { b.Scrub.Running = false })
	if !first {
		if err := s.scrubFiles(ctx); err != nil {
			return err
		}
	}
	rested := time.Now()
	err := s.ledger.Scrub(ctx, func(done, total uint64, _ int) error {
		s.board.Update(func(b *damage.State) { b.Scrub.Done, b.Scrub.Total = done, total })
		wait.For(ctx, min(scrubRest*time.Since(rested), scrubPause))
		rested = time.Now()
		return ctx.Err()
	})
	if err != nil {
		return err
	}
	s.postUnrepaired()
	s.board.Update(func(b *damage.State) { b.Scrub.Began, b.Scrub.Ended = began, time.Now() })
	return nil
}

// scrubFiles checks everything but the ledger.
func (s *storage) scrubFiles(ctx context.Context) error {
	var seen examination
	// The outbox changes while it is read, so only damage that a second look confirms counts.
	for range 2 {
		seen = examination{}
		if err := s.examineSmallFiles(&seen); err != nil {
			return err
		}
		if len(seen.found) == 0 {
			return s.stores.Check(ctx)
		}
	}
	return seen.found[0]
}

// watchUnrepaired keeps the status up to date about damaged entries.
func (s *storage) watchUnrepaired(ctx context.Context) error {
	for wait.For(ctx, unrepairedEvery) {
		s.postUnrepaired()
	}
	return nil
}

func (s *storage) postUnrepaired() {
	count, first := s.ledger.Unrepaired()
	s.board.Update(func(b *damage.State) { b.Unrepaired, b.FirstUnrepaired = count, first })
}
