package nodeapi

import (
	"context"
	"errors"
	"fmt"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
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
	return &api.Error{Code: api.Internal, Message: err.Error(), Hint: "check the node's log; once it has stopped, `exonode verify --data-dir DIR` checks its disk"}
}

// Lost returns the error for a read that needs a lost entry.
func Lost(e *chain.LostError) error {
	next := e.Loss.Last + 1
	return &api.Error{
		Code:        api.Precondition,
		Reason:      api.EntryLost,
		Sequence:    next,
		HasSequence: true,
		Message:     fmt.Sprintf("entry %d can't be read: %v", e.Sequence, e),
		Hint:        fmt.Sprintf("read from entry %d on, the first after the loss", next),
	}
}

// NoRequest returns the error for a request that doesn't exist, or that the caller may not see.
func NoRequest(request uint64) error {
	return &api.Error{Code: api.NotFound, Message: fmt.Sprintf("no pending request %d, or you may not see it", request), Hint: "only its submitter and the roles that decide see it: use their token (--token-file)"}
}
