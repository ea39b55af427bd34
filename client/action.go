package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"connectrpc.com/connect"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/catalog/args"
	"github.com/exonode/exonode/chain"
)

// Action is an operation that needs permission before it runs. Afterwards, an event of its kind
// reports the outcome.
type Action struct {
	// ID identifies the operation permanently: it gets one permit, and the event that reports the
	// outcome has the same ID. Do generates an ID if it is empty.
	ID string
	// Workspace, Source, Kind and Subject are those of the event. An empty Workspace or Source is
	// taken from Config. If Subject isn't empty, the permit is only valid for that subject.
	Workspace, Source, Kind, Subject string
	// Command is the command to run. Payload is the part of the event's payload that is known
	// beforehand, a JSON object. Approvers see both. If the operation needs approval, they get an
	// entry of their own, which can be redacted. Without either, the approval covers any
	// operation of this Kind and Subject.
	Command []string
	Payload []byte
	// ArgsHash is a hash of arguments that must not be recorded. It is computed if Command or
	// Payload is set. The event's payload contains it as args_hash.
	ArgsHash string
	// Arguments is a JSON object that says what the operation would do, or nil. Conditions read it in place of
	// Payload, so the event's payload must repeat its members. It gets an entry of its own, which can be
	// redacted, and the permit keeps nothing of Command and Payload.
	Arguments []byte
	// Effect declares a higher effect than the one that the gate assumes for all its events. It may
	// be nil.
	Effect *chain.Effect
	// TTL is how long the permit lasts, counted from its approval. The default is an hour, the maximum a week.
	TTL time.Duration
	// Waits is called if others must approve the request, and again whenever the request changes.
	// It may be nil.
	Waits func(Request)
}

// Outcome is the result of an operation.
type Outcome struct {
	// Payload is that of the event: a JSON object that matches the kind's schema. The members of
	// the action's Payload are added to it, as approved.
	Payload []byte
	// Causes are the entries that led to the outcome, besides the permit.
	Causes []uint64
}

// Permit allows one event, and so the operation that the event reports.
type Permit struct {
	// Sequence is that of the permit's entry.
	Sequence  uint64 `json:"sequence"`
	Principal string `json:"principal,omitempty"`
	Workspace string `json:"workspace"`
	Kind      string `json:"kind"`
	Subject   string `json:"subject,omitempty"`
	// Expires is the time by which the event should be submitted. A later event is accepted with a
	// warning.
	Expires time.Time `json:"expires"`
	// Dangling reports that the permit has expired and nobody reported an outcome.
	Dangling bool `json:"dangling"`
	// Emergency reports that the operation was not approved, but is subject to review.
	Emergency bool `json:"emergency,omitempty"`
}

// Do gets permission for an operation, runs it, and reports the outcome. do runs at most once, and
// only after the permit is in the chain. If others must approve, Do waits for them until ctx ends,
// and then withdraws the request.
//
// Only the first caller for an ID gets the permit. Any other call with the same ID, from this
// process, from another one or after a restart, returns an [*api.Error] with the code api.Taken
// without running do, since the operation may have run already. The error's Sequence is that of the
// permit; use it with Report to record the outcome. To run the operation again, use a new ID.
//
// The outcome is reported even if do returns an error or ctx has ended. Reporting is retried for
// Config.RetryFor. Do returns do's error, joined with that of the report. If the process dies
// before the report, the permit is left dangling, and Permits lists it.
func (c *Client) Do(ctx context.Context, a Action, do func(context.Context) (Outcome, error)) error {
	if a.ID == "" {
		a.ID = newID(c.cfg.Rand)
	}
	permit, err := c.awaitPermit(ctx, a, newID(c.cfg.Rand))
	if err != nil {
		c.answered(a.Kind, Ack{}, err)
		return err
	}
	outcome, err := do(ctx)
	_, reported := c.Report(context.WithoutCancel(ctx), a, permit, outcome)
	return errors.Join(err, reported)
}

// Authorize requests a permit. If others must approve it, the error is an [*api.Error] with the
// code api.Escalated, whose Sequence identifies the request. AwaitPermit waits for the approval.
//
// This Client can request the permit for the same ID again. Another Client can't, even in the same
// program after a restart: it gets an error with the code api.Taken, since the operation may have
// run already.
func (c *Client) Authorize(ctx context.Context, a Action) (Permit, error) {
	return c.authorize(ctx, a, c.name)
}

// authorize requests a permit for one call. Only the same call can get that permit again.
func (c *Client) authorize(ctx context.Context, a Action, call string) (Permit, error) {
	if a.ID == "" {
		a.ID = newID(c.cfg.Rand)
	}
	a.Workspace = cmp.Or(a.Workspace, c.cfg.Workspace)
	a.Source = cmp.Or(a.Source, c.cfg.Source)
	if _, err := a.Event(Permit{}, Outcome{}); err != nil { // refuse now what could not be reported later
		return Permit{}, err
	}
	req := &exonodev1.AuthorizeRequest{
		Id: a.ID, Workspace: a.Workspace, Source: a.Source, Kind: a.Kind, Subject: a.Subject, ArgsHash: a.argsHash(), Command: a.Command, Data: string(a.Payload), Call: call,
		Arguments: string(a.Arguments), Effect: api.EffectToProto(a.Effect), TtlSeconds: int64(a.TTL / time.Second),
	}
	// This can be repeated: the same call gets the same permit.
	res, err := try(ctx, c.Reader, idempotent, func(ctx context.Context, ep *endpoint) (*exonodev1.AuthorizeResponse, error) {
		ctx, info := connect.NewClientContext(ctx)
		res, err := ep.rpc().Authorize(ctx, req)
		if err == nil {
			c.acknowledgedCall(ep, info.ResponseHeader(), res.GetSequence())
		}
		return res, err
	})
	if err != nil {
		return Permit{}, err
	}
	c.observe(res.GetSequence() + 1)
	return Permit{
		Sequence: res.GetSequence(), Workspace: a.Workspace, Kind: a.Kind, Subject: a.Subject, Expires: unix(res.GetExpiresUnixNano()),
	}, nil
}

// errLate reports that the permit expired before it was granted.
var errLate = &api.Error{
	Code: api.Precondition, Message: "the permit had expired when it was granted: nothing was done",
	Hint: "request a new permit with a time limit that covers the approval",
}

// AwaitPermit is Authorize, but waits if others must approve. If ctx ends first, it withdraws the
// request. The action's ID must not be empty.
//
// If AwaitPermit returns both a permit and an error, the permit came too late: don't run the
// operation. The permit is left dangling unless Report records an outcome.
func (c *Client) AwaitPermit(ctx context.Context, a Action) (Permit, error) {
	return c.awaitPermit(ctx, a, c.name)
}

func (c *Client) awaitPermit(ctx context.Context, a Action, call string) (Permit, error) {
	request := uint64(0)
	// Let a call that is under way finish after ctx ends: its request must be known to withdraw it.
	asking, stop := outlasting(ctx, withdrawFor)
	defer stop()
	for {
		p, err := c.authorize(asking, a, call)
		waits, escalated := escalatedAs(err)
		switch {
		case !escalated && err != nil && request != 0:
			return p, c.ended(ctx, request, err)
		case err == nil && ctx.Err() != nil:
			return p, fmt.Errorf("permit %d was not used: %w", p.Sequence, context.Cause(ctx))
		case err == nil && !time.Now().Before(p.Expires):
			return p, errLate
		case !escalated:
			return p, err
		}
		request = waits
		if err := c.At(Linearizable).AwaitDecision(ctx, request, a.Waits); err != nil {
			// If the request no longer exists, it was just decided, and there may be a permit.
			if err = c.giveUp(ctx, request, err); api.CodeOf(err) != api.NotFound {
				return p, err
			}
		}
	}
}

// escalatedAs returns the request that has to be approved, if err reports one.
func escalatedAs(err error) (request uint64, ok bool) {
	if e, ok := errors.AsType[*api.Error](err); ok && e.Code == api.Escalated && e.HasSequence {
		return e.Sequence, true
	}
	return 0, false
}

// outlasting returns a context that ends some time after ctx does.
func outlasting(ctx context.Context, by time.Duration) (context.Context, context.CancelFunc) {
	late, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		time.AfterFunc(by, func() { cancel(context.Cause(ctx)) })
	})
	return late, func() { stop(); cancel(nil) }
}

// withdrawFor limits how long a caller that has given up is delayed.
const withdrawFor = 5 * time.Second

func (c *Client) giveUp(ctx context.Context, request uint64, cause error) error {
	if ctx.Err() == nil {
		return cause
	}
	late, cancel := context.WithTimeout(context.WithoutCancel(ctx), withdrawFor)
	defer cancel()
	if _, err := c.Withdraw(late, request, "the requester stopped waiting"); err != nil {
		return fmt.Errorf("failed to withdraw request %d, which nobody waits for now (%w): %w", request, err, cause)
	}
	return fmt.Errorf("request %d is withdrawn: %w", request, cause)
}

// AwaitDecision returns once a request is no longer pending: its event is in the chain, or never
// will be. Until then it calls told with the request, and again after each change; told may be nil.
// If no node answers, it keeps asking until ctx ends; OnOutage reports that.
func (r Reader) AwaitDecision(ctx context.Context, request uint64, told func(Request)) error {
	if r.level == Session {
		r.level = Linearizable // a stale node would answer "pending" for ever
	}
	pace := pacer{rand: r.c.cfg.Rand}
	var last Request
	for {
		now, err := r.Request(ctx, request)
		switch {
		case api.CodeOf(err) == api.NotFound:
			return nil
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case err != nil && classifyCall(err) == determinate:
			return err
		case err != nil:
			r.c.log.Info("failed to get an approval request; will retry", "request", request, "error", err)
		case told != nil && (now.State != last.State || now.Missing != last.Missing || len(now.Approvals) != len(last.Approvals)):
			told(now)
			last = now
		}
		if err := sleep(ctx, pace.next()); err != nil {
			return context.Cause(ctx)
		}
	}
}

// AppendDecided is Append, but waits if others must approve the event. If ctx ends first, the event
// stays pending. If the request is rejected or expires, the error is an [*api.Error] with the code
// api.GateDenied. See AwaitDecision for told.
func (c *Client) AppendDecided(ctx context.Context, ev chain.Event, told func(Request)) (Ack, error) {
	c.fill(&ev)
	request := uint64(0)
	for {
		ack, err := c.Append(ctx, ev)
		waits, escalated := escalatedAs(err)
		if !escalated {
			if request != 0 && err == nil {
				ack.Duplicate = false // this call committed it
			}
			if request != 0 && err != nil {
				err = c.ended(ctx, request, err)
			}
			return ack, err
		}
		request = waits
		if err := c.At(Linearizable).AwaitDecision(ctx, request, told); err != nil {
			return ack, fmt.Errorf("request %d is still waiting for approval: %w", request, err)
		}
	}
}

// ended returns the error for a request that ended without its event. err is the cluster's current
// answer for the event.
func (c *Client) ended(ctx context.Context, request uint64, err error) error {
	e, ok := errors.AsType[*api.Error](err)
	if !ok || e.Code != api.GateDenied && e.Code != api.NotComparable || !e.HasSequence {
		return err
	}
	message := fmt.Sprintf("request %d was not approved", request)
	_, over := c.Request(ctx, request)
	if how, ok := errors.AsType[*api.Error](over); ok && how.Code == api.NotFound {
		message = how.Message
	}
	return &api.Error{
		Code: api.GateDenied, Message: message, Hint: "use a new id to request it again", Sequence: e.Sequence, HasSequence: true,
	}
}

// Report records the outcome of an operation that a permit allowed. Reporting the same outcome
// again, with the same action ID, has no effect.
func (c *Client) Report(ctx context.Context, a Action, p Permit, o Outcome) (Ack, error) {
	event, err := a.Event(p, o)
	if err != nil {
		return Ack{}, err
	}
	ack, err := c.Append(ctx, event)
	if err != nil {
		return ack, fmt.Errorf("%s ran under permit %d, but its outcome is not reported: %w", a.Kind, p.Sequence, err)
	}
	return ack, nil
}

// Event returns the event that Report submits.
func (a *Action) Event(p Permit, o Outcome) (chain.Event, error) {
	causes := append([]uint64{p.Sequence}, o.Causes...)
	slices.Sort(causes)
	payload, err := a.payload(o.Payload)
	if err != nil {
		return chain.Event{}, fmt.Errorf("client: report %s: %w", a.Kind, err)
	}
	return chain.Event{
		Workspace: a.Workspace, Source: a.Source, ID: a.ID, Kind: a.Kind, Subject: a.Subject,
		Payload: payload, Causes: slices.Compact(causes), DeclaredEffect: a.Effect,
	}, nil
}

func (a *Action) argsHash() string {
	if len(a.Command) == 0 && len(a.Payload) == 0 {
		return a.ArgsHash
	}
	return args.Hash(a.Command, string(a.Payload))
}

// payload adds the approved members to the payload of an outcome.
func (a *Action) payload(outcome []byte) ([]byte, error) {
	hash := a.argsHash()
	if hash == "" {
		return outcome, nil
	}
	members := make(map[string]json.RawMessage)
	for _, object := range [][]byte{outcome, a.Payload} {
		if len(object) == 0 {
			continue
		}
		if err := json.Unmarshal(object, &members); err != nil || members == nil {
			return nil, errors.New("the payload is not a JSON object")
		}
	}
	members["args_hash"], _ = json.Marshal(hash) // a string can always be encoded
	return json.Marshal(members)
}

// Permits returns the permits whose outcome was not reported, oldest first. It lists only those
// that the caller is allowed to see.
func (r Reader) Permits(ctx context.Context) ([]Permit, error) {
	res, err := invoke(ctx, r, repeatable, (*services).ListPermits, &exonodev1.ListPermitsRequest{Consistency: r.consistency()})
	return listOf(res.GetPermits(), err, func(p *exonodev1.Permit) Permit {
		return Permit{
			Sequence: p.GetSequence(), Principal: p.GetPrincipal(), Workspace: p.GetWorkspace(), Kind: p.GetKind(), Subject: p.GetSubject(),
			Expires: unix(p.GetExpiresUnixNano()), Dangling: p.GetDangling(), Emergency: p.GetEmergency(),
		}
	})
}
