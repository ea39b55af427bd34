package resend

import (
	"context"
	"time"

	"github.com/exonode/exonode/api"
)

// This file has what keeps erased payloads from returning. docs/decisions/0041-resent-events.md explains it.

// Waits reports whether a resent event should be sent again later: the ledger asks for that, or registering its kind or
// granting a role would help.
func Waits(refusal error) bool {
	code := api.CodeOf(refusal)
	reason := api.ReasonOf(refusal)
	return reason == api.ResendLater || code == api.UnknownKind || code == api.Unauthorized && reason == ""
}

// WaitingWarning is what a sender logs when events begin to wait.
const WaitingWarning = "a lost event can't be recorded again yet; it waits, and the others continue"

// RetryAfter returns the pause before a sender tries its waiting events again. Many of them must not crowd out new events.
func RetryAfter(waiting int) time.Duration {
	return max(CheckEvery, time.Duration(waiting)*5*time.Millisecond)
}

// ErasedAt returns the entry of a resent event, if a refusal says that its payload is gone. The sender then strips its copy.
func ErasedAt(refusal error) (sequence uint64, erased bool) {
	if api.ReasonOf(refusal) != api.EventErased {
		return 0, false
	}
	e := api.AsError(refusal)
	return e.Sequence, e.HasSequence
}

// Erased is a ledger's answer to AskErased.
type Erased struct {
	History api.History
	// Entries are the caller's own. The ledger has read its redactions before Until, and has Size entries.
	Entries     []uint64
	Until, Size uint64
}

// AskErased lists the caller's entries from a sequence on that the redactions from since on have erased, as
// client.Reader.Erased does.
type AskErased func(ctx context.Context, from, since uint64) (Erased, error)

// Cursor is how far a sender has read a history's redactions. The zero value has read none.
type Cursor struct {
	history api.History
	since   uint64
}

// Advance passes a sender's newly erased entries to strip. oldest is the first entry of which it has a copy. If the ledger
// doesn't answer, the next call asks again.
func (c *Cursor) Advance(ctx context.Context, ask AskErased, current api.History, oldest uint64, strip func([]uint64) error) error {
	if c.history != current {
		*c = Cursor{history: current}
	}
	ctx, cancel := context.WithTimeout(ctx, CheckTimeout)
	defer cancel()
	for {
		since := max(c.since, oldest)
		answer, failed := ask(ctx, oldest, since)
		if answered := failed == nil && answer.History == current; !answered || answer.Until <= since {
			return nil
		}
		if len(answer.Entries) > 0 {
			if err := strip(answer.Entries); err != nil {
				return err
			}
		}
		c.since = answer.Until
		if answer.Until >= answer.Size {
			return nil
		}
	}
}
