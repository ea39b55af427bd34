package sharedfile

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// agreeFor limits how long Agree waits for a voter.
const agreeFor = 5 * time.Second

// Keep is Add, but returns only once the result is on disk.
func (v *Value[T]) Keep(news T) (T, error) {
	merged := v.Add(news)
	return merged, v.write()
}

// Agree returns nil once a quorum of the voters has the value on disk, and this node has merged their copies.
// Any two quorums overlap, so the value then includes that of every earlier Agree, on any node. Config.Exchange
// must call Keep.
func (v *Value[T]) Agree(ctx context.Context) error {
	others, self := v.cfg.Voters()
	done := make(chan struct{})
	defer close(done)
	answers := make(chan error, len(others)+1)
	for _, peer := range others {
		go func() { answers <- v.offer(ctx, peer, done) }()
	}
	voters := len(others)
	if self {
		voters++
		answers <- v.write()
	}
	missing := voters/2 + 1
	failure := errors.New("there are no voters")
	for range voters {
		if err := <-answers; err != nil {
			failure = err
			continue
		}
		missing--
		if missing == 0 {
			return nil
		}
	}
	return fmt.Errorf("no quorum: %w", failure)
}

// offer exchanges the value with a peer, unless done closes first. Calls to one peer take turns, so that they
// don't pile up at a slow one.
func (v *Value[T]) offer(ctx context.Context, peer string, done <-chan struct{}) error {
	ctx, cancel := context.WithTimeout(ctx, agreeFor)
	defer cancel()
	stored, _ := v.calls.LoadOrStore(peer, make(chan struct{}, 1))
	busy := stored.(chan struct{})
	select {
	case busy <- struct{}{}:
		defer func() { <-busy }()
	case <-done:
		return context.Canceled
	case <-ctx.Done():
		return ctx.Err()
	}
	theirs, err := v.cfg.Exchange(ctx, peer, v.Get())
	if err == nil {
		v.Add(theirs)
	}
	return err
}
