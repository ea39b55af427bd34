package nodeapi

import (
	"context"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
)

// Writer submits events.
type Writer interface {
	// Submit checks events, queues them in order, and returns without waiting for consensus. Events of
	// consecutive calls with the same Caller.Line commit in order, unless they are retried. The caller must not change
	// events afterwards. If the queue is full, the error is api.QueueFull. An event that is refused gets its error
	// in its Ack, and doesn't affect the rest.
	Submit(ctx context.Context, caller Caller, events []chain.Event) (Pending, error)
}

// Line identifies events that keep their order in a node's queue. Lines take turns. The zero value is a line too.
type Line struct {
	// Workspace is set for the line that all senders of that one workspace share.
	Workspace string
	// Number is random, and identifies a sender of several workspaces.
	Number uint64
}

// Pending is the result of a Submit.
type Pending interface {
	// Wait returns one Ack per event, in order, once all have a result. If ctx ends first, it returns the
	// error of ctx, and the events may still commit. Call it only once.
	Wait(ctx context.Context) ([]Ack, error)
}

// Ack is the result of one event.
type Ack struct {
	// Sequence, Hash and Time belong to the event's entry, or to the governance entry that denied it or
	// records its request. In the latter cases, Err is set.
	Sequence  uint64
	Hash      chain.Hash
	Time      int64
	Duplicate bool
	// Verdict is nil if no gate was evaluated.
	Verdict *chain.Verdict
	// Err is an *api.Error if the event isn't in the chain as it was sent.
	Err error
}

// AckError returns a.Err with the sequence of the governance entry that recorded the decision.
func AckError(a *Ack) *api.Error {
	e := api.AsError(a.Err)
	if !e.HasSequence && (e.Code == api.GateDenied || e.Code == api.Escalated) {
		with := *e
		with.Sequence = a.Sequence
		with.HasSequence = true
		return &with
	}
	return e
}
