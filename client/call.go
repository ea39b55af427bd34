package client

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/exonode/exonode/api"
)

// Ask requests permission for a call. The call may run only if the error is nil. Report its outcome with Tell.
//
// If people must approve, Ask waits for them up to wait, and then returns an [*api.Error] with the code
// api.Escalated. The request stays: ask for the same call again later, even from another process, and
// exactly one caller gets the approval. A call that is denied or rejected returns the code api.GateDenied.
// A call with an ID that has run, or may have, returns api.Taken.
//
// An empty Workspace or Source is taken from Config. Leave Attempt and WaitSeconds empty.
func (c *Client) Ask(ctx context.Context, call api.Call, wait time.Duration) (api.CallPermit, error) {
	call.Workspace = cmp.Or(call.Workspace, c.cfg.Workspace)
	call.Source = cmp.Or(call.Source, c.cfg.Source)
	call.Attempt = cmp.Or(call.Attempt, newID(c.cfg.Rand))
	until := time.Now().Add(wait)
	permitted := func(p api.CallPermit, ep *endpoint, header http.Header) { c.acknowledgedCall(ep, header, p.Permit) }
	var waiting error
	for {
		permit, err := postThen(ctx, c, idempotent, api.PermitsPath, func(attempt context.Context) any {
			left := min(time.Until(until), api.MaxCallWait)
			if deadline, ok := attempt.Deadline(); ok {
				left = min(left, time.Until(deadline)/2) // the answer must arrive in time
			}
			call.WaitSeconds = 0
			if waiting != nil {
				call.WaitSeconds = int64(max(left.Round(time.Second), 0) / time.Second)
			}
			return call
		}, permitted)
		// If the wait has ended without a node's answer, the request may have been decided.
		interrupted := err != nil && ctx.Err() != nil
		if interrupted && waiting != nil && time.Since(until) < time.Second {
			return permit, waiting
		}
		if api.CodeOf(err) != api.Escalated || !time.Now().Before(until) {
			return permit, err
		}
		if waiting != nil && call.WaitSeconds == 0 && sleep(ctx, min(time.Until(until), time.Second/4)) != nil {
			return permit, err
		}
		waiting = err
	}
}

// Tell reports the outcome of a call that Ask has permitted. Repeating a report has no effect. A report that
// contradicts the chain fails with api.Conflict.
func (c *Client) Tell(ctx context.Context, permit uint64, report api.CallReport) (api.CallReported, error) {
	reported := func(r api.CallReported, ep *endpoint, header http.Header) { c.acknowledgedCall(ep, header, r.Sequence) }
	path := fmt.Sprintf("%s/%d/outcome", api.PermitsPath, permit)
	return postThen(ctx, c, idempotent, path, func(context.Context) any { return report }, reported)
}
