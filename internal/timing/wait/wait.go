// Package wait provides waits that a context can cancel, and wakes waiting goroutines.
package wait

import (
	"context"
	"sync"
	"time"
)

// For sleeps for d. It returns false if ctx ends first.
func For(ctx context.Context, d time.Duration) bool { return On(ctx, time.After(d)) }

// On receives from a channel, and discards the value. It returns false if ctx ends first.
func On[T any](ctx context.Context, c <-chan T) bool {
	select {
	case <-ctx.Done():
		return false
	case <-c:
		return true
	}
}

// Wake sends on a buffered channel, unless its buffer is full.
func Wake[T any](c chan<- T, v T) {
	select {
	case c <- v:
	default:
	}
}

// Spawn runs f in a goroutine. stop ends its context, and waits for it to return.
func Spawn(ctx context.Context, f func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() { f(ctx) })
	return func() {
		cancel()
		wg.Wait()
	}
}
