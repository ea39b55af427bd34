package governance

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
)

// lastHolderStop is how long a lock-out suspends someone who can't be suspended for good.
const lastHolderStop = gates.MaxStop - 24*time.Hour

// attempt is the outcome of the act that was to end a part of a principal's access.
type attempt struct {
	sequence uint64
	err      error
}

// LockOut implements exonodev1connect.AccessServiceHandler. Each step is an ordinary act of the caller, so it needs
// the same rights and approvals as on its own. The answer comes from the state after the last step.
func (s *Service) LockOut(ctx context.Context, req *exonodev1.LockOutRequest) (*exonodev1.LockOutResponse, error) {
	l, err := s.readLockOut(ctx, req)
	if err != nil {
		return nil, err
	}
	before := l.plan()
	if err := l.check(before); err != nil {
		return nil, err
	}
	if req.GetDryRun() {
		return l.result(before, nil), nil
	}
	attempts := make(map[string]attempt)
	for _, a := range before {
		if a.end != nil && ctx.Err() == nil {
			attempts[a.key] = s.endAccess(ctx, a)
		}
	}
	if l, err = s.readLockOut(ctx, req); err != nil {
		unknown := *api.AsError(err)
		unknown.Message = "the lock-out may be incomplete: " + unknown.Message
		unknown.Hint = "repeat it"
		return nil, &unknown
	}
	return l.result(before, attempts), nil
}

// readLockOut gathers the input of a lock-out, from a state that has every committed entry.
func (s *Service) readLockOut(ctx context.Context, req *exonodev1.LockOutRequest) (*lockOut, error) {
	view, err := s.view(ctx, nil)
	if err != nil {
		return nil, err
	}
	if view.Gates().Open() {
		return nil, &api.Error{Code: api.Precondition, Message: gates.ErrOpen.Error(), Hint: "every caller may do everything, so there is nobody to lock out"}
	}
	l := &lockOut{
		state: view.Gates(), now: s.Reader.Now(), payloads: make(map[uint64][]byte),
		principal: req.GetPrincipal(), caller: s.Reader.Caller(ctx).Principal, reason: cmp.Or(req.GetReason(), "locked out"),
	}
	for _, r := range l.state.Requests() {
		if !readsPayload(r) {
			continue
		}
		// An unreadable request must not delay a lock-out. It can't take effect either.
		entry, err := s.Reader.RequestEntry(ctx, r)
		if err != nil {
			continue
		}
		record := entry.Record()
		if p, err := fsm.Requested(&record); err == nil {
			l.payloads[r.Sequence] = p.Payload
		}
	}
	return l, nil
}

// check refuses a lock-out of the caller, or of a name that the cluster doesn't know.
func (l *lockOut) check(plan []access) error {
	all := principals(l.state)
	switch {
	case !gates.ValidPrincipal(l.principal):
		return &api.Error{Code: api.BadField, Field: "principal", Message: "principal is not a principal's name", Hint: "run `exonode principal list` to list all principals"}
	case l.principal == l.caller:
		return &api.Error{Code: api.Precondition, Message: "you can't lock yourself out", Hint: "ask another judge or operator"}
	case all[l.principal] != nil || len(plan) > 0:
		return nil
	}
	return &api.Error{
		Code: api.NotFound, Message: fmt.Sprintf("%s has no role, token, key or pending request", l.principal),
		Hint: "check the name with `exonode principal list`",
	}
}

// endAccess commits the act that ends a part. If a lasting suspension is refused, as that of a role's last holder is,
// it tries the longest temporary one.
func (s *Service) endAccess(ctx context.Context, a access) attempt {
	seq, err := s.seal(ctx, a.end)
	if lasting, suspends := a.end.(catalog.AuthSuspend); suspends && api.CodeOf(err) == api.Precondition {
		lasting.Until = s.Reader.Now().Add(lastHolderStop).UnixNano()
		_, _ = s.seal(ctx, lasting) // the summary says whether it has worked
	}
	return attempt{seq, err}
}

// result compares the access that the principal had with what it has in l's state.
func (l *lockOut) result(before []access, attempts map[string]attempt) *exonodev1.LockOutResponse {
	after := l.plan()
	out := &exonodev1.LockOutResponse{LockedOut: len(after) == 0, Summary: l.summary(len(after)), Notes: l.notes()}
	for _, a := range before {
		tried, wasTried := attempts[a.key]
		done := wasTried && tried.err == nil
		remains := slices.ContainsFunc(after, func(left access) bool { return left.key == a.key })
		// A principal who has nothing left needs no suspension, but hasn't got one either.
		if remains || a.key == suspensionKey && !done {
			continue
		}
		item := &exonodev1.LockOutItem{What: a.what, State: "ended"}
		if done {
			item.Sequence = tried.sequence
		}
		out.Items = append(out.Items, item)
	}
	for _, a := range after {
		item := &exonodev1.LockOutItem{What: a.what, State: "open", Why: a.why, Request: a.ending, Rejectable: a.rejectable}
		switch refusal := api.AsError(attempts[a.key].err); {
		case a.ending != 0:
			item.State = "waiting"
		case refusal != nil:
			item.Why = refusal.Message
			if refusal.Hint != "" {
				item.Why += "; " + refusal.Hint
			}
		case attempts != nil && a.why == "":
			item.Why = "it has changed meanwhile: repeat the lock-out"
		}
		out.Items = append(out.Items, item)
	}
	return out
}
