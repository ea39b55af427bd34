package client

import (
	"context"
	"time"
)

// backoff paces retries: exponential with full jitter.
type backoff struct {
	rand    func() uint64
	attempt int
}

// next returns how long to wait before the next attempt.
func (b *backoff) next() time.Duration {
	bound := min(backoffBase<<min(b.attempt, 7), backoffMax)
	b.attempt++
	return time.Duration(b.rand() % uint64(bound+1))
}

func (b *backoff) reset() { b.attempt = 0 }

// sleep waits for d. If ctx ends first, it returns ctx's error.
func sleep(ctx context.Context, d time.Duration) error {
	if d <= 0 {
		return ctx.Err()
	}
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
