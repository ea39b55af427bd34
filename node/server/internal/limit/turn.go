// Package limit bounds the server's work: how many callers do an expensive job at once, and how long one request may take.
package limit

import (
	"context"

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
