package forward

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/exonode/exonode/node/forward/webhook"
)

// hook posts each entry in a request of its own. So the request's ID can be the entry's hash, which is the
// same in every attempt of every leader.
type hook struct{ to *webhook.Endpoint }

func (h hook) send(ctx context.Context, batch []message) error {
	for i, m := range batch {
		err := h.to.Post(ctx, m.hash.String(), m.json, time.Now())
		if refused, ok := errors.AsType[*webhook.RefusedError](err); ok && refused.Status == http.StatusRequestEntityTooLarge {
			err = fmt.Errorf("%w to %d bytes; raise its limit, or set max-size", err, len(m.json))
		}
		if err != nil {
			return &partialError{i, err}
		}
	}
	return nil
}

// askedDelay returns how long a receiver wants the next attempt to wait, up to longestRetry.
func askedDelay(err error) time.Duration {
	if refused, ok := errors.AsType[*webhook.RefusedError](err); ok {
		return min(refused.RetryAfter, longestRetry)
	}
	return 0
}
