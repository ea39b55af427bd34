package ledger

import (
	"context"
	"time"

	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/ledger/erasuretracker"
	"github.com/exonode/exonode/node/ledger/segments"
)

const (
	// A chain is busy if it grows by more than busyRate entries per second. A sample takes at least busySample.
	busyRate   = 2000
	busySample = 20 * time.Millisecond
	// While it is, background work rests busyRest times as long as it works, or behindRest times once more than
	// maxBehind segments wait.
	busyRest   = 59
	behindRest = 19
	maxBehind  = 16
)

// pacer makes work on segments yield to commits. One goroutine uses it.
type pacer struct {
	store *Store
	// copies is the place on which the work is done.
	copies *erasuretracker.Copies
	// behind is the number of segments that wait for the work.
	behind int
	// size is the chain's size at the time sampled, and busy the result of that sample.
	size    uint64
	sampled time.Time
	busy    bool
	// resumed is when the work last began or rested.
	resumed time.Time
}

// Pace rests if the chain is busy, unless a new redaction waits.
func (p *pacer) Pace(ctx context.Context) error {
	now := time.Now()
	if elapsed := now.Sub(p.sampled); elapsed >= busySample {
		size := p.store.Meta().Head.Size
		p.busy = float64(size-p.size) > busyRate*elapsed.Seconds()
		p.size = size
		p.sampled = now
	}
	rest := time.Duration(busyRest)
	if p.behind > maxBehind {
		rest = behindRest
	}
	if p.busy && !p.copies.Urgent() {
		// A long step has mostly waited, for the disk, the network or the processor.
		wait.For(ctx, rest*min(now.Sub(p.resumed), 5*time.Millisecond))
	}
	p.resumed = time.Now()
	return ctx.Err()
}

// Source returns the store's own entries, and calls Pace before each batch. It is for one draft or stub; see
// segments.Files.BufferedSource.
func (p *pacer) Source(ctx context.Context) segments.Source {
	read := p.store.files.BufferedSource()
	return func(from, to uint64, yield func(uint64, *segments.Entry)) error {
		if err := p.Pace(ctx); err != nil {
			return err
		}
		if err := p.store.enter(); err != nil {
			return err
		}
		defer p.store.leave()
		return read(from, to, yield)
	}
}
