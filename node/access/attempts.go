package access

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/pipeline"
)

// This file records what callers have tried, if no entry of their own shows it.

// attempt is a recorded action of a caller: a refused call, or a read that the policy logs.
type attempt struct {
	kind, principal, method, resource, reason string
	allowed                                   bool
}

const (
	// attemptEvery is the interval at which repeated attempts are recorded.
	attemptEvery = time.Minute
	// maxAttempts is the number of attempts per principal, method and interval that get their
	// own records. Callers choose the resource and reason freely, so further attempts are
	// counted together. The number of principals and methods is limited anyway.
	maxAttempts = 32
	// maxSoon is the number of attempts that may wait for the disk.
	maxSoon = 64
	// maxRefused is the number of requests per host and interval that are refused with a
	// reason. After that, the host is told to wait. Requests with a valid token are never
	// delayed.
	maxRefused = 100
)

// RecordUnauthorized records a request that failed authorization with err, and returns the error for the caller. That is
// err, unless the remote host has failed too often.
func (a *Access) RecordUnauthorized(caller nodeapi.Caller, remote string, err error) error {
	e := api.AsError(err)
	if e.Code != api.Unauthorized {
		return err
	}
	method, _, _ := strings.Cut(caller.Credential, ":")
	reason := e.Message
	if method == "oidc" { // the message may quote an email address or another claim, and nobody can erase this entry
		reason = cmp.Or(string(e.Reason), string(e.Code))
	}
	a.note(attempt{kind: catalog.KindAuthAttempt, principal: caller.Principal, method: method, resource: remote, reason: reason})
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.hosts) < 4*maxAttempts || a.hosts[remote] > 0 {
		a.hosts[remote]++
	}
	if a.hosts[remote] <= maxRefused {
		return err
	}
	left := attemptEvery - time.Since(a.since)
	return &api.Error{
		Code: api.QueueFull, Message: "too many refused requests from this address", Hint: "fix the cause of the first refusals, then retry after the given delay",
		RetryAfterMillis: max(left, time.Second).Milliseconds(),
	}
}

// RecordDroppedLogs counts log records that their sender won't send again. The first count is written at once, and later
// ones are added up and written every minute. Codes are few, so senders can't flood the chain.
func (a *Access) RecordDroppedLogs(caller nodeapi.Caller, protocol string, code api.Code, count int) {
	a.noteMany(attempt{kind: catalog.KindAuthDecision, principal: caller.Principal, method: protocol, resource: "records", reason: string(code)}, count)
}

// note records an attempt. The first one is written at once. Repetitions are counted, and
// written every minute.
func (a *Access) note(t attempt) { a.noteMany(t, 0) }

// noteMany is like note, for count attempts. A count of 0 is a single attempt, as for write.
func (a *Access) noteMany(t attempt, count int) {
	a.mu.Lock()
	t = a.fold(t)
	waiting, seen := a.attempts[t]
	if seen {
		waiting += max(count, 1)
	}
	a.attempts[t] = waiting
	a.mu.Unlock()
	if !seen {
		a.write(t, count)
	}
}

// fold returns the attempt under which t is counted. If there are too many different ones, they
// are counted together. The caller holds mu.
func (a *Access) fold(t attempt) attempt {
	if _, seen := a.attempts[t]; seen || t.allowed {
		return t
	}
	various := attempt{kind: t.kind, principal: t.principal, method: t.method, reason: "various"}
	a.various[various]++
	if a.various[various] > maxAttempts {
		return various
	}
	return t
}

// Shown implements server.Access. A principal's first read of a workspace is recorded at once.
// Further reads are counted, and recorded every minute. There are at most as many different
// records as principals times workspaces that the policy names.
func (a *Access) Shown(principal string, header []byte, about func(*chain.Header) string) {
	policy := a.cfg.View().Gates().Policy()
	if policy == nil || len(policy.ReadLogging) == 0 {
		return
	}
	h, err := chain.DecodeHeader(header)
	if err != nil || h.Workspace == catalog.SystemWorkspace && h.Kind == catalog.KindAuthDecision {
		return // otherwise, reading these records would create new ones forever
	}
	for _, workspace := range slices.Compact([]string{h.Workspace, about(&h)}) {
		a.Searched(principal, workspace)
	}
}

// Searched is like Shown, for the entries of a workspace that a principal has counted or searched.
func (a *Access) Searched(principal, workspace string) {
	if policy := a.cfg.View().Gates().Policy(); policy != nil && policy.LogsReads(workspace) {
		a.noteSoon(attempt{
			kind:      catalog.KindAuthDecision,
			principal: principal,
			method:    "read",
			resource:  workspace,
			reason:    "read_logging",
			allowed:   true,
		})
	}
}

// noteSoon is like note, but doesn't wait for the disk. It must not delay readers, or callers
// whose events follow a denied one.
func (a *Access) noteSoon(t attempt) {
	a.mu.Lock()
	defer a.mu.Unlock()
	t = a.fold(t)
	if _, seen := a.attempts[t]; !seen {
		select {
		case a.soon <- t:
			a.attempts[t] = 0
			return
		default: // count it with later ones
		}
	}
	a.attempts[t]++
}

// write records an attempt. count is the number of repetitions that it stands for, or 0 for a
// single attempt.
func (a *Access) write(t attempt, count int) {
	a.mu.Lock()
	a.recorded++
	cause := fmt.Sprintf("caller/%d", a.recorded)
	a.mu.Unlock()
	// Callers chose these texts, which may contain secrets.
	t.resource = api.Blank(t.resource)
	t.reason = api.Blank(t.reason)
	var payload any = catalog.AuthAttempt{Principal: t.principal, Method: t.method, Remote: t.resource, Reason: t.reason, Count: int64(count)}
	if t.kind == catalog.KindAuthDecision {
		payload = catalog.AuthDecision{Principal: t.principal, Method: t.method, Resource: t.resource, Allowed: t.allowed, Reason: t.reason, Count: int64(count)}
	}
	if err := a.cfg.Record(t.kind, cause, t.principal, payload); err != nil {
		a.cfg.Log.Error("failed to record caller activity", "kind", t.kind, "error", err)
	}
}

// Run writes queued and counted attempts until ctx ends.
func (a *Access) Run(ctx context.Context) error {
	minute := time.NewTicker(attemptEvery)
	defer minute.Stop()
	for {
		select {
		case t := <-a.soon:
			a.write(t, 0)
		case <-minute.C:
			a.flush()
		case <-ctx.Done():
			a.flush()
			return nil
		}
	}
}

func (a *Access) flush() {
	for len(a.soon) > 0 { // this goroutine is the only receiver
		a.write(<-a.soon, 0)
	}
	a.mu.Lock()
	gathered := a.attempts
	a.attempts = map[attempt]int{}
	a.various = map[attempt]int{}
	a.hosts = map[string]int{}
	a.since = time.Now()
	a.mu.Unlock()
	for t, count := range gathered {
		if count > 0 {
			a.write(t, count)
		}
	}
}

// RecordRefusedAct records that a caller tried something that it is not allowed to do.
func (a *Access) RecordRefusedAct(caller nodeapi.Caller, kind, subject string, err error) {
	e := api.AsError(err)
	switch {
	case a.cfg.Open, e == nil, e.HasSequence, e.Code == api.GateDenied, e.Code.Retryable(), e.Code == api.DeadlineExceeded, e.Code == api.Canceled:
		return // allowed, already recorded, or undecided
	}
	a.note(attempt{kind: catalog.KindAuthDecision, principal: caller.Principal, method: kind, resource: subject, reason: e.Message})
}

// RecordOperation records an operation that a node performed for a caller, if no entry names the caller.
func (a *Access) RecordOperation(caller nodeapi.Caller, what, subject string) {
	if !a.cfg.Open {
		a.noteSoon(done(caller, what, subject))
	}
}

// RecordDeniedEvent records an event that was denied, refused or not evaluated, and has no entry
// of its own.
func (a *Access) RecordDeniedEvent(d pipeline.Denial) {
	t := attempt{kind: catalog.KindAuthDecision, principal: d.Principal, method: d.Gate, resource: d.Workspace + " " + d.Kind, reason: d.Reasons}
	if d.Gate == "" {
		t.method = "submit"
	}
	if d.Kind == "" {
		t.resource = ""
		t.reason = "denied too often: not decided"
	}
	a.noteSoon(t)
}

// RecordOperationAlways is like RecordOperation, but records at once, also on an open chain, and never as part of a count.
func (a *Access) RecordOperationAlways(caller nodeapi.Caller, what, subject string) {
	a.write(done(caller, what, subject), 0)
}

func done(caller nodeapi.Caller, what, subject string) attempt {
	return attempt{kind: catalog.KindAuthDecision, principal: caller.Principal, method: what, resource: subject, reason: "done", allowed: true}
}
