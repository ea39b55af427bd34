package datadir

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/exonode/exonode/internal/files/damage"
	"github.com/exonode/exonode/internal/timing/wait"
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

// occasion says why a pass runs.
type occasion int

const (
	// atStart leaves out the files that the start has just read in full.
	atStart occasion = iota
	routine
	onRequest
)

// scrubPacks is how much of the archive the leader reads. The cost of a routine pass must not grow with the history.
var scrubPacks = [...]int{atStart: 0, routine: 256, onRequest: math.MaxInt}

// RunScrubs reads all files in the background: after the start, then at the configured interval, and on request.
func (d *Dir) RunScrubs(ctx context.Context) error {
	why := atStart
	for {
		pause := d.ScrubInterval
		err := d.scrub(ctx, why)
		switch {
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
			why = onRequest
		case <-time.After(pause):
			why = routine
		}
	}
}

// scrub runs one pass.
func (d *Dir) scrub(ctx context.Context, why occasion) error {
	began := time.Now()
	d.Board.Update(func(b *damage.State) {
		b.Scrub.Running = true
		b.Scrub.Done = 0
		b.Scrub.Total = 0
	})
	defer d.Board.Update(func(b *damage.State) { b.Scrub.Running = false })
	if why != atStart {
		if err := d.scrubFiles(ctx); err != nil {
			return err
		}
	}
	rested := time.Now()
	rest := func() error {
		wait.For(ctx, d.restAfter(time.Since(rested), why))
		rested = time.Now()
		return ctx.Err()
	}
	err := d.Ledger.Scrub(ctx, func(done, total uint64, _ int) error {
		d.Board.Update(func(b *damage.State) {
			b.Scrub.Done = done
			b.Scrub.Total = total
		})
		return rest()
	})
	if err != nil {
		return err
	}
	archived, err := d.Ledger.Archiver().Scrub(ctx, scrubPacks[why], rest)
	if err != nil {
		return err
	}
	d.postUnrepaired()
	d.Board.Update(func(b *damage.State) {
		b.Scrub.Began = began
		b.Scrub.Ended = time.Now()
		b.Scrub.Archived = archived.Read
		b.Scrub.Skipped = archived.Skipped
		if archived.Replaced > 0 {
			b.Repairs += archived.Replaced
			b.LastRepair = "uploaded a damaged object of the archive again"
			b.LastRepairAt = time.Now()
		}
	})
	return nil
}

// restAfter returns how long a pass rests after it has worked.
func (d *Dir) restAfter(worked time.Duration, why occasion) time.Duration {
	// A requested pass begins only once the current one has ended.
	awaited := why == onRequest || len(d.Board.ScrubRequests()) > 0
	if awaited && d.HurryScrubs {
		return 0
	}
	return min(scrubRest*worked, scrubPause)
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
	d.Board.Update(func(b *damage.State) {
		b.Unrepaired = count
		b.FirstUnrepaired = first
	})
}
