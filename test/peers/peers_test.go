package main

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/bench"
)

// TestDelay checks that a byte doesn't wait for the delays of earlier ones, and that the end arrives too.
func TestDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sender, src := net.Pipe()
		dst, receiver := net.Pipe()
		go delay(dst, src, 10*time.Millisecond)
		start := time.Now()
		go func() {
			defer sender.Close()
			for i := range byte(3) {
				_, _ = sender.Write([]byte{i}) // the receiver would miss it
				time.Sleep(time.Millisecond)   // in a bubble
			}
		}()
		got := make([]byte, 1)
		for i := range byte(3) {
			_, err := receiver.Read(got)
			if took := time.Since(start); err != nil || got[0] != i || took != time.Duration(10+i)*time.Millisecond {
				t.Errorf("byte %d: got %d after %v, %v", i, got[0], took, err)
			}
		}
		if _, err := receiver.Read(got); err != io.EOF {
			t.Errorf("at the end: %v", err)
		}
	})
}

func TestStreamInBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, events = bench.StreamWindow / 2, 2*bench.StreamWindow + 1 // five batches, two at a time
		var stored atomic.Int64
		var failure error
		stream := inBatches(size, func(_ context.Context, batch []chain.Event) error {
			time.Sleep(time.Second) // in a bubble
			stored.Add(int64(len(batch)))
			return failure
		})
		start, acked := time.Now(), int64(0)
		count := func() {
			if acked++; acked > stored.Load() {
				t.Errorf("event %d was acknowledged before it was stored", acked)
			}
		}
		err := stream(t.Context(), slices.Values(make([]chain.Event, events)), count)
		if took := time.Since(start); err != nil || acked != events || took != 3*time.Second {
			t.Errorf("%d events in %v, %v; want %d in 3s", acked, took, err, events)
		}
		failure = errors.New("broken")
		if err := stream(t.Context(), slices.Values(make([]chain.Event, 1)), count); err != failure || acked != events {
			t.Errorf("after a failure: %d events, %v", acked, err)
		}
	})
}
