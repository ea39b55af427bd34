package nodeapi

import (
	"errors"
	"fmt"

	"github.com/exonode/exonode/api"
)

// AfterWrites returns the error for a request that failed after some of its events were submitted. A refusal of the
// remaining events says that nothing was written, which isn't true of the request.
func AfterWrites(err error) error {
	refusal, ok := errors.AsType[*api.Error](err)
	if !ok {
		return err
	}
	partly := *refusal
	switch refusal.Code {
	case api.NoLeader, api.NotReady:
		partly.Code = api.UnknownOutcome
	case api.QueueFull: // senders slow down for this code
	default:
		return err
	}
	partly.Message = fmt.Sprintf("a part of the request got %s; its other records may have been written", refusal.Code)
	partly.Hint = "retry after the given delay, which adds only the missing records"
	return &partly
}
