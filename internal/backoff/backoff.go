// Package backoff spaces out repeated attempts.
package backoff

import (
	"context"
	"time"
)

// Delays is a series of delays that double from First up to Max. It isn't safe for concurrent use.
type Delays struct {
	First, Max time.Duration
	// Rand returns jitter in [0,1).
	Rand func() float64

	last time.Duration
}

// Wait sleeps for the result of Next.
func (d *Delays) Wait(ctx context.Context) error { return Sleep(ctx, d.Next()) }

// Next returns 75% to 125% of the next delay.
func (d *Delays) Next() time.Duration {
	d.last = min(max(2*d.last, d.First), d.Max)
	return d.last*3/4 + time.Duration(d.Rand()*float64(d.last)/2)
}

// Reset starts the series again.
func (d *Delays) Reset() { d.last = 0 }

// Sleep waits for d. If ctx ends first, it returns ctx's error.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}
