package client

import (
	"context"
	"errors"
	"time"
)

// This file has what a lane does if a workspace exceeds its rate.

// sharedLaneKey is the context key that marks the requests of a shared lane.
type sharedLaneKey struct{}

// errAboveRate tells Append to move its call to the workspace's own road.
var errAboveRate = errors.New("the workspace exceeds its rate")

// noteRate records that the node works, but has the lane wait for a workspace's rate.
func (l *lane) noteRate(refusal error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.progress++
	l.wait.answered(0, 0)
	l.quiet = time.Now()
	l.failure = refusal
	l.failing = time.Time{}
}

// awaitRate pauses after a node has ended a stream because of the rate. The node has answered all events that it accepted.
func (l *lane) awaitRate(ctx context.Context, refusal error) {
	l.noteRate(refusal)
	l.mu.Lock()
	unread := l.inflight.takeAll()
	for _, k := range unread {
		k.flying = false
	}
	l.requeueLocked(unread)
	l.mu.Unlock()
	_ = sleep(ctx, rateRetry) // run notices the end of ctx
}

// rateRetry is the longest pause for the rate. A longer one would look like a stalled node, or delay the lane's next sender.
const rateRetry = time.Second
