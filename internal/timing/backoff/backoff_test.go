//level:full

package backoff

import (
	"context"
	"errors"
	"math"
	"testing"
	"testing/synctest"
	"time"
)

// TestDoubling compares Delay, and Delays without jitter, with repeated doubling.
func TestDoubling(t *testing.T) {
	for _, first := range []time.Duration{0, 1, 3, 25 * time.Millisecond, time.Minute} {
		for _, limit := range []time.Duration{0, 7, time.Second, math.MaxInt64 / 2} {
			delays, want := Delays{First: first, Max: limit}, min(first, limit)
			for n := range 100 {
				if got, next := Delay(first, limit, n), delays.Next(); got != want || next != want {
					t.Fatalf("from %v to %v, step %d: Delay is %v and Next %v, want %v", first, limit, n, got, next, want)
				}
				want = min(2*want, limit)
			}
		}
	}
}

func TestDelays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		jitter := 0.5
		d := Delays{First: time.Second, Max: 3 * time.Second, Rand: func() float64 { return jitter }}
		wait := func(want time.Duration) {
			t.Helper()
			start := time.Now()
			if err := d.Wait(t.Context()); err != nil || time.Since(start) != want {
				t.Errorf("waited %v, want %v; error: %v", time.Since(start), want, err)
			}
		}
		wait(time.Second)
		wait(2 * time.Second)
		wait(3 * time.Second)
		wait(3 * time.Second)
		d.Reset()
		jitter = 0
		wait(750 * time.Millisecond)

		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if err := d.Wait(ctx); !errors.Is(err, context.Canceled) {
			t.Errorf("after cancellation: %v", err)
		}
	})
}
