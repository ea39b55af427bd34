package client

import (
	"context"
	"time"

	"github.com/exonode/exonode/internal/timing/backoff"
)

// pacer spaces out retries: exponentially, with full jitter.
type pacer struct {
	rand    func() uint64
	attempt int
}

// next returns how long to wait before the next attempt.
func (b *pacer) next() time.Duration {
	bound := backoff.Delay(backoffBase, backoffMax, b.attempt)
	b.attempt++
	return time.Duration(b.rand() % uint64(bound+1))
}

func (b *pacer) reset() { b.attempt = 0 }

// sleep waits for d. If ctx ends first, it returns ctx's error.
func sleep(ctx context.Context, d time.Duration) error {
	if d <= 0 {
		return ctx.Err()
	}
	return backoff.Sleep(ctx, d)
}
