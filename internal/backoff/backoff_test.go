package backoff

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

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
