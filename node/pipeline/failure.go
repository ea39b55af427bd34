package pipeline

import (
	"github.com/exonode/exonode/api"
)

// Undecided enforces a rule: a failure of the node is never a verdict on the event. It converts such
// a failure to an error that every client retries with the same ID, and returns other errors, and
// nil, unchanged. Every outcome of an event passes through it.
//
// The outcome is unknown even if this attempt wrote nothing: a node that can't read its ledger can't
// rule out an earlier attempt.
func Undecided(err error) error {
	if err == nil {
		return nil
	}
	e := api.AsError(err)
	if e.Code != api.Internal {
		return err
	}
	return &api.Error{
		Code:    api.UnknownOutcome,
		Message: "a node failed: " + e.Message + "; the event may or may not have been committed",
		Hint:    "retry with the same id; if it persists, run `exonode status`",
		// With this delay, a follower returns the error instead of retrying, which would delay other events.
		RetryAfterMillis: longRetry.Milliseconds(),
	}
}
