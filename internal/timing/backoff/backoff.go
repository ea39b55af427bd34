// Package backoff spaces out repeated attempts.
package backoff

import (
	"context"
	"time"
)

// Delay returns first, doubled n times, but at most limit.
func Delay(first, limit time.Duration, n int) time.Duration {
	if first > limit>>n {
		return limit
	}
	return first << n
}

// Delays is a series of delays that double from First up to Max. It isn't safe for concurrent use.
type Delays struct {
	First, Max time.Duration
	// Rand returns jitter in [0,1). If it is nil, delays are exact.
	Rand func() float64

	n int
}

// Wait sleeps for the result of Next.
func (d *Delays) Wait(ctx context.Context) error { return Sleep(ctx, d.Next()) }

// Next returns the next delay. With Rand, it returns 75% to 125% of it.
func (d *Delays) Next() time.Duration {
	delay := Delay(d.First, d.Max, d.n)
	if delay < d.Max {
		d.n++
	}
	if d.Rand == nil {
		return delay
	}
	return delay*3/4 + time.Duration(d.Rand()*float64(delay)/2)
}

// Reset starts the series again.
func (d *Delays) Reset() { d.n = 0 }

// Sleep waits for d. If ctx ends first, it returns ctx's error.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}
