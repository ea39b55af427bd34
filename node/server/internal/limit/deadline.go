package limit

import (
	"context"
	"time"
)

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
