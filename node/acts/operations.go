package acts

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"reflect"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/operations"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/calls"
	"github.com/exonode/exonode/node/nodeapi"
)

// This file is the gate of the operations that change more than the chain. See docs/decisions/0035-operations.md.

const (
	// operationLasts is how long an operator has to repeat a command once it is approved.
	operationLasts = 24 * time.Hour
	// reportFor limits how long the outcome of an operation may take to commit.
	reportFor = 5 * time.Second
)

// Intent is what an operation will do, as its approvers see it. Only the node writes it, never the caller.
type Intent struct {
	// Name is that of an operations.Guarded operation.
	Name, Subject string
	// Arguments must name the state that the operation replaces. An approval then fits no later operation.
	Arguments map[string]any
	// Result has the members that the schema of the kind Name requires besides the arguments.
	Result map[string]string
}

// call returns a new attempt to get the permit for an operation.
func (in Intent) call() (call nodeapi.Call, err error) {
	call = nodeapi.Call{
		Attempt: rand.Text(), Workspace: operations.Workspace, Source: operations.Source, Kind: in.Name, Subject: in.Subject, TTL: operationLasts,
	}
	if call.Arguments, err = json.Marshal(in.Arguments); err != nil {
		return call, fmt.Errorf("encode the arguments of %s: %w", in.Name, err)
	}
	return call, nil
}

// Clearance lets a node perform one operation. The zero value stands for an operation that the policy doesn't protect.
type Clearance struct {
	permit api.CallPermit
	caller nodeapi.Caller
	result map[string]string
}

// Clear returns a clearance, unless the operation must wait for approval or is denied. The chain has the permit's start
// before Clear returns. Pass the operation's result to Report.
func (a *Acts) Clear(ctx context.Context, caller nodeapi.Caller, in Intent) (Clearance, error) {
	view, err := a.current(ctx)
	if err != nil {
		return Clearance{}, err
	}
	if !operations.Guards(view.Gates().Policy(), in.Name) {
		return Clearance{}, nil
	}
	if !operations.MayAsk(view.Gates(), caller.Principal, in.Name) {
		err := &api.Error{
			Code: api.Unauthorized,
			Message: fmt.Sprintf("%s can't ask to %s: that needs the role submitter in workspace %s, and no suspension there",
				caller.Principal, operations.Named(in.Name).Action, operations.Workspace),
			Hint: operations.GrantAdvice(view.Gates().Policy(), caller.Principal),
		}
		a.cfg.Refused(caller, in.Name, in.Subject, err)
		return Clearance{}, err
	}
	call, err := in.call()
	if err != nil {
		return Clearance{}, err
	}
	permit, err := a.unfinished(ctx, view, caller, call)
	if err == nil && permit.Permit == 0 {
		permit, err = a.Ask(ctx, caller, call)
	}
	if e := api.AsError(err); e != nil && e.Code == api.Escalated {
		return Clearance{}, errorAt(e.Sequence, e.Code, e.Message, waitingHint(view.Gates(), e.Sequence))
	}
	if err != nil {
		return Clearance{}, err
	}
	return Clearance{permit, caller, in.Result}, nil
}

// OneRequestServes reports whether a request for the operation whole can replace those for its parts. Each must wait
// for approval, and for the same reasons. Otherwise, whole could get around a condition that reads a part's arguments.
func (a *Acts) OneRequestServes(caller nodeapi.Caller, whole Intent, parts []Intent) bool {
	view := a.chain.View()
	if !operations.Guards(view.Gates().Policy(), whole.Name) {
		return false
	}
	now := a.cfg.Clock().UnixNano()
	judge := func(in Intent) (*chain.Verdict, []gates.Finding) {
		call, err := in.call()
		if err != nil {
			return nil, nil
		}
		permit, err := a.permitFor(caller, &nodeapi.Authorization{Workspace: call.Workspace, Source: call.Source, Kind: call.Kind, Subject: call.Subject, TTL: call.TTL})
		if err != nil {
			return nil, nil
		}
		p := permitProposal(caller, call.Attempt, &permit, nil, call.Arguments)
		verdict := view.Evaluate(&p, now)
		return verdict, view.Findings(&p, verdict)
	}
	verdict, findings := judge(whole)
	if verdict == nil || verdict.Decision != chain.Escalate {
		return false
	}
	for _, part := range parts {
		if v, f := judge(part); !reflect.DeepEqual(v, verdict) || !reflect.DeepEqual(f, findings) {
			return false
		}
	}
	return true
}

// OpenOperation is an operation whose permit is valid, and has no outcome.
type OpenOperation struct {
	// Arguments are those of its Intent, in JSON.
	Arguments []byte
	// Started is set if an earlier attempt has begun the operation.
	Started bool
}

// OpenOperations returns the caller's open operations with a name, oldest first. Clear takes the permit of one if it
// gets the same Intent again.
func (a *Acts) OpenOperations(ctx context.Context, caller nodeapi.Caller, name string) (open []OpenOperation, _ error) {
	view := a.chain.View()
	for _, p := range view.Gates().Permits() {
		own := p.Principal == caller.Principal && p.Kind == name && operations.OfNodes(p.Workspace, p.Source)
		if !own || !calls.Valid(view, p.Sequence, a.chain.Now()) {
			continue
		}
		permit, err := a.entry(ctx, p.Sequence)
		if err != nil {
			return nil, err
		}
		call, err := a.callOf(ctx, &permit.Header)
		if err != nil {
			return nil, err
		}
		if call.Envelope != nil {
			open = append(open, OpenOperation{call.Envelope.Payload, a.used(calls.StartKey(p.Sequence))})
		}
	}
	return open, nil
}

// waitingHint says what an operation's request waits for.
func waitingHint(s gates.State, request uint64) string {
	if veto, pending := s.PendingVeto(request); pending {
		return fmt.Sprintf("nothing has changed; repeat the command if the veto fails: `exonode request show %d` says who decides it", veto.Sequence)
	}
	return fmt.Sprintf("nothing has changed; repeat the command within a day after an approver has run `exonode request approve %d`", request)
}

// unfinished returns the valid permit that an earlier attempt at the same operation has started, or else the zero value.
// That attempt hasn't replaced the state that the arguments name, so an election or a timeout needn't cost the approval.
func (a *Acts) unfinished(ctx context.Context, view *fsm.View, caller nodeapi.Caller, call nodeapi.Call) (none api.CallPermit, err error) {
	c := asking{Acts: a, Call: call, caller: caller}
	if c.arguments, err = readObject("arguments", call.Arguments); err != nil {
		return none, err
	}
	for _, p := range view.Gates().Permits() {
		similar := p.Principal == caller.Principal && p.Workspace == call.Workspace && p.Kind == call.Kind
		if !similar || !a.used(calls.StartKey(p.Sequence)) || !calls.Valid(view, p.Sequence, a.chain.Now()) {
			continue
		}
		permit, err := a.entry(ctx, p.Sequence)
		if err != nil {
			return none, err
		}
		e, err := a.load(ctx, permit.Header.Key())
		if err != nil {
			return none, err
		}
		if c.same(&e) {
			return a.granted(ctx, p.Sequence)
		}
	}
	return none, nil
}

// Report closes the permit of an operation that has succeeded, and returns failure, which is the operation's error.
// After a failure, or if no leader takes the report, the permit stays open. `exonode permit list` then shows it.
func (a *Acts) Report(ctx context.Context, c Clearance, failure error) error {
	if c.permit.Permit == 0 || failure != nil {
		return failure
	}
	report := api.CallReport{Outcome: api.Succeeded}
	if c.result != nil {
		report.Result, _ = json.Marshal(c.result) // texts always encode
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), reportFor)
	defer cancel()
	for { // a rotation of keys closes connections, perhaps the one to the leader
		_, err := a.Tell(ctx, c.caller, c.permit.Permit, report)
		if err == nil || !api.AsError(err).Code.Retryable() || !wait.For(ctx, 100*time.Millisecond) {
			return nil // the operation has succeeded in any case
		}
	}
}
