package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client/resend"
)

// Append submits one event, and returns once a quorum has it on disk. It fills in an empty ID with
// a new one (see Ack.Key), and an empty Workspace or Source from Config. If a node or the network
// fails, it retries at other addresses with the same ID until ctx ends. If ctx has no deadline, it
// retries for Config.RetryFor. Only ctx limits a wait for the workspace's rate.
//
// The error is an [*IncompleteError] if the call ended without an answer. Check for it first, since
// it may wrap a node's last error. Otherwise it is an [*api.Error]: the cluster refused the event,
// and retrying won't help. The caller may change the payload as soon as Append returns, even after
// an error.
func (c *Client) Append(ctx context.Context, ev chain.Event) (Ack, error) {
	ctx, stop := c.hurried(ctx)
	defer stop()
	k, err := c.prepare(ctx, &ev)
	if err != nil {
		c.answered(ev.Kind, Ack{}, err)
		return Ack{}, err
	}
	if deadline, ok := ctx.Deadline(); ok {
		margin := min(time.Until(deadline)/10, time.Second)
		k.lastTry = deadline.Add(-margin)
	}
	ack, err := c.sendOn(ctx, c.roads.forCall(k), k)
	if errors.Is(err, errAboveRate) {
		k.settled = false
		ack, err = c.sendOn(ctx, c.roads.own(workspaceOf(k)), k)
	}
	c.answered(ev.Kind, ack, err)
	return ack, err
}

// tooLate reports whether a call should rather wait for its deadline than be retried. So far, the event is certainly not
// written. If the deadline fell within another attempt, its caller could no longer know that.
func (k *call) tooLate() bool {
	return !k.sent && !k.lastTry.IsZero() && time.Now().After(k.lastTry)
}

// sendOn makes a call on a road, and then leaves the road.
func (c *Client) sendOn(ctx context.Context, r ticket, k *call) (Ack, error) {
	defer c.roads.leave(r)
	l := r.pick()
	l.push(k)
	return c.await(ctx, l, k)
}

// workspaceOf returns the workspace of some calls, or "" if they have several.
func workspaceOf(calls ...*call) (workspace string) {
	for _, k := range calls {
		next := cmp.Or(k.key.Workspace, api.DefaultWorkspace)
		if workspace != "" && next != workspace {
			return ""
		}
		workspace = next
	}
	return workspace
}

// AppendBatch submits events in order on one stream, waits for all of them, and returns their
// outcomes in the same order. The batch isn't a transaction: each event succeeds or fails by
// itself, as with Append. The events commit in this order unless some have to be retried.
func (c *Client) AppendBatch(ctx context.Context, events []chain.Event) []Result {
	ctx, stop := c.hurried(ctx)
	defer stop()
	results := make([]Result, len(events))
	calls := make([]*call, len(events))
	pushed := make([]*call, 0, len(events))
	guard := resend.GuardOf(ctx)
	for i, ev := range events {
		calls[i], results[i].Err = c.prepare(ctx, &ev)
		if calls[i] != nil {
			calls[i].guard = guard
			pushed = append(pushed, calls[i])
		}
	}
	r := c.roads.own(workspaceOf(pushed...))
	defer c.roads.leave(r)
	l := r.pick()
	l.push(pushed...)
	for i, k := range calls {
		if k != nil {
			results[i] = c.awaitResult(ctx, l, k)
		}
		c.answered(events[i].Kind, results[i].Ack, results[i].Err)
	}
	return results
}

// fill sets the event's default fields, including its ID.
func (c *Client) fill(ev *chain.Event) {
	ev.Workspace = cmp.Or(ev.Workspace, c.cfg.Workspace)
	ev.Source = cmp.Or(ev.Source, c.cfg.Source)
	if ev.ID == "" {
		ev.ID = newID(c.cfg.Rand)
	}
}

// prepare makes a call for an event: it fills in defaults, encodes the event and sets the time to
// give up.
func (c *Client) prepare(ctx context.Context, ev *chain.Event) (*call, error) {
	c.fill(ev)
	k := c.newCall(ev.Key())
	if _, ok := ctx.Deadline(); !ok {
		k.since = time.Now()
	}
	if c.cfg.VerifyAcks {
		k.event = new(*ev)
	}
	var err error
	k.frame, k.memory, err = appendFrame(k.memory, ev)
	if err != nil {
		c.calls.Put(k)
		return nil, fmt.Errorf("client: event %q: %w", ev.ID, err)
	}
	return k, nil
}

// newCall returns a call without a frame. It is retried without a time limit.
func (c *Client) newCall(key chain.Key) *call {
	k := c.calls.Get().(*call)
	*k = call{key: key, memory: k.memory, done: k.done}
	return k
}

// recycle returns a call to the pool after its done was received.
func (c *Client) recycle(k *call) {
	if cap(k.memory) > maxMessageBytes {
		k.memory = nil
	}
	c.calls.Put(k)
}

// await waits for a pushed call, recycles it, and verifies its acknowledgement if it has an event. After
// errAboveRate, the caller still owns the call.
func (c *Client) await(ctx context.Context, l *lane, k *call) (Ack, error) {
	result := c.awaitResult(ctx, l, k)
	return result.Ack, result.Err
}

// awaitResult is await for callers that need the history too.
func (c *Client) awaitResult(ctx context.Context, l *lane, k *call) Result {
	select {
	case <-k.done:
	case <-ctx.Done():
		if e := l.drop(k, ctx.Err()); e != nil {
			return Result{Ack: Ack{Key: e.Key}, Err: e}
		}
		<-k.done
	}
	if errors.Is(k.err, errAboveRate) {
		return Result{Err: k.err}
	}
	result := Result{Ack: k.ack, Err: k.err, History: k.history}
	event := k.event
	c.recycle(k)
	if result.Err == nil && event != nil {
		result.Err = c.verifyAck(ctx, event, result.Ack)
	}
	return result
}
