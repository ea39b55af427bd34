// Package limits bounds how many callers do an expensive job at once, and how long an answer may take.
package limits

import (
	"context"
	"time"

	"github.com/exonode/exonode/api"
)

// Turn admits as many callers at a time as its capacity says.
type Turn chan struct{}

// Take waits for the caller's turn. The caller must then call end.
func (t Turn) Take(ctx context.Context) (end func(), err error) {
	select {
	case t <- struct{}{}:
		return func() { <-t }, nil
	case <-ctx.Done():
		return nil, &api.Error{Code: api.QueueFull, Message: "the node is busy with the requests of other callers", Hint: "try again, or ask another node"}
	}
}

// maxHeadStart is the maximum time between an answer and the caller's deadline.
const maxHeadStart = 500 * time.Millisecond

// AnswerWithin returns the time limit of a request. It is a little shorter than the caller's, so that the
// caller gets the node's error, such as a missing leader, and not just a timeout.
func AnswerWithin(ctx context.Context, without time.Duration) time.Duration {
	deadline, ok := ctx.Deadline()
	if !ok {
		return without
	}
	left := time.Until(deadline)
	return left - min(left/10, maxHeadStart)
}
