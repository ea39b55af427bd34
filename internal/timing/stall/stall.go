// Package stall limits how long a transfer may go without progress, however long it takes in all. The caller of a
// transfer sets the limit in a context, and the code that moves the bytes reports the progress.
package stall

import (
	"context"
	"errors"
	"time"
)

// errStalled is the cause of a context whose limit has passed.
var errStalled = errors.New("no progress")

// Timer ends a context unless it is told of progress. It is safe for concurrent use.
type Timer struct {
	limit time.Duration
	timer *time.Timer
}

// Limit returns how long the transfer may go without progress.
func (t *Timer) Limit() time.Duration { return t.limit }

// Progress gives the transfer its whole limit again. It doesn't revive a context that has ended.
func (t *Timer) Progress() { t.timer.Reset(t.limit) }

// WithLimit is like context.WithTimeout, but the time counts from the last progress. So the context has no deadline of
// its own. Use it for a single transfer.
func WithLimit(parent context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(parent)
	t := &Timer{limit: limit, timer: time.AfterFunc(limit, func() { cancel(errStalled) })}
	stop := func() {
		cancel(nil)
		t.timer.Stop()
	}
	return &limited{ctx, t}, stop
}

// TimerOf returns the timer of a context from WithLimit, or nil. It also returns nil for a derived context, which may
// serve other transfers too.
func TimerOf(ctx context.Context) *Timer {
	if l, ok := ctx.(*limited); ok {
		return l.timer
	}
	return nil
}

type limited struct {
	context.Context
	timer *Timer
}

// Err implements context.Context.
func (l *limited) Err() error {
	err := l.Context.Err()
	if err != nil && errors.Is(context.Cause(l.Context), errStalled) {
		return context.DeadlineExceeded
	}
	return err
}
