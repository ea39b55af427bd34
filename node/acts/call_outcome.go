package acts

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/about"
	"github.com/exonode/exonode/node/calls"
	"github.com/exonode/exonode/node/nodeapi"
)

// caseless returns the same text for names that differ only in case. Conditions can't read such a pair.
func caseless(name string) string { return strings.ToLower(strings.ToUpper(name)) }

// Tell implements nodeapi.Calls.
func (a *Acts) Tell(ctx context.Context, caller nodeapi.Caller, seq uint64, r api.CallReport) (ack nodeapi.Ack, err error) {
	result, err := readObject("result", r.Result)
	if err = cmp.Or(err, result.reserved("result")); err != nil {
		return ack, err
	}
	permit, err := a.ownPermit(ctx, caller, seq)
	if err != nil {
		return ack, err
	}
	if r.Outcome == api.NotRun {
		return a.forgo(ctx, caller, seq)
	}
	call, err := a.callOf(ctx, &permit.Header)
	if err != nil {
		return ack, err
	}
	if call.Header.Sequence == 0 {
		return ack, errorAt(seq, api.Precondition, fmt.Sprintf("permit %d does not belong to a call", seq), "submit its event with the permit as a cause")
	}
	if holder, err := a.holder(ctx, &permit); err != nil || holder == "" || a.used(calls.ForgoKey(seq)) {
		return ack, cmp.Or[error](err, errorAt(seq, api.Conflict, fmt.Sprintf("permit %d was never taken, or was given back", seq), "ask for the call, and run it only after it is permitted"))
	}
	arguments := object{text: []byte("{}")}
	if call.Envelope != nil {
		if arguments, err = readObject("arguments", call.Envelope.Payload); err != nil {
			return ack, err
		}
	}
	taken := make(map[string]bool, len(arguments.members))
	for name := range arguments.members {
		taken[caseless(name)] = true
	}
	for name := range result.members {
		if taken[caseless(name)] {
			return ack, &api.Error{Code: api.BadField, Field: "result", Message: fmt.Sprintf("result has the member %.80q, which names an argument of the call if case is ignored", name), Hint: "use another name"}
		}
	}
	h := &call.Header
	key := calls.OutcomeKey(&call.Header)
	event := chain.Event{
		Workspace: key.Workspace, Source: key.Source, ID: key.ID, Causes: []uint64{h.Sequence, seq}, ContentType: "application/json",
		Payload: joined(arguments.text, result.text, fmt.Appendf(nil, "{%q:%q}", api.CallOutcome, r.Outcome)),
	}
	event.Kind, event.Subject = about.Called(h.Subject)
	for _, x := range h.Extensions {
		if x.Name == extensionSession {
			event.Extensions = []chain.Extension{x}
		}
	}
	if call.Envelope == nil { // the chain must not say that a call which ran was denied
		if v, _ := a.cfg.Pipeline.Weigh(caller, &event); v != nil && v.Decision == chain.Deny && !a.used(key) {
			return ack, errorAt(h.Sequence, api.Precondition, fmt.Sprintf("the outcome can't be recorded: the policy reads the call's arguments, and entry %d is redacted", h.Sequence),
				"repeat the arguments that conditions read as members of result")
		}
	}
	pending, err := a.cfg.Pipeline.SubmitOutcome(ctx, caller, &event)
	if err != nil {
		return ack, err
	}
	acks, err := pending.Wait(ctx)
	if err != nil {
		return ack, err
	}
	if e := api.AsError(acks[0].Err); e != nil && e.Code == api.Conflict { // its hint, a new ID, would run the call again
		return acks[0], errorAt(e.Sequence, api.Conflict, e.Message, fmt.Sprintf("run `exonode get %d` to see that entry; a recorded outcome can't be changed", e.Sequence))
	}
	return acks[0], acks[0].Err
}

// forgo gives a permit back. If the permit is already closed, the report contradicts the chain, which is a conflict.
func (a *Acts) forgo(ctx context.Context, caller nodeapi.Caller, seq uint64) (nodeapi.Ack, error) {
	ack, err := a.Seal(ctx, caller, nodeapi.Act{ID: calls.ForgoKey(seq).ID, Payload: catalog.GovernanceForgo{PermitSeq: int64(seq)}, Cause: seq})
	if api.CodeOf(err) != api.Precondition {
		return ack, err
	}
	view, stale := a.current(ctx) // another report may have closed the permit just now
	if stale != nil || view.Gates().Permit(seq) != nil {
		return ack, cmp.Or(stale, err)
	}
	return ack, errorAt(seq, api.Conflict, fmt.Sprintf("permit %d is already closed, so it can't be given back", seq),
		fmt.Sprintf("run `exonode list --cause %d` to see what was recorded", seq))
}

// ownPermit returns the entry of a caller's permit, once this node has all that was acknowledged about it.
func (a *Acts) ownPermit(ctx context.Context, caller nodeapi.Caller, seq uint64) (chain.Entry, error) {
	if _, err := a.current(ctx); err != nil {
		return chain.Entry{}, err
	}
	e, err := a.entry(ctx, seq)
	if h := &e.Header; api.CodeOf(err) == api.NotFound || err == nil && (!gates.IsPermit(h.Workspace, h.Kind) || h.Principal != caller.Principal) {
		err = &api.Error{Code: api.NotFound, Message: fmt.Sprintf("entry %d is not a permit of %s", seq, caller.Principal), Hint: "use the number that the answer to the call had as permit"}
	}
	return e, err
}
