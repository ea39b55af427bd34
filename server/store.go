package server

import (
	"context"
	"errors"
	"fmt"

	"github.com/exonode/exonode/api"
)

// Interrupted is the error of a Reader.Scan whose context ended.
type Interrupted struct {
	// Next is where to continue. The scan has yielded all matching entries below it, or in reverse, all
	// matching entries from it on.
	Next uint64
	// Err is the context's error.
	Err error
}

// Error implements error.
func (e *Interrupted) Error() string {
	return fmt.Sprintf("reading stopped at entry %d: %v", e.Next, e.Err)
}

// Unwrap returns Err.
func (e *Interrupted) Unwrap() error { return e.Err }

// StoreError converts a store's own errors to api.Internal. It keeps nil, API errors and context errors.
func StoreError(err error) error {
	if err == nil || errors.As(err, new(*api.Error)) || errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	return &api.Error{Code: api.Internal, Message: err.Error(), Hint: "check the node's log; once it has stopped, `exonode verify --data DIR` checks its disk"}
}
