package main

import (
	"context"
	"iter"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/bench"
)

// inBatches makes a bench.EventConn's Stream from its Batch. It keeps as many events in flight as Exonode's stream
// does. The batches are sent concurrently, so the system may store them in another order.
func inBatches(size int, batch func(context.Context, []chain.Event) error) func(context.Context, iter.Seq[chain.Event], func()) error {
	return func(ctx context.Context, events iter.Seq[chain.Event], acked func()) error {
		type request struct {
			events int
			answer chan error
		}
		var pending []request
		// await takes the oldest answers, until at most n batches are in flight.
		await := func(n int) error {
			for ; len(pending) > n; pending = pending[1:] {
				if err := <-pending[0].answer; err != nil {
					return err
				}
				for range pending[0].events {
					acked()
				}
			}
			return nil
		}
		next := make([]chain.Event, 0, size)
		send := func() {
			full := next
			answer := make(chan error, 1)
			pending = append(pending, request{len(full), answer})
			next = make([]chain.Event, 0, size)
			go func() { answer <- batch(ctx, full) }()
		}
		for e := range events {
			next = append(next, e)
			if len(next) < size {
				continue
			}
			send()
			if err := await(bench.StreamWindow/size - 1); err != nil {
				return err
			}
		}
		if len(next) > 0 {
			send()
		}
		return await(0)
	}
}
