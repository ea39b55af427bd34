package datadir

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

// RunScrubs reads all files in the background: after the start, then at the configured interval, and on request.
func (d *Dir) RunScrubs(ctx context.Context) error {
	for first := true; ; first = false {
		pause := d.ScrubInterval
		switch err := d.scrub(ctx, first); {
		case ctx.Err() != nil || d.Ledger.Err() != nil: // the node ends
			return nil
		case errors.As(err, new(*damage.Error)):
			d.Fatal(err)
			return nil
		case err != nil:
			d.Log.Warn("failed to check the node's files; will retry", "error", err)
			pause = min(pause, scrubAgain)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-d.Board.ScrubRequests():
		case <-time.After(pause):
		}
	}
}

// scrub runs one pass. The first one leaves out the files that the start has just read in full.
func (d *Dir) scrub(ctx context.Context, first bool) error {
	began := time.Now()
	d.Board.Update(func(b *damage.State) { b.Scrub.Running, b.Scrub.Done, b.Scrub.Total = true, 0, 0 })
	defer d.Board.Update(func(b *damage.State) { b.Scrub.Running = false })
	if !first {
		if err := d.scrubFiles(ctx); err != nil {
			return err
		}
	}
	rested := time.Now()
	err := d.Ledger.Scrub(ctx, func(done, total uint64, _ int) error {
		d.Board.Update(func(b *damage.State) { b.Scrub.Done, b.Scrub.Total = done, total })
		wait.For(ctx, min(scrubRest*time.Since(rested), scrubPause))
		rested = time.Now()
		return ctx.Err()
	})
	if err != nil {
		return err
	}
	d.postUnrepaired()
	d.Board.Update(func(b *damage.State) { b.Scrub.Began, b.Scrub.Ended = began, time.Now() })
	return nil
}

// scrubFiles checks everything but the ledger.
func (d *Dir) scrubFiles(ctx context.Context) error {
	var seen findings
	// The outbox changes while it is read, so only damage that a second look confirms counts.
	for range 2 {
		seen = findings{}
		if err := d.checkSmallFiles(&seen); err != nil {
			return err
		}
		if err := d.checkOutbox(&seen); err != nil {
			return err
		}
		if len(seen.found) == 0 {
			return d.Stores.Check(ctx)
		}
	}
	return seen.found[0]
}

// WatchUnrepaired keeps the status up to date about damaged entries.
func (d *Dir) WatchUnrepaired(ctx context.Context) error {
	for wait.For(ctx, unrepairedEvery) {
		d.postUnrepaired()
	}
	return nil
}

func (d *Dir) postUnrepaired() {
	count, first := d.Ledger.Unrepaired()
	d.Board.Update(func(b *damage.State) { b.Unrepaired, b.FirstUnrepaired = count, first })
}
